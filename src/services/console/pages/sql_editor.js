// The editor of SQL: a textarea with completion. Behind it lies an invisible copy of its text, which gives it its height, tells where the caret is,
// and underlines an error.
import { h } from "./ui.js";

const OFFERED = 12; // completions at most

/** The common ones first. The last line completes PostgreSQL's reserved words, which are names only between quotes. */
const KEYWORDS = `select from where group by order limit having join left right inner outer full cross on using as and or not null is in like ilike between
  distinct case when then else end with union all except intersect asc desc nulls first last offset over partition filter exists true false interval
  insert into values explain subscribe create drop continuous query cast lateral window any array current_date current_timestamp
  analyse analyze asymmetric authorization binary both check collate collation column concurrently constraint current_catalog current_role current_schema
  current_time current_user default deferrable do fetch for foreign freeze grant initially isnull leading localtime localtimestamp natural notnull only
  overlaps placing primary references returning session_user similar some symmetric system_user table tablesample to trailing unique user variadic verbose`.split(/\s+/);

export const quoted = (name) => (/^[a-z_][a-z0-9_]*$/.test(name) && !KEYWORDS.includes(name) ? name : `"${name.replaceAll('"', '""')}"`);

// ---- reading the text ----

const TOKEN = /--.*|\/\*|e'(?:\\[^]|''|[^'\\])*'?|'(?:''|[^'])*'?|(\$(?:[\p{L}_][\p{L}\d_]*)?\$)[^]*?(?:\1|$)|"(?:""|[^"\n])*"?|[\p{L}_][\p{L}\d_$]*|\d[\w.]*|\S/giu;

/** Comments may be nested. */
function endOfComment(text, from) {
  const edges = /\/\*|\*\//g;
  edges.lastIndex = from;
  for (let depth = 1, edge; depth; depth += edge[0] === "/*" ? 1 : -1) if (!(edge = edges.exec(text))) return text.length;
  return edges.lastIndex;
}

/** Each has text, start and end; `name` if it is a word or a quoted name; isComment. */
function tokensOf(text) {
  const found = [], pattern = new RegExp(TOKEN);
  for (let match; (match = pattern.exec(text));) {
    const [word] = match;
    if (word === "/*") pattern.lastIndex = endOfComment(text, pattern.lastIndex);
    const token = { text: word, start: match.index, end: pattern.lastIndex, isComment: /^(--|\/\*)/.test(word) };
    if (word[0] === '"') token.name = word.replace(/^"|"$/g, "").replaceAll('""', '"');
    else if (/^[\p{L}_][^']*$/u.test(word)) token.name = word.replace(/[A-Z]/g, (c) => c.toLowerCase());
    found.push(token);
  }
  return found;
}

/** The tokens of the last statement that begins at or before this place, or else of the first. */
function statementAt(text, at) {
  const all = [[]];
  for (const token of tokensOf(text)) {
    if (token.text === ";") all.push([]);
    else if (!token.isComment) all.at(-1).push(token);
  }
  return all.findLast((tokens) => tokens[0]?.start <= at) ?? all.find((tokens) => tokens.length) ?? [];
}

/** The known tables that a statement names, each with the word that follows it, which may be its alias. */
function tablesIn(tokens, tables) {
  return tokens.flatMap((token, i) => {
    const schema = tokens[i - 1]?.text === "." ? tokens[i - 2]?.name : "public", before = tokens[i - (tokens[i - 1]?.text === "." ? 3 : 1)];
    const table = /^(from|join|into|,)$/i.test(before?.text) && tables.find((t) => t.name === token.name && t.schema === schema);
    return table ? [{ table, alias: tokens[i + (tokens[i + 1]?.name === "as" ? 2 : 1)]?.name }] : [];
  });
}

/** {start, end, offers}: what may replace that part of the text. An offer is [its text, what it is]. isAsked: also before a word has begun. */
async function complete(text, at, catalog, isAsked) {
  const before = tokensOf(text.slice(0, at)), touching = before.at(-1)?.end === at ? before.at(-1) : null;
  const word = touching?.name === undefined ? null : before.pop();
  const isAfterDot = before.at(-1)?.text === ".";
  if (!word && (touching?.isComment || /^(e?'|\$|\d)/i.test(touching?.text ?? "") || !(isAsked || (touching && isAfterDot)))) return { offers: [] };

  // Without the catalog there is only less to offer.
  const tables = await catalog.tables().catch(() => []), named = tablesIn(statementAt(text, at), tables);
  const columnsOf = async (some) => (await Promise.all(some.map((n) => catalog.columns(n.table).catch(() => [])))).flat().map((c) => [quoted(c.name), c.type, c.name]);
  const tablesOf = (schema) => tables.filter((t) => t.schema === schema).map((t) => [quoted(t.name), "table", t.name]);
  const previous = before.at(isAfterDot ? -2 : -1)?.name;

  let all;
  if (isAfterDot) all = [...(await columnsOf(named.filter((n) => [n.alias, n.table.name].includes(previous)))), ...tablesOf(previous)];
  else if (["from", "join", "into"].includes(previous)) all = [...tablesOf("public"), ...["latest", "ottla"].map((name) => [`${name}.`, "schema", name])];
  else all = [...(await columnsOf(named)), ...KEYWORDS.map((k) => [/^[A-Z]/.test(word?.text ?? "") ? k.toUpperCase() : k, "keyword", k])];

  const typed = word?.name.toLowerCase() ?? "";
  const offers = [...new Map(all.filter(([, , name]) => name.toLowerCase().startsWith(typed))).entries()].slice(0, OFFERED);
  const isComplete = offers.length === 1 && offers[0][0] === word?.text;
  return { start: word?.start ?? at, end: at, offers: isComplete ? [] : offers };
}

// ---- the element ----

/**
 * catalog: tables() gives [{schema, name}] and columns(table) gives [{name, type}], each as a promise.
 * chosen() gives the selection, or else the statement at the caret, as {text, start}. blame(index) underlines the token there, and moves the caret to it.
 * insert(name) replaces the selection with a name that is already quoted.
 */
export function editor(text, catalog, changed, run) {
  const input = h("textarea", { value: text, "aria-label": "SQL", "aria-autocomplete": "list", "aria-controls": "offers", spellcheck: "false", autocapitalize: "off",
    placeholder: "SELECT * FROM orders ORDER BY _offset DESC LIMIT 100" });
  const copy = h("div", { class: "copy", "aria-hidden": "true" });
  const list = h("ul", { id: "offers", role: "listbox", "aria-label": "Completions", hidden: true });
  let open = null, current = 0, hasMoved = false, turn = 0;

  /** Returns the element that holds this part of the text. */
  function drawCopy(start = 0, end = 0, tag = "span") {
    const part = h(tag, {}, input.value.slice(start, end));
    copy.replaceChildren(input.value.slice(0, start), part, `${input.value.slice(end)}\n`);
    return part;
  }

  function close() {
    turn++;
    open = null;
    list.hidden = true;
    input.removeAttribute("aria-activedescendant");
  }

  function choose(index) {
    current = (index + open.offers.length) % open.offers.length;
    [...list.children].forEach((item, i) => (item.ariaSelected = String(i === current)));
    input.setAttribute("aria-activedescendant", `offer-${current}`);
  }

  function accept(index) {
    const [word] = open.offers[index];
    input.setSelectionRange(open.start, open.end);
    document.execCommand("insertText", false, word); // unlike setRangeText, it can be undone
    if (!word.endsWith(".")) close();
  }

  async function offer(isAsked) {
    close();
    const mine = turn, found = await complete(input.value, input.selectionEnd, catalog, isAsked);
    if (mine !== turn || !found.offers.length) return;

    open = found;
    hasMoved = isAsked;
    list.replaceChildren(...open.offers.map(([word, what], i) => h("li", { id: `offer-${i}`, role: "option", onclick: () => accept(i) }, word, " ", h("small", {}, what))));
    list.hidden = false;
    choose(0);

    const place = drawCopy(open.start, open.end);
    list.style.top = `${place.offsetTop + 20}px`;
    list.style.left = `${Math.max(0, Math.min(place.offsetLeft - 10, copy.offsetWidth - list.offsetWidth))}px`;
  }

  input.oninput = (event) => {
    drawCopy();
    changed(input.value);
    if (event.inputType === "insertText") offer(false);
    else close();
  };
  input.onkeydown = (event) => {
    const { key } = event;
    if (event.isComposing) return;
    if (key === "Enter" && (event.ctrlKey || event.metaKey)) {
      close();
      run();
    } else if (key === " " && event.ctrlKey) {
      offer(true);
    } else if (open && (key === "ArrowDown" || key === "ArrowUp")) {
      hasMoved = true;
      choose(current + (key === "ArrowDown" ? 1 : -1));
    } else if (open && !event.shiftKey && (key === "Tab" || (key === "Enter" && hasMoved))) { // otherwise Enter begins a line, as it was meant to
      accept(current);
    } else {
      if (key !== "Shift") close();
      return;
    }
    event.preventDefault();
  };
  input.onblur = input.onpointerdown = close;
  list.onmousedown = (event) => event.preventDefault(); // the focus stays in the text
  input.setSelectionRange(0, 0);
  drawCopy();

  function chosen() {
    drawCopy();
    const { selectionStart: start, selectionEnd: end, value } = input;
    if (start < end) return { text: value.slice(start, end), start };
    const tokens = statementAt(value, start);
    return { text: tokens.length ? value.slice(tokens[0].start, tokens.at(-1).end) : "", start: tokens[0]?.start };
  }

  function blame(index) {
    const all = tokensOf(input.value), token = all.find((t) => t.start <= index && index < t.end) ?? all.findLast((t) => t.end <= index);
    if (token) drawCopy(token.start, token.end, "mark");
    input.setSelectionRange(index, index);
  }

  function insert(name) {
    const { selectionStart: start, selectionEnd: end, value } = input;
    const gap = (neighbour) => (/[^\s.,;()]/.test(neighbour ?? "") ? " " : ""); // or the two would become one word
    input.focus();
    document.execCommand("insertText", false, gap(value[start - 1]) + name + gap(value[end]));
    close();
  }

  return { box: h("div", { class: "editor mono" }, copy, input, list), input, chosen, blame, insert };
}
