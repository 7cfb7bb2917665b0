// Records in files, which the console and `ottla produce` both read again byte for byte.
//
// In the console a record is as /api/topics/T/messages gives it: its key, its value and the values of its headers are null, {text} or {base64},
// with `size` if they are only the beginning. A JSON file has the lines of `ottla consume -f json` (cli/records/produce.h); files in the form of the API
// are read, too. In CSV (csv.js) `headers` is JSON, and `encoding` names what is not plain text: "key=base64 value=cut".
import { csvRows, csvText, isSheet } from "./csv.js";
import { textOf } from "./decode.js";
import { fieldValues, fieldsOf, unquoted } from "./message_fields.js";
import { readSheet } from "./sheet.js";
import { compact, members, values } from "./typed.js";
import { absolute, h, utc } from "./ui.js";

const COLUMNS = ["time", "partition", "offset", "key", "value", "headers", "encoding"];

/** Any length; spreading all bytes over one call would break. */
export const base64 = (text) => btoa(Array.from(new TextEncoder().encode(text), (b) => String.fromCharCode(b)).join(""));

// ---- export ----

const quoted = JSON.stringify;
const isCut = (r) => [r.key, r.value, ...r.headers.map((x) => x.value)].some((b) => b?.size);

/** {"name":value,…}, or [["name",value],…] if a name occurs twice. */
function headersJson(headers) {
  const value = (b) => quoted(b && (b.text ?? { base64: b.base64 }));
  if (new Set(headers.map((x) => x.name)).size < headers.length) return `[${headers.map((x) => `[${quoted(x.name)},${value(x.value)}]`)}]`;
  return `{${headers.map((x) => `${quoted(x.name)}:${value(x.value)}`)}}`;
}

/** The bytes follow their decoded form: in another cluster the id means nothing, or another schema. */
function partJson(name, b) {
  if (b === null) return `"${name}":null`;
  const bytes = () => `"${name}Base64":"${b.base64 ?? base64(b.text)}"`;
  if (!b.decoded || !b.schema) return b.text === undefined ? bytes() : `"${name}":${quoted(b.text)}`;
  const message = b.schema.message ? `"${name}Message":${quoted(b.schema.message)},` : "";
  return `"${name}":${b.decoded},"${name}SchemaId":${b.schema.id},${message}${bytes()}`;
}

const jsonLine = (topic, r) => `{"topic":${quoted(topic)},"partition":${r.partition},"offset":${r.offset},"timestamp":${r.timestamp},`
  + `${partJson("key", r.key)},${partJson("value", r.value)},"headers":${headersJson(r.headers)}${isCut(r) ? ',"cut":true' : ""}}\n`;

/** @param {import("./message_fields.js").KafkaRecord} r */
function csvRow(r) {
  const whole = (b) => b && (b.text ?? b.base64);
  const encoding = ["key", "value"].flatMap((part) => [r[part]?.base64 !== undefined && `${part}=base64`, r[part]?.size && `${part}=cut`]);
  encoding.push(r.headers.some((x) => x.value?.size) && "headers=cut");
  return [utc(r.timestamp), r.partition, r.offset, whole(r.key), whole(r.value), r.headers.length ? headersJson(r.headers) : null, encoding.filter(Boolean).join(" ") || null];
}

/** Gives the reader a file of these texts. */
export function download(name, type, parts) {
  const a = h("a", { download: name, href: URL.createObjectURL(new Blob(parts, { type })) });
  a.click();
  setTimeout(() => URL.revokeObjectURL(a.href), 1000);
}

/** @type {(row: Array, cells: Array) => Array} */
const withFields = (row, cells) => row.toSpliced(COLUMNS.indexOf("value"), 0, ...cells);

/**
 * @param {import("./message_fields.js").KafkaRecord} r
 * @param {string[]} fields
 */
function decodedRow(r, fields) {
  const decoded = (part) => (part?.decoded ? { text: unquoted(part.decoded) } : part);
  const cells = fieldValues(r, fields).map((json) => (json === null || json === "null" ? null : unquoted(json)));
  return withFields(csvRow({ ...r, key: decoded(r.key), value: decoded(r.value) }), cells);
}

/** @typedef {"json" | "csv" | "decoded"} Format "decoded" is CSV for a spreadsheet */

const CHUNK_RECORDS = 5000, CHUNK_CHARACTERS = 32 << 20;

/** Spreadsheets keep 15 digits. An id loses its meaning by that, while a fraction only loses precision. */
const isLongNumber = (/** @type {unknown} */ cell) => /^-?[1-9]\d{15,}$/.test(String(cell));

/** A file that grows by records. It is kept in blobs, which a browser can move to its disk. */
export class ExportFile {
  count = 0;
  cut = 0; // records of which it has only the beginning
  hasLongNumbers = false; // a cell is a number that a spreadsheet would round
  #blobs = [];
  #chunk = [];
  #chunkCharacters = 0;

  /**
   * @param {string} topic
   * @param {Format} format
   * @param {string[]} columns the fields of decoded CSV; without any, those of the first keys and values
   */
  constructor(topic, format, columns) {
    this.topic = topic;
    this.format = format;
    this.fields = columns.length ? columns : null;
  }

  /**
   * @param {import("./message_fields.js").KafkaRecord} record
   * @param {number} characters about how much memory it takes
   */
  add(record, characters = 0) {
    this.count++;
    if (isCut(record)) this.cut++;

    this.#chunk.push(record);
    this.#chunkCharacters += characters;
    if (this.#chunk.length >= CHUNK_RECORDS || this.#chunkCharacters > CHUNK_CHARACTERS) this.#flush();
  }

  #flush() {
    if (this.format === "decoded") this.fields ??= fieldsOf(this.#chunk).filter((path) => !path.startsWith("header"));
    this.#blobs.push(new Blob(this.#chunk.map((record) => this.#line(record))));
    this.#chunk = [];
    this.#chunkCharacters = 0;
  }

  /** @param {import("./message_fields.js").KafkaRecord} record */
  #line(record) {
    if (this.format === "json") return jsonLine(this.topic, record);

    const isDecoded = this.format === "decoded", row = isDecoded ? decodedRow(record, this.fields) : csvRow(record);
    this.hasLongNumbers ||= row.some(isLongNumber);
    return `\r\n${csvText([row], row.map(() => isDecoded))}`;
  }

  save() {
    this.#flush();
    if (this.format === "json") return download(`${this.topic}.jsonl`, "application/x-ndjson", this.#blobs);
    if (this.format === "csv") return download(`${this.topic}.csv`, "text/csv", [csvText([COLUMNS]), ...this.#blobs]);

    // By these names an import knows the file, and refuses it instead of writing JSON in place of the bytes.
    // Excel reads UTF-8 only after a byte order mark.
    const head = withFields(COLUMNS.map((name) => (name === "key" || name === "value" ? `decoded_${name}` : name)), this.fields);
    download(`${this.topic}-decoded.csv`, "text/csv", ["\ufeff", csvText([head]), ...this.#blobs]);
  }
}

// ---- import ----

const END_OF_1970 = Date.UTC(1971, 0);
const NOTES_SHOWN = 10;
const SHEET_BYTES = 32 << 20;
const DECODED_HEADER = /^.*\bdecoded_key\b.*\bdecoded_value\b/;
const CUT = "it was exported only in part, because it is too large";
const OF_WRAPPER = ["text", "base64", "size", "schema", "decoded", "undecoded"];

const isObject = (v) => v !== null && typeof v === "object" && !Array.isArray(v);
const isWrapped = (v) => isObject(v) && (typeof v.text === "string") !== (typeof v.base64 === "string") && Object.keys(v).every((name) => OF_WRAPPER.includes(name));

function fromBase64(text) {
  if (typeof text !== "string" || text.length % 4 || !/^[A-Za-z0-9+/]*={0,2}$/.test(text)) throw new Error("it has base64 that is not valid");
  return { base64: text };
}

function unwrapped(b) {
  if (b.size) throw new Error(CUT);
  return b.text === undefined ? fromBase64(b.base64) : { text: b.text };
}

/** From {"name":value,…}, [["name",value],…] or [{"name":…,"value":…},…]. */
function headersOf(json) {
  const wrong = () => new Error('its headers must be JSON like {"name": "text"}');
  const all = JSON.parse(json) ?? [];
  if (typeof all !== "object") throw wrong();
  const pairs = Array.isArray(all) ? all.map((x) => (Array.isArray(x) ? x : [x?.name, x?.value])) : members(json).map(([name, v]) => [name, JSON.parse(v)]);
  return pairs.map(([name, v]) => {
    if (typeof name !== "string" || !(v === null || typeof v === "string" || isWrapped(v))) throw wrong();
    return { name, value: typeof v === "string" ? { text: v } : v && unwrapped(v) };
  });
}

/** NaN: it is not clear which time is meant, as with 01/02/2026. One without a zone is the reader's. */
function timeOf(text) {
  if (/^\d+(\.0+)?$/.test(text)) return Number(text);
  const parts = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:[.,]\d+)?)?) ?(Z|UTC|GMT|[+-]\d\d(?::?\d\d)?)?)?$/.exec(text);
  if (!parts) return NaN;
  const [, day, time = "00:00", zone] = parts;
  try {
    if (!zone) return Date.parse(absolute(text));
    absolute(day); // Date.parse makes March of February 31
  } catch {
    return NaN;
  }
  return Date.parse(`${day}T${time.replace(",", ".")}${zone.replace(/UTC|GMT/, "Z").replace(/^[+-]\d\d$/, "$&:00")}`);
}

function fromRow(cells) {
  const word = (name) => cells.get(name)?.trim() ?? "";
  const encoding = word("encoding"), partition = word("partition"), time = word("time");
  if (encoding.includes("=cut")) throw new Error(CUT);
  const part = (name) => ((cells.get(name) ?? null) === null ? null : encoding.includes(`${name}=base64`) ? fromBase64(cells.get(name)) : { text: cells.get(name) });
  return { timestamp: time ? timeOf(time) : null, partition: partition ? Number(partition) : null, key: part("key"), value: part("value"), headers: headersOf(word("headers") || "null") };
}

const RECORD_MEMBER = /^((key|value)(Base64|SchemaId|Message)?|headers|topic|partition|offset|timestamp(Type)?|cut)$/i;
const SEND_WHOLE = "`ottla produce -f json --as objects` sends whole objects";

/** null: it is a line between the records of the API. */
function fromJson(json, notes) {
  const r = JSON.parse(json);
  if (!isObject(r)) throw new Error('it must be an object: {"key": …, "value": …}');
  const all = members(json);
  const typed = (name) => (all.find(([n]) => n === name) ?? all.find(([n]) => n.toLowerCase() === name))?.[1];
  if (new Set(all.map(([name]) => name)).size < all.length) throw new Error("it has a name twice");
  if (typed("value") === undefined && r.valueBase64 === undefined) {
    if (r.progress || (r.end && "seen" in r)) return null;
    throw new Error(`it has no value; that of a tombstone is null, and ${SEND_WHOLE}`);
  }
  if (r.cut === true) throw new Error(CUT);
  const unknown = Object.keys(r).find((name) => !RECORD_MEMBER.test(name));
  if (unknown !== undefined) notes.push(`The member "${unknown.slice(0, 60)}" is left out; ${SEND_WHOLE}.`);

  // A value of the user's may look wrapped, so the record must show its origin in another way.
  const isOfApi = typeof r.offset === "string" || (Array.isArray(r.headers) && isObject(r.headers[0]));
  const part = (name) => {
    const bytes = r[`${name}Base64`], text = typed(name);
    if (bytes !== undefined) return bytes === null ? null : fromBase64(bytes);
    if (text === undefined) return null;
    if (r[`${name}SchemaId`]) return { json: compact(text), id: r[`${name}SchemaId`], message: r[`${name}Message`] };
    const v = JSON.parse(text);
    if (isWrapped(v) && isOfApi) return unwrapped(v);
    if (isWrapped(v)) notes.push(`A ${name} like {"text": …} or {"base64": …} is written as that JSON; plain text is a string, and bytes go into ${name}Base64.`);
    return v === null ? null : { text: typeof v === "string" ? v : compact(text) };
  };
  const number = (name, fromText) => {
    const v = JSON.parse(typed(name) ?? "null");
    return v === null || typeof v === "number" ? v : typeof v === "string" && v ? fromText(v) : NaN;
  };
  return { timestamp: number("timestamp", timeOf), partition: number("partition", Number), key: part("key"), value: part("value"), headers: headersOf(typed("headers") ?? "null") };
}

/**
 * All records of a file, each with its `line`, and sentences about how it was read. A time that is unclear is NaN.
 * Throws an Error that says what is wrong with the file, so that nothing of a wrong file is written. Only a sheet has `columns`.
 * @param {File} file
 * @param {import("./sheet.js").Choices & {as?: string}} choices as: what the rows of CSV are, "records" or "objects"
 * @param {() => Promise<Object>} askSchemas gives those that encode a sheet
 * @returns {Promise<{records: Object[], notes: string[], columns?: string[]}>}
 */
export async function imported(file, choices, askSchemas) {
  const notes = [], records = [], text = await textOf(file, notes);
  const isJson = /^\s*(\{|\[\s*[{\]])/.test(text);
  const choosesSheet = !isJson && Boolean(choices.keyColumn || choices.mark || choices.headerLine || choices.textColumns?.length);
  if (choosesSheet && choices.as === "records") throw new Error("the other choices are only for rows that are read as JSON objects");
  if (!isJson && (choices.as ? choices.as === "objects" : choosesSheet || isSheet(text))) {
    if (file.size > SHEET_BYTES) throw new Error("a sheet of more than 32 MiB is too large for a browser; use `ottla produce -f csv`");
    if (!choices.as && DECODED_HEADER.test(text)) throw new Error("it is a Decoded CSV export, which lacks the records' bytes; export Raw CSV or JSON");
    return { ...readSheet(text, choices, await askSchemas(), notes), notes: notes.slice(0, NOTES_SHOWN) };
  }

  let unclear, early;
  for (const [line, item] of isJson ? values(text) : csvRows(text, notes, choices.as === "records")) {
    try {
      const record = isJson ? fromJson(item, notes) : fromRow(item);
      if (!record) continue;
      if (!Number.isInteger(record.partition ?? 0)) throw new Error("its partition is not a whole number");
      if (Number.isNaN(record.timestamp)) unclear ??= line;
      if (record.timestamp > 0 && record.timestamp < END_OF_1970) early ??= line;
      records.push({ ...record, line });
    } catch (e) {
      throw new Error(`line ${line}: ${e.message}`, { cause: e });
    }
  }
  if (unclear) notes.push(`The time in line ${unclear} is unclear, so the times cannot be kept.`);
  if (early) notes.push(`The time in line ${early} lies in 1970, as a number counts milliseconds.`);
  return { records, notes: [...new Set(notes)].slice(0, NOTES_SHOWN) };
}
