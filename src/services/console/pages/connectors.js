// The connectors, by Kafka Connect's REST API: their list, and one of them with its tasks, offsets and topics.
import { connectorForm } from "./connector_form.js";
import { history, topicHistory } from "./history.js";
import { changed, live, panel, remade } from "./live.js";
import { isAllowed, needs, unavailable } from "./rights.js";
import { ask, attempt, bytes, choice, dialog, facts, h, number, redraw, request, search, table, time, url } from "./ui.js";
import { duration } from "./why.js";

// A later state hides an earlier one. WAITING is ours: Connect calls a task RUNNING that has a cause for moving nothing.
const STATES = { STOPPED: "", PAUSED: "", RUNNING: "good", RESTARTING: "warn", UNASSIGNED: "warn", WAITING: "warn", FAILED: "bad" };
const CAUSE_IN_LIST = 300; // characters
const LATE_MS = 30000; // the default of the alert SchedulerLate

const route = (name, rest = "") => `/connectors/${url(name)}${rest}`;
const short = (name = "") => name.slice(name.lastIndexOf(".") + 1);
const stateOf = (part) => (part.state === "RUNNING" && part.trace && !part.trace.startsWith("Warning: ") ? "WAITING" : part.state);
const PHRASES = { FAILED: "has failed", RUNNING: "is running" };
const rank = (part) => Object.keys(STATES).indexOf(stateOf(part));
const tag = (part) => h("span", { class: `tag ${STATES[stateOf(part)]}` }, stateOf(part).toLowerCase());

/** A whole connector in the shape of a task: the state of the part that is worst off, and the sums of the figures. */
function summary(status) {
  const progress = {};
  for (const [name, n] of status.tasks.flatMap((t) => Object.entries(t.progress ?? {}))) progress[name] = (progress[name] ?? 0) + Number(n);
  return { ...status.tasks.reduce((worst, t) => (rank(t) > rank(worst) ? t : worst), status.connector), progress };
}

const figure = (name, key, format = number) => ({ name, number: true, sort: (r) => r.progress[key] ?? -1, cell: (r) => (key in r.progress ? format(r.progress[key]) : "–") });
const rate = figure("Records/s", "records_per_second");
// A sink is behind by records, a source by bytes.
const lag = { name: "Lag", number: true, cell: (r) => ("lag" in r.progress ? number(r.progress.lag) : bytes(r.progress.behind_bytes ?? -1)) };

// ---- the list ----

async function chooseClass() {
  const plugins = await ask("/connector-plugins");
  const label = (p) => (plugins.some((other) => other !== p && short(other.class) === short(p.class)) ? p.class : short(p.class));
  dialog("New connector", "Continue", choice("Class", "class", plugins.map((p) => [p.class, `${label(p)} (${p.type})`])), (form) => {
    location.hash = `#/connectors?new=${url(form.get("class"))}`;
  });
}

export async function connectors(query, left) {
  if (query.new) return connectorForm({ "connector.class": query.new }, left);
  let all = [];
  const shown = () => all.filter((c) => words.fits(`${c.name} ${c.class} ${stateOf(c)}`));
  const words = search("Search the connectors", () => list.show(shown()));
  const list = table("Connectors", [
    { name: "Connector", class: "name", sort: (c) => c.name, cell: (c) => h("a", { href: `#${route(c.name)}` }, c.name) },
    { name: "Type", class: "wide", sort: (c) => c.type, cell: (c) => c.type },
    { name: "Class", class: "wide", sort: (c) => c.class, cell: (c) => c.class },
    { name: "State", sort: rank, cell: tag },
    { name: "Tasks running", number: true, class: "wide", cell: (c) => `${c.tasks.filter((t) => stateOf(t) === "RUNNING").length} of ${c.tasks.length}` },
    rate, lag,
    { name: "Cause", class: "name", cell: (c) => (c.trace?.length > CAUSE_IN_LIST ? `${c.trace.slice(0, CAUSE_IN_LIST)}…` : c.trace ?? "–") },
  ], [], () => (all.length ? "No connector matches." : "There are no connectors yet. They move records between topics and files, PostgreSQL, HTTP or object stores."));
  await live(left, async () => {
    const answer = await ask("/connectors?expand=status&expand=progress&expand=info", "GET", undefined, left);
    all = Object.entries(answer).map(([name, { status, info }]) => ({ ...summary(status), name, type: status.type, tasks: status.tasks, class: short(info.config["connector.class"]) }));
    list.update(shown());
  });
  return h("section", {}, h("div", { class: "bar" }, h("h1", {}, "Connectors"), h("button", { class: "main", ...needs("Alter", "cluster"), onclick: () => attempt(chooseClass) }, "New connector")),
    h("div", { class: "bar" }, words.input), list.box);
}

// ---- one connector ----

/** What the connector leaves behind, such as a slot that fills a disk, stays on the screen until it is read. */
function remove(name) {
  dialog(`Delete ${name}`, "Delete", h("p", {}, "Its configuration is lost. Its topics and offsets stay, so a new connector of this name continues where this one stopped."), async () => {
    const rest = (await request(route(name), "DELETE")).headers.get("Ottla-Note");
    if (rest) addEventListener("hashchange", () => dialog(`${name} has left something behind`, "Close", h("p", { class: "note warning" }, rest), () => true), { once: true });
    location.hash = "#/connectors";
    changed(`Deleted ${name}`);
  }, true);
}

function resetOffsets(name, hasTables) {
  const effect = hasTables ? "It still continues where its tables end. To start again, set another iceberg.namespace, or delete the tables." : "When it is resumed, it moves all records again.";
  dialog(`Reset the offsets of ${name}`, "Reset", h("p", {}, effect), async () => {
    await ask(route(name, "/offsets"), "DELETE");
    changed(`Reset the offsets of ${name}`);
  }, true);
}

/**
 * A sink's offsets are Kafka's. Those of a source can be any JSON.
 * @param {{partition: Object, offset: ?Object}} stored
 */
function readableOffset({ partition, offset }) {
  if (offset?.kafka_offset === undefined) return [JSON.stringify(partition), JSON.stringify(offset)];
  return [`${partition.kafka_topic}:${partition.kafka_partition}`, number(offset.kafka_offset)];
}

/** What waits in a Scheduler, and what has failed. */
function scheduleFacts(progress, config) {
  const input = config["input.topic"] || `${config.topic}.later`;
  const linked = (n, topic) => h("a", { href: `#/topics/${url(topic)}/messages`, title: `Show ${topic}` }, number(n));
  return facts([
    ["Waiting", linked(progress.waiting, `${input}.state`)],
    ["Next", "next_at" in progress ? time(progress.next_at) : "–"],
    ["Late by", !progress.late_ms && progress.lag !== 0 ? "–"
      : progress.late_ms < 1000 ? `${progress.late_ms} ms` : duration(progress.late_ms / 1000), progress.late_ms > LATE_MS ? "bad" : ""],
    ["Dead letters", linked(progress.dead_letters, `${input}.dlq`)],
  ]);
}

/** The tables of an IcebergSink. show(null): their figures cannot be read now. show(undefined): it is another connector. */
function icebergTables() {
  let isKnown = true;
  const counted = (name, key, format = number) => ({ name, number: true, sort: (t) => t[key] ?? -1, cell: (t) => format(t[key]) });
  const list = table("Tables", [
    { name: "Table", class: "name", sort: (t) => t.table, cell: (t) => t.table },
    counted("Rows", "rows"), counted("Files", "files"), counted("Size", "bytes", bytes),
    { name: "Last commit", cell: (t) => (t.committed_at === null ? "–" : time(t.committed_at)) },
    counted("Misfits", "misfits"),
  ], [], () => (isKnown ? "No table has been reported yet." : "The tables are not known, because the offsets of its group cannot be read."));
  const hint = h("p", { class: "quiet" }, "A misfit has a value that fits no column. Find them with WHERE _json IS NOT NULL.");
  const box = h("div", {}, h("h2", {}, "Tables"), list.box, hint);

  function show(tables) {
    isKnown = tables !== null;
    box.hidden = tables === undefined;
    hint.hidden = !tables?.some((t) => t.misfits > 0);
    list.update(tables ?? []);
  }
  return { box, show };
}

/** A sink's charts are those of its group, and a source's those of the topics that it writes. */
function connectorCharts(name, left) {
  const part = remade(left);

  async function show(type, config, topics) {
    const group = config["consumer.override.group.id"] || `connect-${name}`;
    if (type !== "sink") return part.show(topics, (signal) => topics.length > 0 && topicHistory("Records written, by all producers", topics, signal));

    const isVisible = await isAllowed("Describe", "group", group);
    part.show([group, isVisible], (signal) => isVisible && history("group", group, signal));
  }
  return { box: part.box, show };
}

async function details(name, left) {
  const action = (rest, method, done) => () => attempt(async () => {
    await ask(route(name, rest), method);
    changed(done);
  });
  const head = h("div", { class: "bar" }), causes = h("div"), schedule = h("div"), used = h("p"), tables = icebergTables(), charts = connectorCharts(name, left);
  const reset = h("button", { class: "plain danger", ...needs("Alter", "cluster"), onclick: () => resetOffsets(name, !tables.box.hidden) }, "Reset");
  const tasks = table("Tasks", [
    { name: "Task", cell: (t) => t.id },
    { name: "State", cell: tag },
    { name: "Worker", class: "wide", cell: (t) => t.worker_id || "–" },
    figure("Records", "records"), figure("Skipped", "skipped"), rate, lag, figure("Slot", "slot_bytes", bytes),
    { name: "", class: "fit", cell: (t) => h("button", { class: "plain", "aria-label": `Restart task ${t.id}`, ...needs("Alter", "cluster"), onclick: action(`/tasks/${t.id}/restart`, "POST", `Restarting task ${t.id}`) }, "Restart") },
  ], [], "It has no tasks.");
  const pairs = (caption, names, empty) => table(caption, names.map((title, i) => ({ name: title, class: "name mono", cell: (pair) => pair[i] })), [], empty);
  const offsets = pairs("Offsets", ["Partition", "Offset"], "No offsets are stored."), keys = pairs("Configuration", ["Key", "Value"], "");

  await live(left, async () => {
    const [status, config, topics] = await Promise.all(["/status?expand=progress&expand=warnings", "/config", "/topics"].map((rest) => ask(route(name, rest), "GET", undefined, left)));
    const { state, pinned_host: host } = status.connector, isIdle = state === "PAUSED" || state === "STOPPED";
    const unlessStopped = state === "STOPPED" ? unavailable("It is stopped. Resume it first.") : needs("Alter", "cluster");
    redraw(head, h("h1", {}, name, " ", h("small", {}, `${status.type}, ${short(config["connector.class"])}${host ? `, pinned to host ${host}` : ""}`), tag(summary(status))),
      h("button", { ...needs("Alter", "cluster"), onclick: isIdle ? action("/resume", "PUT", `Resuming ${name}`) : action("/pause", "PUT", `Pausing ${name}`) }, isIdle ? "Resume" : "Pause"),
      h("button", { ...unlessStopped, onclick: action("/stop", "PUT", `Stopping ${name}`) }, "Stop"),
      h("button", { ...unlessStopped, onclick: action("/restart?includeTasks=true", "POST", `Restarting ${name}`) }, "Restart"),
      h("a", { class: "button", ...needs("Alter", "cluster"), href: `#${route(name, "/edit")}` }, "Edit"),
      h("button", { class: "danger", ...needs("Alter", "cluster"), onclick: () => remove(name) }, "Delete"));
    redraw(causes, [status.connector, ...status.tasks].filter((part) => part.trace).map((part) => h("p", { class: part.state === "FAILED" ? "note error" : "note warning" },
      h("b", {}, `${"id" in part ? `Task ${part.id}` : "The connector"} ${PHRASES[stateOf(part)] ?? "is waiting"}: `), part.trace)),
    (status.warnings ?? []).map((text) => h("p", { class: "note warning" }, text)));
    const { progress } = summary(status);
    redraw(schedule, "waiting" in progress && scheduleFacts(progress, config));
    const names = topics[name].topics;
    redraw(used, names.length ? names.map((topic, i) => [i ? ", " : "", h("a", { href: `#/topics/${url(topic)}` }, topic)]) : "No topics yet.");
    tasks.update(status.tasks);
    tables.show(status.tables);
    keys.update(Object.entries(config));
    reset.hidden = state !== "STOPPED";
    await charts.show(status.type, config, names.toSorted());
  });
  const showOffsets = async () => offsets.update((await ask(route(name, "/offsets"), "GET", undefined, left)).offsets.map(readableOffset));
  return h("section", {}, head, causes, schedule, h("h2", {}, "Tasks"), tasks.box, !tables.box.hidden && tables.box, charts.box, h("h2", {}, "Topics"), used,
    h("div", { class: "halves" }, h("div", {}, h("div", { class: "bar" }, h("h2", {}, "Offsets"), reset), panel(left, offsets.box, showOffsets)), h("div", {}, h("h2", {}, "Configuration"), keys.box)));
}

export async function connector([name, part], left) {
  return part === "edit" ? connectorForm(await ask(route(name, "/config")), left, name) : details(name, left);
}
