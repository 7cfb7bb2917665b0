// What happened in the time of the charts: brokers that stopped or returned, rebalances and alerts.
import { moment, SYMBOLS } from "./charts.js";
import { ask, capital, groupBy, h, number, redraw, url } from "./ui.js";

/** @typedef {{ms: number, kind: "down" | "up" | "rebalance" | "alert", text: string, href: string, count: number, labels: object}} ClusterEvent */

const SHOWN = 5, LINES_MAX = 100; // before the reader opens the list, and after

/**
 * @param {Record<string, any>} e an item of /api/events
 * @returns {ClusterEvent[]}
 */
function ofBrokers(e) {
  /** @type {Omit<ClusterEvent, "ms" | "count">} */
  const event = "group" in e
    ? { kind: "rebalance", text: `Group ${e.group} rebalanced`, href: `#/groups/${url(e.group)}`, labels: { group: e.group } }
    : { kind: e.cause === "up" ? "up" : "down", text: capital(e.text), href: `#/nodes/${e.broker}/why`, labels: { node: String(e.broker) } };

  // When an event repeats, a broker keeps only the first time and the last.
  return [{ ...event, ms: e.first_ms, count: 1 }, { ...event, ms: e.last_ms, count: e.count - 1 }].filter((one) => one.count > 0);
}

/**
 * @param {"cluster" | "node" | "topic" | "group"} kind whose charts they are
 * @param {?(string | number)} name
 * @param {number} from ms since 1970
 * @param {number} to
 * @returns {Promise<{events: ClusterEvent[], missing: string[]}>} the oldest first, and sentences on what could not be asked
 */
export async function askEvents(kind, name, from, to) {
  const missing = [];
  const askFor = (what, path) => ask(path).catch((e) => {
    if (e.status !== 403) missing.push(`${what} are not marked: ${e.message}`);
  });
  const [noted, fired] = await Promise.all([askFor("Events", "/api/events"), askFor("Alerts", `/api/alerts/history?from=${Math.max(from, 0)}&to=${to}`)]);
  const alerts = (fired?.alerts ?? []).map((a) => ({ ms: a.since, kind: "alert", text: `Alert: ${a.summary}`, href: "#/alerts/history", count: 1, labels: a.labels }));

  // A broker that stops shows in everybody's figures.
  const concerns = (e) => kind === "cluster" || e.kind === "down" || e.kind === "up" || e.labels[kind] === String(name);
  const events = [...(noted ?? []).flatMap(ofBrokers), ...alerts].filter((e) => e.ms >= from && e.ms <= to && concerns(e));
  return { events: events.sort((a, b) => a.ms - b.ms), missing };
}

/** @param {ClusterEvent[]} repeats the newest first */
function line(repeats) {
  const [{ kind, ms, href, text }] = repeats, times = repeats.reduce((n, e) => n + e.count, 0);
  return h("li", {}, h("i", { class: `event ${kind}`, "aria-hidden": "true" }, SYMBOLS[kind]), h("span", { class: "quiet" }, moment(ms, 0)),
    h("span", {}, h("a", { href }, text), times > 1 && h("span", { class: "tag" }, `${number(times)} times since ${moment(repeats.at(-1).ms, 0)}`)));
}

/**
 * Lists the events, the newest first, with one line for all repeats of one.
 * @param {HTMLElement} box
 * @param {{events: ClusterEvent[], missing: string[]}} found
 */
export function drawEvents(box, { events, missing }) {
  const lines = [...groupBy(events.toReversed(), (e) => e.text).values()], earlier = lines.slice(SHOWN, LINES_MAX);
  const list = h("section", { class: "card events", "aria-label": "Events in this time" }, h("ul", {}, lines.slice(0, SHOWN).map(line)),
    earlier.length > 0 && h("details", {}, h("summary", {}, "Earlier events"), h("ul", {}, earlier.map(line)),
      lines.length > LINES_MAX && h("p", { class: "quiet" }, "Choose a shorter time to see the rest.")));
  redraw(box, lines.length > 0 && list, missing.map((text) => h("p", { class: "quiet" }, text)));
}
