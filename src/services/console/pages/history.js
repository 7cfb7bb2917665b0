// The past of the cluster, a node, a topic or a group, as a part of its screen. The address has the range: ?range=6h, and &end=MS unless it ends now.
import { deck, moment, units } from "./charts.js";
import { askEvents, drawEvents } from "./events.js";
import { panel, refresh } from "./live.js";
import { isAllowed } from "./rights.js";
import { Refused, ask, h, recalled, redraw, remember, url } from "./ui.js";

const MS = { s: 1000, m: 60000, h: 3600000, d: 86400000 };
const RANGES = ["15m", "1h", "6h", "24h", "7d", "30d"];
const WORDS = { m: "minutes", h: "hours", d: "days" };
const LINES_MOST = 6; // app.css has a colour for each
const FEW_POINTS = 6; // until a history has that many, it is redrawn more often
const LINE_POINTS = 2; // fewer make no line

/** lines(answer) of a chart, from pairs of a label and the name of a series. */
const of = (...pairs) => (found) => pairs.map(([name, series]) => ({ name, values: found.series[series] ?? [], atLeast: found.at_least?.[series] }));

/** One line for each node; of many, the highest and the lowest. */
const byNode = (series) => (found) => {
  const all = found.nodes.filter((n) => n.series[series]).map((n) => ({ name: `Node ${n.id}`, values: n.series[series] }));
  const edge = (name, pick) => ({ name, values: all[0].values.map((_, i) => all.map((line) => line.values[i]).reduce((a, v) => (a === null || v === null ? a ?? v : pick(a, v)), null)) });
  return all.length > LINES_MOST ? [edge("Highest", Math.max), edge("Lowest", Math.min)] : all;
};

const traffic = ["Traffic", units.traffic, of(["In", "bytes_in"], ["Out", "bytes_out"])];
const records = ["Records", units.rate, of(["Written", "records_in"])];
const latency = ["Produce latency", units.ms, of(["p99", "produce_p99_ms"], ["Median", "produce_p50_ms"]), "No writes were measured"];
const charts = {
  cluster: [traffic, records, latency,
    ["Consumer lag", units.count, of(["Records, all groups", "lag_records"])],
    ["CPU, of one core", units.cores, byNode("cpu")],
    ["Fullest disk", units.percent, byNode("disk_percent")]],
  node: [
    ["Traffic", units.traffic, of(["In", "bytes_in"], ["Out", "bytes_out"], ["From leaders", "replication_in"])],
    ["Requests", units.rate, of(["All", "requests"], ["Failed partitions", "errors"])],
    latency,
    ["Fetch latency, without waiting", units.ms, of(["p99", "fetch_p99_ms"]), "No fetches were measured"],
    ["CPU, of one core", units.cores, of(["Used", "cpu"])],
    ["Memory", units.size, of(["Resident", "memory"])],
    ["Fullest disk", units.size, of(["Free", "disk_free"])],
    ["Connections", units.count, of(["Open", "connections"])],
    ["Under-replicated partitions", units.count, of(["Led here", "under_replicated"])]],
  topic: [traffic, records],
  group: [
    ["Lag", units.count, of(["Records", "lag_records"])],
    ["Time lag", units.seconds, of(["Age of the next record", "lag_seconds"])],
    ["Progress", units.rate, of(["Records committed", "records_read"])]],
};

/** Why a node has no figures; `who` is one node or several. */
const troubles = {
  away: (who) => `No answer from ${who}. Totals that lack its data have a gap, or a faint line that counts only the other nodes.`,
  unsupported: (who) => `There is no history on ${who}: Apache Kafka keeps none, and neither do older releases of ottla.`,
  disabled: (who) => `There is no history on ${who}, because ottla.history.enable is false there.`,
  no_file: (who) => `There is no history on ${who}, because its file cannot be written. The server's log says why.`,
  refuses: (who) => `The history of ${who} is not available to you yet.`,
};

const pointsKnown = (found) => Math.max(0, ...Object.values(found.series).map((values) => values.filter((v) => v !== null).length));

/** Have the nodes only just begun to record? The cluster's charts would then be empty frames. */
const hasJustBegun = (found, kind) => kind === "cluster" && !recalled().get("range") && !recalled().get("end") && found.step > 0 && pointsKnown(found) < LINE_POINTS;

function remarks(found, kind) {
  const said = Object.entries(troubles).flatMap(([state, text]) => {
    const ids = found.allowed ? found.nodes.filter((n) => n.state === state).map((n) => n.id) : [];
    return ids.length ? [text(`node${ids.length > 1 ? "s" : ""} ${ids.join(", ")}`)] : [];
  });
  if (!found.allowed) said.push("Your ACLs do not let you see the figures of the whole cluster.");
  if (found.partial) said.push(`A node keeps only its ${kind === "topic" ? "busiest topics" : "groups with the most lag"}, and this one was not always among them. Its lines may have gaps${kind === "topic" ? ", or be too low" : ""}.`);
  if (hasJustBegun(found, kind) && !said.length) said.push("The nodes have just begun to record. Their charts appear here in a few seconds.");
  if (!pointsKnown(found) && found.step && !said.length && !recalled().get("end")) said.push("There are no figures yet. They appear here as soon as a node has measured them.");
  return said;
}

function range() {
  const [text, n, unit] = /^([1-9]\d{0,6})([smhd])$/.exec(recalled().get("range")) ?? [RANGES[0], 15, "m"];
  const end = Number(recalled().get("end"));
  return { text, span: Math.min(Number(n) * MS[unit], 366 * MS.d), end: Number.isSafeInteger(end) && end > 0 && end < 1e14 ? end : 0 };
}

/**
 * The records of several topics as one answer, with a series for each by its name. One that is missing or hidden has none.
 * @param {string[]} topics
 * @param {(path: string) => Promise<Object>} askRange
 */
async function askTopics(topics, askRange) {
  const results = await Promise.allSettled(topics.map(async (topic) => {
    if (!(await isAllowed("Describe", "topic", topic))) throw new Refused(403, `You need the Describe permission on ${topic}.`);
    return { ...(await askRange(`/api/topics/${url(topic)}/history`)), topic };
  }));
  const answers = results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : [])), [first] = answers;
  if (!first) throw /** @type {PromiseRejectedResult} */ (results[0]).reason;

  // A step may have ended between two answers.
  const aligned = (found, values) => (first.series.records_in ?? []).map((_, i) => values?.[Math.round((first.start + i * first.step - found.start) / found.step)] ?? null);
  const byTopic = (part) => Object.fromEntries(answers.map((found) => [found.topic, aligned(found, found[part]?.records_in)]));
  return { ...first, series: byTopic("series"), at_least: byTopic("at_least"), partial: answers.some((found) => found.partial) };
}

/** kind: "cluster", "node", "topic" or "group"; name: of the latter three. left: the signal that the reader has left the screen.
 * talkers(topics, range, isPast): gets the cluster's busiest topics, and the range in words. */
export function history(kind, name, left, talkers) {
  const path = kind === "cluster" ? "/api/history" : `/api/${kind}s/${url(name)}/history`;
  return drawHistory({ kind, name, talkers, shown: charts[kind], askFigures: (askRange) => askRange(path) }, left);
}

/**
 * A chart of the records that were written to topics, with a line for each of the first few.
 * @param {string} title
 * @param {string[]} topics at least one
 * @param {AbortSignal} left
 */
export function topicHistory(title, topics, left) {
  const asked = topics.slice(0, LINES_MOST), part = topics.length > LINES_MOST ? `: ${LINES_MOST} of ${topics.length} topics` : "";
  const shown = [[title + part, units.rate, of(...asked.map((topic) => [topic, topic]))]];
  return drawHistory({ kind: "topic", name: asked[0], talkers: null, shown, askFigures: (askRange) => askTopics(asked, askRange) }, left);
}

/** shown: as in `charts`. askFigures(askRange) gives their figures, where askRange(path) asks a route for the chosen range. */
function drawHistory({ kind, name, talkers, shown, askFigures }, left) {
  const choices = h("div", { class: "ranges", role: "group", "aria-label": "Range of time" }), period = h("span", { class: "quiet" }), said = h("div");
  let now = Date.now(); // by the cluster's clock, as soon as that is known
  const go = (text, end) => {
    remember({ range: text === RANGES[0] ? "" : text, end: end && end < now ? Math.max(Math.round(end), 1) : "" });
    drawChoices();
    refresh();
  };
  const all = deck((from, to) => go(`${Math.max(Math.round((to - from) / MS.m), 1)}m`, to));
  const drawn = shown.map(([title, unit, lines, nothing]) => ({ ...all.add(title, unit, nothing), lines }));
  const grid = h("div", { class: "charts" }, drawn.map((c) => c.box));

  const button = (text, label, onclick) => h("button", { type: "button", "aria-label": label, onclick }, text);
  const shift = (by) => () => go(range().text, (range().end || now) + (by * range().span) / 2);
  const later = button("›", "Later", shift(1));
  const fixed = RANGES.map((text) => button(text, `${text}: the last ${text === "1h" ? "hour" : `${parseInt(text, 10)} ${WORDS[text.at(-1)]}`}`, () => go(text)));
  choices.append(button("‹", "Earlier", shift(-1)), ...fixed, later);

  function drawChoices() {
    const { text, span, end } = range();
    fixed.forEach((b) => (b.ariaPressed = String(b.textContent === text && !end)));
    later.ariaDisabled = end ? null : "true";
    period.textContent = end ? `${moment(end - span, span)} to ${moment(end, span)}` : RANGES.includes(text) ? "" : `the last ${text}`;
  }

  // The charts do not wait for their events, which take longer while a broker is silent.
  const happened = h("div");
  let turn = 0;
  async function markEvents(from, to) {
    const mine = ++turn, found = await askEvents(kind, name, from, to);
    if (mine !== turn) return;

    all.showEvents(found.events);
    drawEvents(happened, found);
  }

  let isNew = false;
  async function poll() {
    const { text, span, end } = range();
    const query = `span=${span}&end=${end}&current=true&points=${span === MS.d ? 288 : 360}`; // a day has rows of 5 minutes
    const found = await askFigures((path) => ask(`${path}?${query}`, "GET", undefined, left));
    const points = Object.values(found.series)[0]?.length ?? 0;
    if (points && !end) now = found.start + points * found.step;
    isNew = kind === "cluster" && points > FEW_POINTS && pointsKnown(found) < FEW_POINTS;
    redraw(said, remarks(found, kind).map((text) => h("p", { class: "quiet" }, text)));
    grid.hidden = !points || hasJustBegun(found, kind);
    choices.hidden = !points && found.allowed;
    all.during(found.start, found.step || 1, points || 1);
    if (points) drawn.forEach((c) => c.show(c.lines(found)));
    if (points) markEvents(found.start, found.start + (points + 1) * found.step);
    talkers?.(found.topics, end ? period.textContent : `over the last ${text}`, end > 0);
  }

  drawChoices();
  return h("div", { class: "history" }, h("div", { class: "bar" }, h("h2", {}, "History"), period, choices),
    panel(left, [said, grid, happened], poll, () => (range().span > MS.h || range().end ? 60000 : isNew ? 2000 : 10000)));
}
