// Causes, as `ottla why` gives them: what is wrong now, and the events that led there.
import { live, panel } from "./live.js";
import { ask, capital, h, number, redraw, search, table, time, url } from "./ui.js";

/** Seconds in the unit that a person would choose. */
export function duration(s) {
  if (s === null || s === undefined) return "–";
  const [unit, size] = Object.entries({ d: 86400, h: 3600, min: 60 }).find(([, n]) => s >= 2 * n) ?? ["s", 1];
  return `${number(s / size < 10 ? Math.floor((10 * s) / size) / 10 : Math.floor(s / size))} ${unit}`;
}

/** Advice, in which commands stand between backquotes. */
export const fixHint = (text) => text && h("div", { class: "fix" }, text.split("`").map((part, i) => (i % 2 ? h("code", {}, part) : part)));

/** @param {import("./incident.js").Finding} f */
const remedy = (f) => (f.command ? h("div", { class: "fix" }, h("code", {}, f.command), f.advice && ` – ${f.advice}`) : fixHint(f.advice ?? f.mend));

/** A cause and its effects often have the same advice, which is given once. */
const findings = (x) => x.findings.map((f, i, all) => h("div", { class: `note ${f.severity}` }, capital(f.problem, f.labels), f.mend !== all[i - 1]?.mend && remedy(f)));
export const notes = (x) => x.notes.map((text) => h("p", { class: "quiet" }, text));

/** update(events) fills it, the newest first. */
export function eventTable(caption, empty) {
  const list = table(caption, [
    { name: "Last seen", class: "when", cell: (e) => time(e.last_ms) },
    { name: "Count", number: true, class: "wide", cell: (e) => h("span", { title: `since ${new Date(e.first_ms).toLocaleString()}` }, number(e.count)) },
    { name: "What happened", class: "name", cell: (e) => [e.text, fixHint(e.mend)] },
  ], [], empty);
  return { box: list.box, update: (events) => list.update(events.toReversed()) };
}

/** The panel of a topic ("topics", name) or a broker ("nodes", id). */
export function why(kind, name, left) {
  const now = h("div"), missing = h("div"), events = eventTable("Events", "No events since the brokers started.");
  return panel(left, [now, events.box, missing], async () => {
    const x = await ask(`/api/why/${url(kind, name)}`);
    redraw(now, x.findings.length ? findings(x) : h("div", { class: "note good" }, "All replicas are in sync."));
    events.box.hidden = x.since_ms === null;
    events.update(x.events);
    redraw(missing, notes(x));
  });
}

/** What clients were refused or throttled for. */
export async function clients(left) {
  let x;
  const now = h("div"), missing = h("div");
  const events = eventTable("Refusals", () => (x?.events.length ? "Nothing matches." : "No client was refused or throttled since the brokers started."));
  const draw = () => events.update(x.events.filter((e) => words.fits(`${e.text} ${e.cause}`)));
  const words = search("Search by client id, user, address or topic", draw);
  await live(left, async () => {
    x = await ask("/api/why/clients");
    redraw(now, findings(x));
    events.box.hidden = x.since_ms === null;
    draw();
    redraw(missing, notes(x));
  });
  return [now, h("div", { class: "bar" }, words.input), events.box, missing];
}
