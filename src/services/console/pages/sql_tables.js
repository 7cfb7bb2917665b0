// The list of tables beside the SQL editor. Finding a topic's columns means reading some of its records, so that waits until its entry is opened.
import { quoted } from "./sql_editor.js";
import { count, h, number, search } from "./ui.js";

const PAGE = 100; // entries that a section draws at a time

/** @typedef {{schema: string, name: string, isView: boolean}} Table */

/** @type {[heading: string, has: (table: Table) => boolean][]} */
const SECTIONS = [
  ["Topics", (t) => t.schema === "public" && !t.isView],
  ["Views", (t) => t.schema === "public" && t.isView],
  ["Latest record of each key", (t) => t.schema === "latest"],
  ["Cluster", (t) => t.schema === "ottla"],
];

const prefix = (table) => (table.schema === "public" ? "" : `${table.schema}.`);
const label = (table) => prefix(table) + table.name;

/**
 * catalog: tables() and columns(table) give promises, and forget() drops what it has cached. insert(text) writes into the editor.
 * Returns the element, and reload(), which asks for the tables again.
 */
export function tableList(catalog, insert) {
  const words = search("Search tables", draw);
  const status = h("p", { class: "quiet", "aria-live": "polite" }, "Asking the cluster…"), list = h("div", { class: "entries" });
  const opened = new Set(); // the names in SQL of the tables whose columns are shown
  let tables = null, turn = 0;

  /** @returns {HTMLElement[]} */
  const buttons = () => [...list.querySelectorAll("button:not(.fold)")];
  const button = (props, ...children) => h("button", { class: "plain", tabindex: "-1", ...props }, children);

  /** The list is one stop for Tab, however long it is. The arrow keys move within it. */
  function setTabStop(stop) {
    list.querySelector("[tabindex='0']")?.setAttribute("tabindex", "-1");
    stop?.setAttribute("tabindex", "0");
  }

  const columnEntry = ({ name, type }) => h("li", {}, button({ title: `Insert ${quoted(name)}`, onclick: () => insert(quoted(name)) }, h("span", {}, name), " ", h("small", {}, type)));

  function tableEntry(table) {
    const sqlName = prefix(table) + quoted(table.name), columns = h("ul");
    const name = button({ title: `Insert ${sqlName}`, onclick: () => insert(sqlName) }, h("span", {}, label(table)));
    const fold = button({ class: "plain fold", "aria-label": `Columns of ${label(table)}`, onclick: () => toggle(!opened.has(sqlName)) });

    async function drawColumns() {
      const isOpen = opened.has(sqlName);
      fold.ariaExpanded = String(isOpen);
      if (!isOpen) return columns.replaceChildren();

      columns.replaceChildren(h("li", { class: "quiet" }, "…"));
      const entries = await catalog.columns(table).then((found) => found.map(columnEntry), (e) => [h("li", { class: "bad" }, e.message)]);
      if (opened.has(sqlName)) columns.replaceChildren(...entries);
    }

    function toggle(isOpen) {
      if (isOpen === opened.has(sqlName)) return;
      opened[isOpen ? "add" : "delete"](sqlName);
      name.focus();
      drawColumns();
    }

    function onkeydown({ key }) {
      if (key === "ArrowRight" || key === "ArrowLeft") toggle(key === "ArrowRight");
    }

    drawColumns();
    return h("li", { onkeydown }, h("div", {}, fold, name), columns);
  }

  /** The first of these tables, and a button that replaces itself with the next ones. */
  function entriesOf(some) {
    const entries = some.slice(0, PAGE).map(tableEntry);
    if (some.length <= PAGE) return entries;

    const more = h("li", {}, button({ class: "plain more", onclick() {
      const next = entriesOf(some.slice(PAGE));
      more.replaceWith(...next);
      next[0].querySelector("button:not(.fold)").focus();
    } }, `${number(some.length - PAGE)} more`));
    return [...entries, more];
  }

  function draw() {
    if (!tables) return;
    const matching = tables.filter((t) => words.fits(label(t)));
    status.textContent = matching.length ? count(matching.length, "table") : "No table matches.";

    list.replaceChildren(...SECTIONS.flatMap(([heading, has]) => {
      const some = matching.filter(has);
      return some.length ? [h("h2", {}, heading), h("ul", { "aria-label": heading }, entriesOf(some))] : [];
    }));
    setTabStop(buttons()[0]);
  }

  async function reload() {
    const mine = ++turn;
    catalog.forget();
    const found = await catalog.tables().catch((e) => e);
    if (mine !== turn) return;

    if (Array.isArray(found)) {
      tables = found;
      draw();
    } else {
      status.textContent = `Cannot list the tables: ${found.message}`;
    }
  }

  function moveFocus(event) {
    const stops = [words.input, ...buttons()], at = stops.indexOf(event.target);
    const to = (at ? { ArrowDown: at + 1, ArrowUp: at - 1, Home: 1, End: stops.length - 1 } : { ArrowDown: 1 })[event.key];
    if (to === undefined) return;
    event.preventDefault();
    stops[to]?.focus();
  }

  list.onkeydown = words.input.onkeydown = moveFocus;
  list.addEventListener("focusin", (event) => setTabStop(event.target));
  words.input.placeholder = "Search tables ( / )";
  reload();

  const footer = h("div", { class: "foot" }, status, h("button", { class: "plain", onclick: reload }, "Refresh"));
  const keys = "Up and down arrows move through the list, the right arrow shows columns, and Enter inserts a name.";
  return { box: h("section", { class: "card tables", "aria-label": "Tables", "aria-description": keys }, words.input, list, footer), reload };
}
