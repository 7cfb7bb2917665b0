// What is inside a record. A field is named as in a condition: value.customer.name, value.items[0], header."trace-id".
// JSON stays text throughout (typed.js), so that no number loses a digit.
import { members, values } from "./typed.js";

/**
 * A key, a value or a header's value, as /api/topics/T/messages gives it. With `size`, the text or base64 is only its beginning.
 * @typedef {?{text?: string, base64?: string, size?: number, decoded?: string, undecoded?: string, schema?: Object}} Part
 * @typedef {{partition: number, offset: string, timestamp: number, key: Part, value: Part, headers: {name: string, value: Part}[],
 *   dead_letter?: {topic: string, reason: ?string, returned: boolean, replayed?: boolean, no_content?: boolean, leader_epoch: number, added_headers: number[]}}} KafkaRecord
 */

const FIELDS_MAX = 200, DEPTH_MAX = 6, SAMPLE = 200; // these limit the fields that are offered; any other can be typed
const STEP = /\.([\p{L}\d_]+)|\."((?:[^"]|"")*)"|\[(\d+)\]/gu;
const FIELD = new RegExp(`(key|value|header)(?:${STEP.source})+`, "gu");

/** The decoders of the API, each with its label. Numbers also have their size in bytes, and the type by which a DataView knows them. */
/** @type {[name: string, label: string, size?: number, type?: string][]} */
export const DECODERS = [
  ["", "Automatic"], ["text", "Text"], ["json", "JSON"], ["schema", "Schema"], ["hex", "Hex"],
  ["int16", "Int16", 2, "Int16"], ["int32", "Int32", 4, "Int32"], ["int64", "Int64", 8, "BigInt64"],
  ["uint32", "UInt32", 4, "Uint32"], ["uint64", "UInt64", 8, "BigUint64"], ["float", "Float", 4, "Float32"], ["double", "Double", 8, "Float64"],
  ["consumer_offsets", "Consumer offsets"],
];

/** @param {Part} part not null */
export const bytesOf = (part) => (part.base64 === undefined ? new TextEncoder().encode(part.text) : Uint8Array.from(atob(part.base64), (c) => c.charCodeAt(0)));

/**
 * The key that a decoder shows as this text. Throws an Error if there is no such key.
 * @param {string} text
 * @param {string} decoder
 * @returns {?string} in base64; null: the key is the text itself
 */
export function encodeKey(text, decoder) {
  const [, label, size, type] = DECODERS.find(([name]) => name === decoder);
  const wrong = new Error(`The key ${text} is not valid as ${label}. Change it, or choose another decoder for keys.`);
  if (decoder === "hex") {
    if (!/^([\da-f]{2} ?)+$/i.test(text)) throw wrong;
    return btoa(text.replace(/(\w\w) ?/g, (_, digits) => String.fromCharCode(parseInt(digits, 16))));
  }
  if (!size) return null;

  const isFloat = type.startsWith("Float"), view = new DataView(new ArrayBuffer(size));
  if (isFloat ? Number.isNaN(Number(text)) : !/^-?\d+$/.test(text)) throw wrong;
  const number = type.startsWith("Big") ? BigInt(text) : Number(text);
  view[`set${type}`](0, number);
  if (!isFloat && view[`get${type}`](0) !== number) throw wrong;
  return btoa(String.fromCharCode(...new Uint8Array(view.buffer)));
}

/**
 * @param {Part} part
 * @returns {?string} its JSON; null if it is none
 */
export function jsonOf(part) {
  if (part?.decoded) return part.decoded;
  try {
    JSON.parse(part.text);
    return part.text.trim();
  } catch {
    return null;
  }
}

/**
 * A string without its quotes, and anything else as it is.
 * @param {string} json
 */
export const unquoted = (json) => (json[0] === '"' ? JSON.parse(json) : json);

/**
 * @param {string} json
 * @returns {[string | number, string][]} the members or items of valid JSON, each with its name or index
 */
export function childrenOf(json) {
  if (json[0] === "[") return Array.from(values(json), ([, item], index) => [index, item.trimEnd()]);
  return json[0] === "{" ? members(json) : [];
}

/**
 * @param {string} path
 * @param {string | number} step a member's name, or an index
 */
export function childPath(path, step) {
  if (typeof step === "number") return `${path}[${step}]`;
  return /^\w+$/.test(step) ? `${path}.${step}` : `${path}."${step.replaceAll('"', '""')}"`;
}

/**
 * @param {string} text
 * @returns {string[]} the fields that it names
 */
export const parseFields = (text) => text.match(FIELD) ?? [];

/**
 * @param {KafkaRecord} record
 * @param {string[]} paths
 * @returns {(?string)[]} the JSON of each field; null if the record lacks it
 */
export function fieldValues(record, paths) {
  if (!paths.length) return [];

  const headers = Object.fromEntries(record.headers.map(({ name, value }) => [name, value && (value.text ?? value.base64)]));
  const roots = { key: jsonOf(record.key), value: jsonOf(record.value), header: JSON.stringify(headers) };
  const parsed = new Map(); // fields share their parents

  return paths.map((path) => {
    let json = roots[/^\w+/.exec(path)[0]];
    for (const [, name, quoted, index] of path.matchAll(STEP)) {
      if (json === null) break;
      if (!parsed.has(json)) parsed.set(json, new Map(childrenOf(json)));
      json = parsed.get(json).get(name ?? quoted?.replaceAll('""', '"') ?? Number(index)) ?? null;
    }
    return json;
  });
}

/**
 * @param {KafkaRecord[]} records
 * @returns {string[]} the fields that the first of them have. An array counts as one field.
 */
export function fieldsOf(records) {
  const found = new Set(), sample = records.slice(0, SAMPLE);
  const visit = (path, json, depth) => {
    if (json?.[0] === "{" && depth < DEPTH_MAX) for (const [name, child] of members(json)) visit(childPath(path, name), child, depth + 1);
    else if (depth) found.add(path);
  };

  for (const part of ["key", "value"]) for (const record of sample) if (found.size < FIELDS_MAX) visit(part, jsonOf(record[part]), 0);
  for (const record of sample) for (const { name } of record.headers) found.add(childPath("header", name));
  return [...found].slice(0, FIELDS_MAX);
}
