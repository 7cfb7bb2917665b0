// The first screen: is the cluster well, and if not, where to look.
import { history } from "./history.js";
import { live, panel } from "./live.js";
import { brokerTable, controller } from "./nodes.js";
import { meterOfRates, rate } from "./topics.js";
import { ask, bytes, count, h, number, redraw, table, url } from "./ui.js";
import { absentees } from "./why.js";

const TOP = 5;

const card = (value, text, href, bad) => h("a", { class: "card", href }, h("b", { class: bad ? "bad" : null }, value), h("span", { class: "quiet" }, text));

function cards(o) {
  const up = o.brokers.filter((b) => b.up).length;
  const disks = o.brokers.flatMap((b) => b.directories ?? []).filter((d) => d.total > 0);
  const fullest = disks.reduce((a, d) => (!a || d.free / d.total < a.free / a.total ? d : a), null);
  return [
    card(`${up}/${o.brokers.length}`, "brokers running", "#/nodes", up < o.brokers.length),
    card(number(o.topics), o.topics === 1 ? "topic" : "topics", "#/topics?internal=1"),
    card(number(o.partitions), o.partitions === 1 ? "partition" : "partitions", "#/topics?internal=1&sort=-Partitions"),
    card(number(o.leaderless), "without a leader", "#/topics?trouble=1&internal=1", o.leaderless),
    card(number(o.behind), "under-replicated", "#/topics?trouble=1&internal=1", o.behind),
    fullest ? card(bytes(fullest.free), "free on the fullest disk", "#/nodes", fullest.free < fullest.total / 10) : null,
  ];
}

/** What `ottla cluster health` says, word for word. */
function health(left) {
  const said = h("div");
  return panel(left, said, async () => {
    const problems = await ask("/api/health");
    redraw(said, problems.every((p) => p.severity === "advice") ? h("div", { class: "note good" }, "Healthy") : null,
      problems.map((p) => h("div", { class: `note ${p.severity}` }, p.problem)));
  });
}

function busiest(left) {
  const list = table("Busiest topics", [
    { name: "Topic", class: "name", cell: ([name]) => h("a", { href: `#/topics/${url(name)}` }, name) },
    { name: "Records/s", number: true, cell: ([, n]) => rate(n) },
  ], [], "");
  const meter = meterOfRates();
  const quiet = h("div", { class: "scroll empty" });
  return panel(left, [list.box, quiet], async () => {
    const rates = await meter.measure();
    const top = [...(rates ?? [])].filter(([name, n]) => n > 0 && !name.startsWith("__")).sort((a, b) => b[1] - a[1]).slice(0, TOP);
    redraw(quiet, rates ? "Nothing is being written." : "Measuring…");
    list.box.hidden = !top.length;
    quiet.hidden = !list.box.hidden;
    list.update(top);
  }, meter.pause);
}

function behind(left) {
  const list = table("Groups behind", [
    { name: "Group", class: "name", cell: (g) => h("a", { href: `#/groups/${url(g.name)}` }, g.name) },
    { name: "State", cell: (g) => g.state },
    { name: "Lag", number: true, cell: (g) => number(g.lag) },
  ], [], "");
  const none = h("div", { class: "scroll empty" }, "No group is behind."), more = h("p", { class: "quiet" });
  return panel(left, [list.box, none, more], async () => {
    const found = await ask("/api/lag");
    const late = found.groups.filter((g) => g.lag > 0).sort((a, b) => b.lag - a.lag);
    list.box.hidden = !late.length;
    none.hidden = !list.box.hidden;
    list.update(late.slice(0, TOP));
    redraw(more, late.length > TOP ? h("a", { href: "#/groups" }, `${number(late.length - TOP)} more`) : null,
      found.left ? ` There was no time to ask ${count(found.left, "more group")}.` : null);
    more.hidden = !more.firstChild;
  }, 10000);
}

export async function overview(_path, _query, left) {
  const id = h("small"), figures = h("div", { class: "cards" }), moving = h("div");
  const brokers = brokerTable();
  let now, active = -1;
  const said = health(left);
  await live(left, async () => {
    now = await ask("/api/overview");
    redraw(id, now.cluster);
    redraw(figures, cards(now));
    brokers.update(now.brokers, active);
  });
  live(left, async () => {
    const [leader, going] = await Promise.all([controller(), ask("/api/moves").catch(() => null)]);
    brokers.update(now.brokers, (active = leader));
    redraw(moving, going?.moves.length ? h("div", { class: "note" }, h("a", { href: "#/moves" }, `${count(going.moves.length, "partition is", "partitions are")} being moved`)) : null);
  });
  return h("section", {}, h("div", { class: "bar" }, h("h1", {}, "Cluster ", id)), absentees(left), said, moving, figures,
    h("div", { class: "halves" }, h("div", {}, h("h2", {}, "Busiest topics now"), busiest(left)), h("div", {}, h("h2", {}, "Groups behind"), behind(left))),
    h("h2", {}, "Brokers"), brokers.box, history("cluster", null, left));
}
