// Moves of replicas: a plan and its preview, then progress and cancelling. All state is the cluster's, so the page may be closed at any time.
import { changed, live } from "./live.js";
import { isCordoned, leaving } from "./nodes.js";
import { guardDialog, needs } from "./rights.js";
import { ask, attempt, bytes, choice, count, dialog, field, h, meter, note, number, redraw, remember, table, tick, url } from "./ui.js";

const MIB = 1 << 20;
const sum = (list, of) => list.reduce((n, x) => n + of(x), 0);
const without = (ids, others) => ids.filter((id) => !others.includes(id));
const topicColumns = [
  { name: "Topic", class: "name", sort: (m) => m.topic, cell: (m) => h("a", { href: `#/topics/${url(m.topic)}/partitions` }, m.topic) },
  { name: "Partition", number: true, cell: (m) => m.partition },
];

/** Has this page set the throttle? Then it removes it when the moves are over, as `ottla reassign apply --watch` does. */
let throttled = false;

const throttleField = (value) => field("Throttle per broker, in MiB/s", { name: "throttle", type: "number", min: 0.001, step: "any", placeholder: "no limit", value });
const throttleOf = (form) => Math.round(Number(form.get("throttle")) * MIB);
/** @param {HTMLDialogElement} box */
const guardThrottle = (box) => guardDialog(box, "AlterConfigs", "cluster", (form) => (throttleOf(form) ? [""] : []));

async function begin(list, form, more) {
  const throttle = throttleOf(form);
  const { begun, cordoned } = await ask("/api/moves", "POST", { moves: list, throttle, ...more });
  throttled ||= throttle > 0;
  changed(`Started ${count(begun, "move")}${cordoned === false ? `, but broker ${more.decommission} could not be cordoned and may get new replicas` : ""}`);
}

/** Asks where one partition should go. */
export function moveOne(topic, p) {
  guardThrottle(dialog(`Move ${topic}:${p.partition}`, "Move", [
    h("p", {}, `It is on ${p.replicas.join(", ")} now. New replicas copy its ${bytes(p.size)}; the old ones are deleted once the new ones are in sync.`),
    field("Brokers, the preferred leader first", { name: "to", required: true, pattern: " *\\d+( *, *\\d+)* *", title: "ids with commas: 2,3", value: p.replicas.join(",") }),
    throttleField(""),
  ], async (form) => {
    await begin([{ topic, partition: p.partition, from: p.replicas, to: form.get("to").split(",").map(Number) }], form);
    location.hash = "#/reassignments";
  }));
}

// ---- a plan ----

function preview(plan, brokers, gone, started) {
  if (!plan.length) return h("div", { class: "note good below" }, gone === undefined ? "Nothing needs to move." : `Broker ${gone} has no replicas.`);
  const comes = (m, id) => without(m.to, m.from).includes(id), goes = (m, id) => without(m.from, m.to).includes(id);
  const copied = sum(plan, (m) => m.size * without(m.to, m.from).length);
  const summary = `${count(plan.length, "partition")} will change, and ${bytes(copied)} will be copied.`;
  const effects = brokers.map((b) => ({
    ...b,
    replicasThen: b.replicas + sum(plan, (m) => comes(m, b.id) - goes(m, b.id)),
    preferredThen: b.preferred + sum(plan, (m) => Number(m.to[0] === b.id) - Number(m.from[0] === b.id)),
    grows: sum(plan, (m) => m.size * (comes(m, b.id) - goes(m, b.id))),
    free: b.directories?.some((d) => d.total > 0) ? sum(b.directories, (d) => Math.max(d.free, 0)) : Infinity,
  }));
  const change = (now, then) => (now === then ? number(now) : [h("span", { class: "quiet" }, `${number(now)} → `), h("b", {}, number(then))]);
  const start = () => guardThrottle(dialog(gone === undefined ? `Start ${count(plan.length, "move")}?` : `Decommission broker ${gone}?`, "Start", [
    h("p", {}, summary, " Clients keep working, and you can cancel the moves that have not ended."),
    gone === undefined ? null : h("p", {}, `Broker ${gone} gets no new replicas from now on.`),
    throttleField(""),
  ], async (form) => {
    await begin(plan, form, { decommission: gone });
    started();
  }, gone !== undefined));
  return [h("div", { class: "bar" }, h("h2", {}, "Preview"), h("span", {}, summary), h("button", { class: "main", ...needs("Alter", "cluster"), onclick: start }, "Start")),
    effects.filter((b) => b.grows > b.free).map((b) => h("div", { class: "note error" }, `Broker ${b.id} would get ${bytes(b.grows)}, but has only ${bytes(b.free)} free.`)),
    h("div", { class: "halves" }, table("Brokers after the moves", [
      { name: "Broker", cell: (b) => h("b", {}, b.id) },
      { name: "Replicas", number: true, cell: (b) => change(b.replicas, b.replicasThen) },
      { name: "Preferred leader", number: true, cell: (b) => change(b.preferred, b.preferredThen) },
      { name: "Disk", number: true, cell: (b) => (b.grows ? `${b.grows > 0 ? "+" : "−"}${bytes(Math.abs(b.grows))}` : "–") },
    ], effects, "").box, table("Planned moves", [...topicColumns,
      { name: "From", class: "fit", cell: (m) => m.from.join(", ") }, { name: "To", class: "fit", cell: (m) => m.to.join(", ") },
      { name: "Size", number: true, sort: (m) => m.size, cell: (m) => bytes(m.size) },
    ], plan, "").box)];
}

/** The form for a plan. The address has what it asks: ?decommission=3, or ?balance=1,2&topics=a,b&replicas=2. */
function planner(query, brokers) {
  const result = h("div"), chosen = query.balance?.split(",");
  const balance = [
    h("fieldset", {}, h("legend", {}, "Brokers"), brokers().map((b) => tick(b.id, { name: "brokers", value: b.id, checked: chosen?.includes(`${b.id}`) ?? (b.up && !isCordoned(b)) }))),
    field("Topics", { name: "topics", placeholder: "all", value: query.topics ?? "" }),
    field("Replication factor", { name: "replicas", type: "number", min: 1, placeholder: "unchanged", value: query.replicas ?? "" }),
  ];
  const form = h("form", { class: "bar filters" },
    choice("Goal", "goal", [["", "Balance replicas and leaders"], ...brokers().map((b) => [`${b.id}`, `Decommission broker ${b.id}`])], query.decommission ?? ""),
    balance, h("button", {}, "Preview"));
  let turn = 0;
  const clear = () => {
    turn++;
    result.replaceChildren();
    for (const e of balance) e.hidden = form.elements.goal.value !== "";
  };
  const started = () => {
    clear();
    remember({ decommission: "", balance: "", topics: "", replicas: "" });
  };
  const plan = async () => {
    const f = new FormData(form), mine = ++turn;
    const gone = f.get("goal") === "" ? undefined : Number(f.get("goal"));
    const goal = { brokers: f.getAll("brokers").map(Number), topics: String(f.get("topics")).match(/[^\s,]+/g) ?? [], replication_factor: Number(f.get("replicas")) || null };
    remember({ decommission: f.get("goal"), balance: gone === undefined && goal.brokers.join(), topics: gone === undefined && goal.topics.join(), replicas: gone === undefined && f.get("replicas") });
    result.replaceChildren(h("div", { class: "empty busy" }, "Planning…"));
    const shown = await ask("/api/moves/plan", "POST", gone === undefined ? goal : { decommission: gone })
      .then((p) => preview(p.moves, brokers(), gone, started), (e) => h("div", { class: "note error" }, e.message));
    if (mine === turn) result.replaceChildren(h("div", {}, shown));
  };
  form.oninput = clear; // a preview belongs to the form as it was
  form.onsubmit = (event) => {
    event.preventDefault();
    plan();
  };
  clear();
  return { box: h("div", {}, h("p", { class: "quiet" }, "Nothing is moving. Make a plan, and see what it would do before you start it."), form, result), plan };
}

// ---- progress ----

const limit = (now) => dialog("Throttle the moves", "Set", [throttleField(now ? now / MIB : "")], async (form) => {
  const throttle = throttleOf(form);
  await ask("/api/moves/throttle", "PUT", { throttle });
  throttled = throttle > 0;
  changed(throttle ? `Each broker now copies at most ${bytes(throttle)} a second` : "The throttle is removed");
});

export const unthrottle = () => attempt(async () => {
  await ask("/api/moves/throttle", "PUT", { throttle: 0 });
  changed("The throttle is removed");
});

/** m: the move to cancel; none: all. */
const cancel = (m) => dialog(m ? `Cancel the move of ${m.topic}:${m.partition}?` : "Cancel all moves?", m ? "Cancel the move" : "Cancel the moves", [
  h("p", {}, "The old replicas stay, and what was copied to the new ones is deleted. Moves that have ended are not undone."),
], async () => changed(`Cancelled ${count((await ask(m ? `/api/moves/${url(m.topic, m.partition)}` : "/api/moves", "DELETE")).cancelled, "move")}`), true);

const wanted = (m) => m.size * m.adding.length;
const copied = (m) => Math.min(m.copied, wanted(m));

function progress(now) {
  const all = sum(now.moves, wanted), done = sum(now.moves, copied), stuck = sum(now.moves, (m) => m.stuck);
  return [stuck ? h("div", { class: "note warning" }, `${count(stuck, "partition")} cannot continue until a broker is back.`) : null,
    h("div", { class: "card" }, h("div", { class: "bar" },
      h("span", { class: "grow" }, h("b", {}, `${count(now.moves.length, "partition is", "partitions are")} moving.`), ` ${bytes(done)} of ${bytes(all)} copied, ${now.throttle ? `at most ${bytes(now.throttle)} a second` : "without a throttle"}.`),
      h("button", { ...needs("AlterConfigs", "cluster"), onclick: () => limit(now.throttle) }, "Throttle"), h("button", { class: "danger", ...needs("Alter", "cluster"), onclick: () => cancel() }, "Cancel all")),
    meter(all ? done / all : 0, "copied"))];
}

export async function moves(query, left) {
  const notes = h("div"), summary = h("div");
  const list = table("Reassignments in progress", [...topicColumns,
    { name: "From", class: "fit", cell: (m) => without(m.replicas, m.adding).join(", ") },
    { name: "To", class: "fit", cell: (m) => without(m.replicas, m.removing).join(", ") },
    { name: "Copied", class: "fit", sort: (m) => copied(m) - wanted(m), cell: (m) => (m.stuck ? h("span", { class: "tag warn" }, "waits for a broker")
      : [meter(wanted(m) ? copied(m) / wanted(m) : 0, "copied"), h("span", {}, `${bytes(copied(m))} of ${bytes(wanted(m))}`)]) },
    { class: "fit", cell: (m) => h("button", { class: "plain danger", ...needs("Alter", "cluster"), onclick: () => cancel(m), "aria-label": `cancel the move of ${m.topic}:${m.partition}` }, "Cancel") },
  ], [], "");
  const going = h("div", {}, summary, h("div", { class: "below" }, list.box));
  let now = null, brokers, plans = null;
  await live(left, async () => {
    const before = now, wasThrottled = throttled; // moves may begin while the answers are on their way
    now = await ask("/api/moves");
    const idle = !now.moves.length;
    if (idle || !brokers) brokers = (await ask("/api/overview")).brokers.sort((a, b) => a.id - b.id);
    if (idle && before?.moves.length) note("Nothing is moving any more");
    if (idle && wasThrottled) {
      throttled = false;
      await ask("/api/moves/throttle", "PUT", { throttle: 0 });
      now.throttle = 0;
    }
    redraw(notes, idle ? brokers.filter(isCordoned).map((b) => h("div", { class: "note warning" }, leaving(b))) : null,
      idle && now.throttle ? h("div", { class: "note warning" }, `A throttle of ${bytes(now.throttle)} a second is still set, and slows replicas that catch up. `, h("button", { ...needs("AlterConfigs", "cluster"), onclick: unthrottle }, "Remove it")) : null);
    redraw(summary, idle ? null : progress(now));
    list.update(now.moves);
    plans ??= planner(query, () => brokers);
    going.hidden = idle;
    plans.box.hidden = !idle;
  }, () => (now.moves.length ? 1000 : 5000));
  if (!now.moves.length && (query.decommission || query.balance || query.topics)) plans.plan();
  return h("section", {}, h("div", { class: "bar" }, h("h1", {}, "Reassignments")), notes, going, plans.box);
}
