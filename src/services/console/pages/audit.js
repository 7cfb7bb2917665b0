// The audit log: who changed what. A search makes every node read its files, so this screen asks only when the reader does.
import { absolute, ask, attempt, field, h, recalled, redraw, refusal, remember, table, time } from "./ui.js";

/** @typedef {{time: number, node: number, principal: string, address: string, client_id: string, action: string, resource: string, detail: string, unconfirmed: boolean}} Entry */
/** @typedef {{entries: Entry[], missing: {node: number, reason: string}[], more: boolean, kept_since: number | null}} Found */

const LIMIT_FIRST = 100, LIMIT_MOST = 10000;

/** @type {{name: string, class?: string, number?: boolean, cell: (e: Entry) => unknown}[]} */
const COLUMNS = [
  { name: "Time", cell: (e) => time(e.time) },
  { name: "Action", cell: (e) => [e.action, e.unconfirmed && h("span", { class: "tag warn", title: "It was started, but the node did not learn whether it took effect" }, "unconfirmed")] },
  { name: "Resource", class: "name", cell: (e) => e.resource || "–" },
  { name: "Detail", class: "mono detail", cell: (e) => h("span", { title: e.detail }, e.detail || "–") },
  { name: "Who", class: "name", cell: (e) => [e.principal || "–", " ", h("span", { class: "about" }, e.address && `from ${e.address}`, e.client_id && `, client ${e.client_id}`)] },
];

/**
 * What the list lacks.
 * @param {Found} found
 */
function gaps(found) {
  return [
    found.missing.map((m) => h("p", { class: "note warning" }, `The changes made on node ${m.node} are missing: ${m.reason}.`)),
    found.kept_since !== null && h("p", { class: "note" }, "Entries before ", time(found.kept_since), " may have been deleted to save space."),
  ];
}

/** @param {AbortSignal} left */
export async function audit(left) {
  const typed = (/** @type {string} */ name) => recalled().get(name) ?? "";
  const notes = h("div", {}), below = h("div", { class: "bar" });
  const list = table("Changes", COLUMNS, [], "No changes were found.");
  let searches = 0;

  /** @param {number} limit */
  async function show(limit) {
    const mine = ++searches;
    const query = async () => new URLSearchParams({ q: typed("q"), from: absolute(typed("from")), to: absolute(typed("to")), limit: String(limit) });
    /** @type {Found | Error} */
    const found = await query().then((parameters) => ask(`/api/audit?${parameters}`, "GET", undefined, left)).catch((e) => e);
    if (mine !== searches) return;

    list.box.hidden = below.hidden = found instanceof Error;
    if (found instanceof Error) return redraw(notes, refusal(found));

    const more = h("button", { onclick: () => attempt(() => show(Math.min(5 * limit, LIMIT_MOST))) }, "Show older changes");
    redraw(notes, gaps(found));
    redraw(below, found.more && (limit < LIMIT_MOST ? more : "There are older changes. Fill in To, or search, to see them."));
    list.show(found.entries);
  }

  const form = h("form", { class: "bar" },
    field("Search", { type: "search", name: "q", value: typed("q"), placeholder: "topic, user, action…" }),
    field("From", { name: "from", value: typed("from"), placeholder: "2h, or 2026-01-31 12:00" }),
    field("To", { name: "to", value: typed("to"), placeholder: "now" }),
    h("button", { class: "main" }, "Search"));
  form.onsubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    remember(Object.fromEntries(new FormData(form)));
    attempt(() => show(LIMIT_FIRST));
  };

  await show(LIMIT_FIRST);
  return h("section", {}, h("div", { class: "bar" }, h("h1", {}, "Audit log")), form, notes, list.box, below);
}
