// The Messages screen: a search, and one page of its records. The address has the API's parameters (api/message_query.h), `columns` and `match_case`.
//
// A page lies between two positions, each with an offset for every partition. The next page begins at one of them, so records that are
// written meanwhile shift nothing. A page that is read against the order of the list is drawn from the bottom up.
import { keep } from "./app.js";
import { copyRecords, offsetRange, replayRecords } from "./copy.js";
import { exportPage, exportSearch } from "./message_export.js";
import { DECODERS, encodeKey, fieldsOf, parseFields } from "./message_fields.js";
import { columnHeads, readable, recordRow } from "./message_record.js";
import { PlaceControls, SearchBox, chipsOf, queryOf } from "./message_search.js";
import { sendAgain } from "./produce.js";
import { needs } from "./rights.js";
import { base64 } from "./transfer.js";
import { ask, attempt, count, dialog, field, foldOnPhone, h, lines, number, remember, tick, time, url } from "./ui.js";

/**
 * @typedef {import("./message_fields.js").KafkaRecord} KafkaRecord
 * @typedef {{before?: string, after?: string, now?: string}} Turn where a page begins; {} is the first page
 */

/**
 * @typedef {Object} Result of a search
 * @property {Object<string, string>} filters
 * @property {KafkaRecord[]} records in the order of their arrival
 * @property {?string[]} [fields] of the records, once they have been asked for
 * @property {number[]} [sizes] of the records, in characters
 * @property {number} [held] their sum
 * @property {number} [total] records to be searched
 * @property {Object<string, string>} [query] of the request
 * @property {AbortController} [search]
 * @property {Turn} [turn]
 * @property {boolean} [isReversed]
 * @property {boolean} [hasEnded]
 * @property {{start: string, end: string, now: string, older: boolean, newer: boolean}} [page] once it is complete
 */

const SHOWN = 5000; // more are not drawn; a live view forgets the oldest
const COLOURED = 200; // larger pages have plain rows
const KEPT = 256 << 20; // characters that a page holds
const PAGE_SIZES = [20, 50, 200, 1000, 5000, 100000], PAGE_SIZE = 50, LIVE_LIMIT = 1000000;
const ORDERS = [["end", "Newest first"], ["start", "Oldest first"], ["newest", "Only the newest"], ["live", "Live"]];

/** Why a search by key reads so much. */
const SLOW = { none: "this broker has no key index", incomplete: "the key index is being built" };

/** @type {(values: Object) => Object} */
const withoutEmpty = (values) => Object.fromEntries(Object.entries(values).filter(([, value]) => value));

/** @type {(label: string, options: Array[], chosen: string | number, onchange: () => void) => HTMLSelectElement} */
const select = (label, options, chosen, onchange) => h("select", { "aria-label": label, onchange },
  options.map(([value, text]) => h("option", { value, selected: value === chosen }, text)));

/** @param {Object<string, string>} query of the address */
function orderOf(query) {
  if (query.live) return "live";
  if (query.newest) return "newest";
  return query.from && query.from !== "end" ? "start" : "end";
}

/**
 * What was left out.
 * @param {string} topic
 * @param {Object} line of progress, or the last one
 */
function omissions(topic, { damaged_at: at, missing, unconfirmed, held_back: heldBack }) {
  return [at && h("p", { class: "note error" }, `The batch at offset ${at.offset} of ${topic}, partition ${at.partition}, is damaged. What cannot be read is left out.`),
    missing && h("p", { class: "note error" }, `These partitions have no leader, or could not be searched, and were left out: ${missing.join(", ")}`),
    unconfirmed && h("p", { class: "note warning" }, `Warning: ${unconfirmed}.`),
    heldBack && h("p", { class: "note warning" }, `${heldBack} `, h("a", { href: `#/transactions?q=${url(topic)}` }, "Show transactions"))].filter(Boolean);
}

/**
 * What the records of a key do not show.
 * @param {Object<string, string>} query
 * @param {KafkaRecord[]} found
 * @param {Object} end the last line of the answer
 */
function keyVerdict(query, found, end) {
  const isNarrowed = ["from", "until", "before", "after", "partition", "find", "value", "header", "where"].some((name) => query[name]);
  const beginsWithNewest = end.index && (query.newest || end.index === "used") && !end.missing && !end.unconfirmed && !end.damaged && !end.held_back && !isNarrowed;
  const isAbsent = !found.length && !end.held_back && !end.unconfirmed;

  return [beginsWithNewest && found[0]?.value === null && h("p", { class: "note warning" }, "This key was deleted at ", time(found[0].timestamp), ": its newest record is a tombstone."),
    end.note && h("p", { class: "note" }, isAbsent ? `No record has this key; ${end.note}.` : `${end.note[0].toUpperCase()}${end.note.slice(1)}.`)].filter(Boolean);
}

/**
 * Text that may have been meant as a condition.
 * @param {string} [text] that is searched for
 */
const textHint = (text) => (/[<>=]/.test(text ?? "") ? [h("p", { class: "hint quiet" }, `${text} is searched for as text. To compare a field, write it like amount > 100 or name = 'Ada'.`)] : []);

class MessagesScreen {
  /** @type {Result} the search in view */
  #result = { filters: {}, records: [] };

  #notes = h("div", { role: "status" });
  #heads = h("div", { class: "record-heads" });
  #rows = h("div", { onkeydown: (event) => this.#moveInRows(event) });
  #grid = h("div", { class: "records" }, this.#heads, this.#rows);
  #state = h("span", { class: "quiet" });
  #progress = h("progress", { hidden: true, "aria-label": "Part that has been searched" });
  #stop = h("button", { hidden: true, onclick: () => this.#result.search.abort() }, "Stop");
  #first = h("button", { onclick: () => this.#turn(this.#first) }, "First");
  #previous = h("button", { onclick: () => this.#turn(this.#previous) }, "‹ Newer");
  #next = h("button", { onclick: () => this.#turn(this.#next) }, "Older ›");
  #pager = h("nav", { "aria-label": "Pages" }, this.#first, this.#previous, this.#next);
  #copy = h("button", { hidden: true, onclick: () => copyRecords(this.topic, this.#scopes()), ...needs("Write", "any-topic") }, "Copy to topic");
  #replay = h("button", { class: "main", hidden: true, onclick: () => this.#replayAll(), ...needs("Write", "any-topic") }, "Replay dead letters");
  /** @type {Map<HTMLElement, ?Turn>} where each button of the pager leads */
  #turns = new Map();

  /**
   * @param {string} topic
   * @param {Object<string, string>} query of the address
   * @param {AbortSignal} left
   * @param {boolean} isWritable
   * @param {number} partitions
   */
  constructor(topic, query, left, isWritable, partitions) {
    this.topic = topic;
    this.isWritable = isWritable;
    /** @type {import("./message_record.js").View} */
    this.view = {
      columns: parseFields(query.columns ?? ""),
      actions: (record) => this.#actions(record),
      toggleColumn: (path) => this.#setColumns(this.view.columns.includes(path) ? this.view.columns.filter((other) => other !== path) : [...this.view.columns, path]),
      addCondition: (value) => {
        this.box.add({ name: "where", value });
        this.#search();
      },
    };

    const size = Number(query.limit) > 0 && !query.live ? Number(query.limit) : PAGE_SIZE;
    const sizes = [...new Set([...PAGE_SIZES, size])].sort((a, b) => a - b).map((n) => [n, `${number(n)} per page`]);
    const reload = () => this.#search(this.#result.turn);
    this.box = new SearchBox(chipsOf(query), () => this.#fields(), () => this.#search());
    this.place = new PlaceControls(partitions, (name, value) => this.#search({}, () => this.box.replace(name, value)));
    this.matchCase = h("input", { type: "checkbox", checked: query.match_case === "true", onchange: () => this.#search() });
    this.order = select("Order", ORDERS, orderOf(query), () => this.#changeOrder());
    this.size = select("Page size", sizes, size, reload);
    this.keyDecoder = select("Key decoder", DECODERS, query.key_decoder, reload);
    this.valueDecoder = select("Value decoder", DECODERS, query.value_decoder, reload);
    this.#pager.append(this.size);

    this.element = this.#layOut();
    this.#drawColumns();
    left.addEventListener("abort", () => this.#result.search?.abort());
    if (!left.aborted) this.#search(withoutEmpty({ before: query.before, after: query.after, now: query.now }));
  }

  #layOut() {
    const submit = (event) => {
      event.preventDefault();
      this.#search();
    };
    const exporter = (label, title, format) => h("button", { class: "plain", title, onclick: () => this.#export(format) }, label);

    const options = h("div", { class: "bar view" }, h("label", { class: "row" }, "Key", this.keyDecoder), h("label", { class: "row" }, "Value", this.valueDecoder),
      h("button", { class: "grow", onclick: () => this.#chooseColumns() }, "Columns"),
      h("span", { class: "quiet" }, "Export:",
        exporter("Decoded CSV", "For a spreadsheet, with a column for each field", "decoded"),
        exporter("Raw CSV", "The exact bytes, which can be imported", "csv"),
        exporter("JSON", "The exact bytes, and what their schemas decode", "json")),
      this.#copy, this.#replay);

    const place = h("div", { class: "bar view place" }, this.place.elements, h("label", { class: "row" }, this.matchCase, "Match case"));

    return h("div", { class: "messages" },
      h("form", { class: "bar", role: "search", onsubmit: submit }, this.box.element, this.order, h("button", { class: "main" }, "Search"), foldOnPhone("More", place, options)),
      place, options,
      this.#notes, h("div", { class: "scroll" }, this.#grid),
      h("div", { class: "bar foot" }, this.#pager, this.#stop, this.#progress, this.#state));
  }

  // ---- searching ----

  /** Drops the chips that the new order contradicts. */
  #changeOrder() {
    const dropped = this.order.value === "live" ? ["offset", "until"] : ["offset"];
    this.box.set(this.box.chips.filter((chip) => !dropped.includes(chip.name)));
    this.#search();
  }

  /**
   * Reads the controls, and keeps them in the address. Throws an Error if the user has typed something wrong.
   * @param {Turn} turn
   * @returns {{filters: Object, query: Object}} which records are meant, and the whole query for this page
   */
  #readControls(turn) {
    this.box.commit();
    this.place.show(this.box.chips);
    this.view.decoders = { key: this.keyDecoder.value, value: this.valueDecoder.value };
    const filters = withoutEmpty({ ...queryOf(this.box.chips), key_decoder: this.keyDecoder.value, value_decoder: this.valueDecoder.value });
    if (filters.from && this.order.value !== "live") this.order.value = "start";

    const order = this.order.value, limit = order === "live" ? LIVE_LIMIT : Number(this.size.value);
    const from = filters.from ?? (order === "start" && "start");
    const mode = withoutEmpty({ from, live: order === "live", newest: order === "newest", limit: limit !== PAGE_SIZE && limit, ...turn });
    keep({ ...filters, ...mode, columns: this.view.columns.join(","), match_case: this.matchCase.checked || null });
    if ((filters.find || filters.value) && !this.matchCase.checked) filters.ignore_case = "true";
    this.view.isColoured = limit <= COLOURED;

    const key = filters.key && encodeKey(filters.key, this.keyDecoder.value);
    if (key) Object.assign(filters, { key: null, key_base64: key });
    const query = { ...filters, ...mode, paged: order === "end" || order === "start" };
    if (turn.before) query.from = null; // that page is read backwards
    if (query.live && query.since) query.from ??= "start";
    return { filters: withoutEmpty(filters), query: withoutEmpty(query) };
  }

  /**
   * @param {Turn} turn
   * @param {() => void} [prepare] changes the filters first; what it throws is shown
   */
  async #search(turn = {}, prepare = undefined) {
    if (this.box.input.value.trim()) turn = {}; // it is another search
    this.#result.search?.abort();
    this.#result = { search: new AbortController(), turn, filters: {}, records: [], sizes: [], held: 0, total: 0 };
    const result = this.#result;
    this.#notes.replaceChildren();
    this.#state.textContent = "";
    this.#copy.hidden = this.#replay.hidden = this.#progress.hidden = true;

    try {
      prepare?.();
      Object.assign(result, this.#readControls(turn));
      result.isReversed = Boolean(this.order.value === "start" ? turn.before : turn.after);
      this.#drawPager();
      this.#showEmpty(result.query.live ? "Waiting for new records…" : "Searching…", "busy");
      this.#stop.hidden = false;
      this.#copy.hidden = !result.query.paged;

      await lines(`/api/topics/${url(this.topic)}/messages?${new URLSearchParams(result.query)}`, result.search.signal, (line, length) => {
        if (result.search.signal.aborted) return;
        if (line.progress) this.#showProgress(line.progress);
        else if (line.end) this.#showEnd(line);
        else this.#addRecord(line, length);
      });
      result.search.signal.throwIfAborted();
      if (!result.hasEnded) throw new Error("The search broke off before its end. Search again.");
    } catch (error) {
      if (result !== this.#result) return;
      this.#showFailure(error);
    }

    this.#stop.hidden = this.#progress.hidden = true;
    this.#drawPager();
    this.#markReplayed();
  }

  /**
   * @param {KafkaRecord} record
   * @param {number} length of its line
   */
  #addRecord(record, length) {
    const result = this.#result, { records, sizes, query } = result;
    if (!records.length) this.#rows.replaceChildren();
    if (record.dead_letter && query.paged) this.#replay.hidden = false;
    records.push(record);
    sizes.push(length);
    result.held += length;
    result.fields = null;

    if (query.live || records.length <= SHOWN) this.#rows[query.live || result.isReversed ? "prepend" : "append"](recordRow(record, this.view));
    if (!query.live && result.held > KEPT) result.search.abort();

    while (query.live && (records.length > SHOWN || (result.held > KEPT && records.length > 1))) {
      records.shift();
      result.held -= sizes.shift();
      this.#rows.lastElementChild.remove();
    }
  }

  /**
   * @param {string} text stands in place of the records, if there are none
   * @param {string} kind
   */
  #showEmpty(text, kind = "") {
    if (!this.#result.records.length) this.#rows.replaceChildren(h("div", { class: `empty ${kind}` }, text));
  }

  /** @param {{seen: number, left: number, index?: string}} progress */
  #showProgress(progress) {
    const result = this.#result, { seen, left, index } = progress;
    if (!this.#notes.firstChild) this.#notes.append(...omissions(this.topic, progress));

    result.total = Math.max(result.total, left + seen);
    Object.assign(this.#progress, { hidden: Boolean(result.query.live) || !left, max: result.total, value: result.total - left });
    this.#state.textContent = `${count(result.records.length, "record")}; ${number(seen)} read${left ? `, at most ${number(left)} left` : " so far"}${SLOW[index] ? `: ${SLOW[index]}` : ""}`;
  }

  /** @param {Object} end the last line of the answer */
  #showEnd(end) {
    const { records, query, turn } = Object.assign(this.#result, { page: end.page, hasEnded: true });
    const leftOut = omissions(this.topic, end);
    this.#notes.replaceChildren(...leftOut, ...keyVerdict(query, records, end), ...textHint(query.find));
    if (query.until) this.#notes.append(this.#untilHint(query.until));
    if (end.end !== "all" && end.end !== "limit") throw new Error(`The search broke off: ${end.end}`);

    const undrawn = records.length > SHOWN ? `; ${number(SHOWN)} are shown, an export has all` : "";
    this.#state.textContent = `${count(records.length, "record")}; ${number(end.seen)} read${end.index === "none" ? `: ${SLOW.none}` : ""}${undrawn}`;

    if (leftOut.length) this.#showEmpty("No record was found in what could be read.");
    else if (turn.before || turn.after) this.#showEmpty(`There are no ${turn.before ? "older" : "newer"} records.`);
    else this.#showEmpty(this.box.chips.length ? "No record matches." : "This topic has no records.");
  }

  /**
   * Brokers can only tell a partition's first record after a time, and older ones may follow it.
   * @param {string} until
   */
  #untilHint(until) {
    const checkAll = () => {
      this.box.set(this.box.chips.filter((chip) => chip.name !== "until"));
      this.box.input.focus();
      this.view.addCondition(`timestamp <= '${until}'`);
    };
    return h("p", { class: "hint quiet" }, "Each partition ends at its first record after that time. If timestamps are out of order:",
      h("button", { class: "plain", onclick: checkAll }, "Check every record"));
  }

  /** @param {Error & {status?: number}} error */
  #showFailure(error) {
    if (error.name === "AbortError") {
      this.#state.textContent = `${count(this.#result.records.length, "record")}; stopped`;
      return this.#showEmpty("No record matches so far.");
    }
    if (error.status === 401) document.dispatchEvent(new Event("logged-out"));

    this.#state.textContent = "";
    this.#copy.hidden = true;
    this.#notes.prepend(h("p", { class: "note error" }, error instanceof TypeError ? "The connection to the server was lost." : error.message));
    this.#showEmpty("The search has failed.");
  }

  // ---- pages ----

  #drawPager() {
    const { page, turn } = this.#result;
    const older = { label: "Older", to: page?.older && { before: page.start, now: page.now } };
    const newer = { label: "Newer", to: page?.newer && { after: page.end, now: page.now } };
    const [previous, next] = this.order.value === "start" ? [older, newer] : [newer, older];

    this.#pager.hidden = ["live", "newest"].includes(this.order.value);
    this.#previous.textContent = `‹ ${previous.label}`;
    this.#next.textContent = `${next.label} ›`;
    this.#turns = new Map().set(this.#first, turn.before || turn.after ? {} : null).set(this.#previous, previous.to).set(this.#next, next.to);
    for (const [button, to] of this.#turns) button.ariaDisabled = to ? null : "true"; // a disabled button would lose the focus
  }

  /** @param {HTMLElement} button of the pager */
  #turn(button) {
    if (this.#turns.get(button)) this.#search(this.#turns.get(button));
  }

  /** @param {KeyboardEvent & {target: HTMLElement}} event */
  #moveInRows(event) {
    const sibling = { ArrowDown: "nextElementSibling", ArrowUp: "previousElementSibling" }[event.key];
    if (!sibling || !event.target.matches("summary")) return;

    event.preventDefault();
    (event.target.parentElement[sibling]?.firstChild ?? (event.key === "ArrowUp" ? this.box.input : this.#next)).focus();
  }

  // ---- columns ----

  /** @returns {string[]} */
  #fields() {
    return (this.#result.fields ??= fieldsOf(this.#result.records));
  }

  #drawColumns() {
    this.#grid.style.setProperty("--fields", this.view.columns.length + 1); // with the key
    this.#heads.replaceChildren(...columnHeads(this.view));
    for (const row of this.#rows.children) row.redraw?.();
  }

  /** @param {string[]} columns */
  #setColumns(columns) {
    this.view.columns = [...new Set(columns)];
    remember({ columns: this.view.columns.join(",") });
    this.#drawColumns();
  }

  #chooseColumns() {
    const { columns } = this.view, offered = [...new Set([...columns, ...this.#fields()])];
    dialog("Fields as columns", "Apply", [
      offered.length ? h("div", { class: "field-list" }, offered.map((path) => tick(path, { name: "column", value: path, checked: columns.includes(path) })))
        : h("p", { class: "quiet" }, "The records on this page have no JSON fields and no headers."),
      field("Another field", { name: "other", class: "mono", placeholder: "value.items[0].price" }),
    ], (form) => {
      const other = form.get("other").trim();
      if (other && parseFields(other)[0] !== other) throw new Error('Write a field like value.customer.name, key.id or header."trace-id".');
      this.#setColumns([...form.getAll("column"), ...parseFields(other)]);
    });
  }

  // ---- actions ----

  /** @returns {[string, import("./copy.js").Range][]} what a copy or a replay can cover */
  #scopes() {
    const { filters, page, records } = this.#result, query = withoutEmpty({ ...filters, now: page?.now });
    const isFiltered = Object.keys(filters).some((name) => !name.endsWith("_decoder"));
    /** @type {[string, import("./copy.js").Range]} */
    const all = [isFiltered ? "All that match the search" : `All of ${this.topic}`, { query }];
    return page ? [all, [`Only the ${number(records.length)} on this page`, { query, after: page.start, before: page.end }]] : [all];
  }

  /** @param {import("./transfer.js").Format} format */
  #export(format) {
    const { records, isReversed, query, page } = this.#result;
    const what = { topic: this.topic, format, columns: this.view.columns, records: isReversed ? records.toReversed() : [...records] };
    const isOnlyPage = !query?.paged || (page && !page.older && !page.newer);
    if (isOnlyPage) return exportPage(what);

    const [[label, all]] = this.#scopes();
    exportSearch(what, label, this.order.value === "start" ? { from: "start", ...all.query } : all.query);
  }

  #replayAll() {
    this.#openReplay(this.#scopes(), Boolean(this.#result.filters.header?.startsWith("ottla.replay=")));
  }

  /**
   * @param {[string, import("./copy.js").Range][]} scopes
   * @param {boolean} includesReturned
   */
  #openReplay(scopes, includesReturned) {
    replayRecords(this.topic, scopes, includesReturned).addEventListener("close", () => this.#markReplayed());
  }

  /** Tags the page's dead letters that were replayed. If that cannot be looked up, the preview of a replay says why. */
  async #markReplayed() {
    const { page, records } = this.#result, letters = records.filter((record) => record.dead_letter);
    if (!page || !letters.length) return;

    const { ranges } = await ask(`/api/topics/${url(this.topic)}/replayed?after=${page.start}&before=${page.end}`).catch(() => ({ ranges: [] }));
    const spans = ranges.map((range) => ({ ...range, first: BigInt(range.first), last: BigInt(range.last) }));
    for (const record of letters.slice(0, SHOWN)) {
      const { partition, timestamp, dead_letter: letter } = record, offset = BigInt(record.offset);
      letter.replayed = spans.some((s) => s.partition === partition && s.leader_epoch === letter.leader_epoch
        && s.first <= offset && offset <= s.last && timestamp <= s.newest_timestamp);
    }
    if (spans.length) this.#drawColumns();
  }

  /** @param {import("./message_fields.js").Part} key */
  #showHistory(key) {
    const isTypable = key.text && !/\p{Cc}/u.test(key.text) && ["", "text", "json"].includes(this.keyDecoder.value);
    this.box.set([isTypable ? { name: "key", value: key.text } : { name: "key64", value: key.base64 ?? base64(key.text) }]);
    this.box.input.value = "";
    this.box.input.focus();
    this.order.value = "end";
    this.#search();
  }

  /** @param {KafkaRecord} record */
  #actions(record) {
    const { topic } = this, { key, partition, offset, dead_letter: letter } = record;
    /** @type {[string, import("./copy.js").Range][]} */
    const scopes = [[`Partition ${partition}, offset ${number(offset)}`, offsetRange(partition, offset, offset)]];
    const place = withoutEmpty({ partition: String(partition), from: offset, key_decoder: this.view.decoders.key, value_decoder: this.view.decoders.value });
    const editLetter = () => sendAgain(letter.topic, { ...record, headers: record.headers.filter((_, i) => !letter.added_headers.includes(i)) });

    return [
      letter && !letter.no_content && h("button", { class: "main", onclick: () => this.#openReplay(scopes, letter.returned), ...needs("Write", "topic", letter.topic) }, `Replay to ${letter.topic}`),
      letter && !letter.no_content && h("button", { onclick: editLetter, ...needs("Write", "topic", letter.topic) }, "Edit and produce"),
      !letter && this.isWritable && h("button", { onclick: () => sendAgain(topic, record), ...needs("Write", "topic", topic) }, "Produce again"),
      h("button", { onclick: () => copyRecords(topic, scopes), ...needs("Write", "any-topic") }, "Copy to topic"),
      key && key.text !== "" && !key.size && h("button", { onclick: () => this.#showHistory(key) }, "History of this key"),
      h("a", { class: "button", href: `#/topics/${url(topic)}/messages?${new URLSearchParams(place)}` }, "Show in its partition"),
      navigator.clipboard && h("button", { onclick: () => attempt(() => navigator.clipboard.writeText(readable(record.value)), "Copied") }, "Copy the value"),
    ];
  }
}

/**
 * @param {string} topic
 * @param {Object<string, string>} query of the address
 * @param {AbortSignal} left
 * @param {boolean} isWritable false for a mirror
 * @param {number} partitions
 */
export async function messages(topic, query, left, isWritable, partitions) {
  return new MessagesScreen(topic, query, left, isWritable, partitions).element;
}
