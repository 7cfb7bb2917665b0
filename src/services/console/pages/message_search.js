// The search box of the Messages screen. What the user types becomes chips, one for each filter: `key:4711 since:2h value.total > 100`.
import { absolute, h, time } from "./ui.js";

/** @typedef {{name: string, value: string}} Chip */

/** The filters by the name that is typed: their parameter in the address and the API, an example, and what they find. */
const FILTERS = new Map([
  ["key", ["key", "4711", "records with exactly this key"]],
  ["text", ["find", "timeout", "the key, the value or a header contains this"]],
  ["value", ["value", "Oslo", "the value contains this"]],
  ["where", ["where", "value.total > 100", "a condition, as in SQL"]],
  ["header", ["header", "trace-id=7f", "has this header, with any value or this one"]],
  ["since", ["since", "15m", "from this age or time on"]],
  ["until", ["until", "2026-01-31 12:00", "up to this time or age"]],
  ["partition", ["partition", "0", "only this partition"]],
  ["offset", ["from", "1200", "start at this offset"]],
  ["key64", ["key_base64", "AP8=", "a binary key, in base64"]],
]);
const NAMES = [...FILTERS.keys()].join("|");
const NAMED = new RegExp(`^(${NAMES}):(.*)$`, "is");
const CONDITION = /^(not\s+|\(\s*)*(key|value|header|partition|offset|timestamp)([.[](?:"[^"]*"|[^\s"<>=!])+)?(\s*([<>=]|!=)|\s+(not\s+)?like\s+'|\s+is\s+(not\s+)?null)/i;
const SOURCE = /^(key|value|header|partition|offset|timestamp)($|[.[])/i;

// A field without `value.`, before a comparison. `user=7` and `<b>bold` are no comparisons, since logs and markup are full of such text.
const BARE_FIELD = String.raw`(?!(?:not|and|or)\s)[\p{L}_][\p{L}\p{N}_]*(?:\.[\p{L}\p{N}_]+|\[\d+\])*`;
const COMPARISON = String.raw`\s+(?:[<>=!]=|<>|[<>=])\s|\s*(?:[<>!]=|<>|[<>])\s*-?\d|\s+(?:not\s+)?like\s+'`;
const LATER_COMPARISON = String.raw`${COMPARISON}|\s+is\s+(?:not\s+)?null\b`; // logs say "order is null", so that begins no condition
const BARE_CONDITION = new RegExp(String.raw`^(?:not\s+|\(\s*)*${BARE_FIELD}(?:${COMPARISON})`, "iu");
const QUOTED_OR_FIELD = new RegExp(String.raw`'[^']*'|"[^"]*"|(?<![^\s(])(${BARE_FIELD})(?=\s*[<>=!]|${LATER_COMPARISON})`, "giu");

/** @type {(text: string) => boolean} */
const beginsCondition = (text) => CONDITION.test(text) || BARE_CONDITION.test(text);

/** @type {(condition: string) => string} makes `value.amount > 100` of `amount > 100` */
const withSources = (condition) => condition.replace(QUOTED_OR_FIELD, (all, name) => (name && !SOURCE.test(name) ? `value.${name}` : all));

const WORD = /(?:"(?:\\.|[^"\\])*"|(?<!\w)'[^']*'|\S)+/g;

/**
 * Cuts typed text before each `name:`, and before a condition that follows another filter. Quotes protect what is between them.
 * @param {string} text
 * @returns {string[]}
 */
function splitFilters(text) {
  const starts = [];
  let isInCondition = false;

  for (const { index } of text.matchAll(WORD)) {
    const rest = text.slice(index), isCondition = beginsCondition(rest);
    if (starts.length && !NAMED.test(rest) && (isInCondition || !isCondition)) continue;
    starts.push(index);
    isInCondition = isCondition || /^where:/i.test(rest);
  }
  return starts.map((start, i) => text.slice(start, starts[i + 1]).trim());
}

/** @param {string} text a JSON string, or any other text, which stays as it is */
function unquote(text) {
  try {
    return text.startsWith('"') ? JSON.parse(text) : text;
  } catch {
    return text;
  }
}

/**
 * @param {string} text one filter
 * @returns {Chip} or throws an Error that says how to write it
 */
function parseChip(text) {
  const [, typedName, typedValue] = NAMED.exec(text) ?? [text, beginsCondition(text) ? "where" : "text", text];
  const name = typedName.toLowerCase(), value = unquote(typedValue.trim());
  const wrong = (what) => new Error(`${name}: needs ${what}, like ${name}:${FILTERS.get(name)[1]}`);

  if (!value) throw wrong("a value");
  if (["since", "until"].includes(name)) absolute(value); // throws for a time that does not exist
  if (name === "where") return { name, value: withSources(value) };
  if (!["partition", "offset"].includes(name)) return { name, value };

  // An offset may be pasted from the list, with its separators.
  if (!/^\d+$/.test(value) && !(name === "offset" && /^\d{1,3}([\s,.'’]\d{3})+$/.test(value))) throw wrong("a whole number");
  return { name, value: value.replace(/\D/g, "") };
}

/** @param {Chip} chip */
function chipText({ name, value }) {
  const survives = unquote(value.trim()) === value && !/\p{Cc}/u.test(value) && splitFilters(`${name}:${value}`).length === 1;
  return `${name}:${survives ? value : JSON.stringify(value)}`;
}

/**
 * @param {Object<string, string>} query of an address. Its `from` is an order, an offset, or a time.
 * @returns {Chip[]}
 */
export function chipsOf(query) {
  const { from = "", ...given } = query;
  if (/^\d+$/.test(from)) given.from = from;
  else if (!["start", "end"].includes(from)) given.since ??= from;
  return [...FILTERS].filter(([, [parameter]]) => given[parameter]).map(([name, [parameter]]) => ({ name, value: given[parameter] }));
}

/**
 * Times get the user's zone, so that a link means the same records everywhere.
 * @param {Chip[]} chips
 * @returns {Object<string, string>} their parameters
 */
export function queryOf(chips) {
  const query = Object.fromEntries(chips.map(({ name, value }) => [FILTERS.get(name)[0], value]));
  for (const name of ["since", "until"]) if (query[name]) query[name] = absolute(query[name]);

  const conditions = chips.filter((chip) => chip.name === "where").map((chip) => chip.value);
  const where = conditions.map((text) => (conditions.length > 1 && /\bor\b/i.test(text) ? `(${text})` : text)).join(" AND ");
  if (where) query.where = where.replace(/(\btimestamp\s*[<>=!]+\s*)'([^']*)'/gi, (_, comparison, at) => `${comparison}'${absolute(at)}'`);
  return query;
}

/**
 * A chip's time for a date field, in the user's zone. An age such as 15m gives "".
 * @param {string} at
 */
function fieldTime(at) {
  const ms = /^\d{4}-/.test(at) ? Date.parse(at.includes(":") && /(Z|[+-]\d\d:\d\d)$/.test(at) ? at : absolute(at)) : NaN;
  return ms >= 0 ? time(ms).textContent.slice(0, 19).replace(" ", "T") : "";
}

/** Fields for the chips that say where to search. The chips are the state: a field shows its chip, and a change replaces it. */
export class PlaceControls {
  /** @type {Object<string, HTMLInputElement | HTMLSelectElement>} by the name of the chip */
  #fields;

  /**
   * @param {number} partitions
   * @param {(name: string, value: string) => void} changed the value is "" if the user has cleared the field
   */
  constructor(partitions, changed) {
    const date = () => h("input", { type: "datetime-local", step: 1, max: "9999-12-31T23:59:59" });
    this.#fields = {
      partition: h("select", { "aria-label": "In partition" }, h("option", { value: "" }, "all"), Array.from({ length: partitions }, (_, i) => h("option", {}, i))),
      offset: h("input", { inputmode: "numeric", autocomplete: "off", placeholder: "any", size: 10 }),
      since: date(),
      until: date(),
    };
    const labels = { partition: "In partition", offset: "From offset", since: "Since", until: "Until" };
    this.elements = Object.entries(this.#fields).map(([name, field]) => {
      field.onchange = () => changed(name, field.type === "datetime-local" ? field.value.replace("T", " ") : field.value.trim());
      return h("label", { class: "row" }, labels[name], field);
    });
  }

  /** @param {Chip[]} chips */
  show(chips) {
    for (const [name, field] of Object.entries(this.#fields)) {
      const value = chips.find((chip) => chip.name === name)?.value ?? "", isDate = field.type === "datetime-local";
      if (isDate && field === document.activeElement) continue; // the user may be halfway through it
      field.value = isDate ? fieldTime(value) : value;
    }
  }
}

export class SearchBox {
  #list = h("span", { class: "chips" });
  #menu = h("ul", { id: "filter-offers", role: "listbox", "aria-label": "Filters", hidden: true, onmousedown: (event) => event.preventDefault() });
  #active = -1; // the offer that the arrow keys have reached
  #fields;
  #changed;

  input = h("input", {
    type: "search", role: "combobox", "aria-label": "Search records", "aria-controls": "filter-offers", "aria-expanded": "false", autocomplete: "off", spellcheck: "false",
    oninput: () => this.#offer(), onclick: () => this.#offer(), onblur: () => this.#showOffers([]), onkeydown: (event) => this.#onKey(event),
  });
  element = h("div", { class: "search-box" }, this.#list, this.input, this.#menu);

  /**
   * @param {Chip[]} chips
   * @param {() => string[]} fields the fields of the records in view, which are offered for conditions
   * @param {() => void} changed called when the user has removed a chip
   */
  constructor(chips, fields, changed) {
    this.#fields = fields;
    this.#changed = changed;
    this.set(chips);
  }

  /** @param {Chip[]} chips */
  set(chips) {
    this.chips = chips;
    this.input.placeholder = chips.length ? "Add a filter" : "Search text, or key:4711  since:15m  total > 100";
    this.#list.replaceChildren(...chips.map((chip) => h("span", { class: "chip" },
      h("button", { type: "button", "aria-label": `Edit ${chip.name}: ${chip.value}`, onclick: () => this.#edit(chip) }, h("b", {}, `${chip.name}: `), chip.value),
      h("button", { type: "button", "aria-label": `Remove ${chip.name}: ${chip.value}`, onclick: () => this.#remove(chip) }, "×"))));
  }

  /**
   * Conditions add up. Any other filter replaces the one of its kind.
   * @param {Chip} chip
   */
  add(chip) {
    const kind = ({ name, value }) => (name === "where" ? `where ${value}` : name.replace("key64", "key"));
    this.set([...this.chips.filter((other) => kind(other) !== kind(chip)), chip]);
  }

  /**
   * Replaces the chip of this name. If the value is wrong, this throws an Error that says why.
   * @param {string} name
   * @param {string} value "" removes the chip
   */
  replace(name, value) {
    if (value) this.add(parseChip(`${name}:${value}`));
    else this.set(this.chips.filter((chip) => chip.name !== name));
  }

  /** Turns the typed text into chips. If it is wrong, it stays, and this throws an Error that says why. */
  commit() {
    this.#showOffers([]);
    for (const chip of splitFilters(this.input.value).map(parseChip)) this.add(chip);
    this.input.value = "";
  }

  /** @param {Chip} chip */
  #edit(chip) {
    this.set(this.chips.filter((other) => other !== chip));
    this.input.value = `${this.input.value} ${chipText(chip)}`.trimStart();
    this.input.focus();
  }

  /** @param {Chip} chip */
  #remove(chip) {
    this.set(this.chips.filter((other) => other !== chip));
    this.input.focus();
    this.#changed();
  }

  /** Offers the filters and fields that complete the last word. */
  #offer() {
    const word = /\S*$/.exec(this.input.value)[0], typed = word.toLowerCase(), before = this.input.value.slice(0, this.input.value.length - word.length);
    const filters = [...FILTERS].filter(([name]) => name.startsWith(typed)).map(([name, [, example, meaning]]) => [`${name}:`, example, meaning]);
    const fields = typed ? this.#fields().filter((path) => path.toLowerCase().includes(typed)).slice(0, 8) : [];
    const offers = before && !word ? [] : [...filters, ...fields.map((path) => [`${path} `, "= …", "a condition on this field"])];

    const accept = (text) => {
      this.input.value = before + text;
      this.#showOffers([]);
    };
    this.#showOffers(offers.map(([text, example, meaning], i) => h("li", { id: `filter-offer-${i}`, role: "option", onclick: () => accept(text) },
      h("code", {}, h("b", {}, text), example), h("span", {}, meaning))));
  }

  /** @param {HTMLElement[]} options */
  #showOffers(options) {
    this.#menu.replaceChildren(...options);
    this.#menu.hidden = !options.length;
    this.input.ariaExpanded = String(options.length > 0);
    this.input.removeAttribute("aria-activedescendant");
    this.#active = -1;
  }

  /** @param {1 | -1} step */
  #moveInOffers(step) {
    if (this.#menu.hidden) this.#offer();
    const options = [...this.#menu.children];
    if (!options.length) return;

    this.#active = step < 0 && this.#active <= 0 ? options.length - 1 : (this.#active + step) % options.length;
    options.forEach((option, i) => (option.ariaSelected = String(i === this.#active)));
    this.input.setAttribute("aria-activedescendant", options[this.#active].id);
  }

  /** @param {KeyboardEvent} event */
  #onKey(event) {
    const key = event.isComposing ? "" : event.key;
    if (key === "ArrowDown" || key === "ArrowUp") this.#moveInOffers(key === "ArrowDown" ? 1 : -1);
    else if ((key === "Enter" || key === "Tab") && this.#active >= 0) this.#menu.children[this.#active].click();
    else if (key === "Escape" && !this.#menu.hidden) this.#showOffers([]);
    else if (key === "Backspace" && !event.repeat && !this.input.value && this.chips.length) this.#edit(this.chips.at(-1));
    else return;
    event.preventDefault();
  }
}
