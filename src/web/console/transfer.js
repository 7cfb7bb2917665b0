// Records in files: what the console exports, it imports again byte for byte. A record is as /api/topics/T/messages gives it: its key, its value
// and the values of its headers are null, {text} or {base64}, with `size` if they are only the beginning.
//
// JSON is a list of such records. CSV (RFC 4180) has a row for each:
//   - null is an empty cell without quotes, as in PostgreSQL;
//   - `headers` is JSON, and `encoding` names what is not plain text: "key=base64 value=cut";
//   - a cell that a spreadsheet would take for a formula gets an apostrophe in front, and so does one that looks as if it had got one.
import { h, utc } from "./ui.js";

const COLUMNS = ["time", "partition", "offset", "key", "value", "headers", "encoding"];

const cell = (v) => (v === null ? "" : `"${String(v).replace(/^'*[=+\-@\t\r]/, "'$&").replaceAll('"', '""')}"`);

function csvRow(r) {
  const whole = (b) => b && (b.text ?? b.base64);
  const encoding = ["key", "value"].flatMap((part) => [r[part]?.base64 !== undefined && `${part}=base64`, r[part]?.size && `${part}=cut`]).filter(Boolean);
  return [utc(r.timestamp), r.partition, r.offset, whole(r.key), whole(r.value), r.headers.length ? JSON.stringify(r.headers) : null, encoding.join(" ") || null];
}

/** Gives the reader a file; kind: "csv" or "json". */
export function exportAs(topic, records, kind) {
  const text = kind === "json" ? `[\n${records.map((r) => JSON.stringify(r)).join(",\n")}\n]\n` : [COLUMNS, ...records.map(csvRow)].map((r) => r.map(cell).join(",")).join("\r\n");
  const a = h("a", { download: `${topic}.${kind}`, href: URL.createObjectURL(new Blob([text], { type: kind === "json" ? "application/json" : "text/csv" })) });
  a.click();
  setTimeout(() => URL.revokeObjectURL(a.href), 1000);
}

// ---- import ----

/** The rows of a CSV text, each a list of texts and nulls. */
function* csvRows(text) {
  const plain = /[^,\r\n]*/y;
  let row = [];
  for (let at = 0; at < text.length || row.length; ) {
    let value;
    if (text[at] === '"') {
      let end = at;
      do {
        end = text.indexOf('"', end + 1) + 1;
        if (!end) throw new Error("a quote is not closed");
      } while (text[end] === '"');
      value = text.slice(at + 1, end - 1).replaceAll('""', '"');
      at = end;
    } else {
      plain.lastIndex = at;
      value = plain.exec(text)[0] || null;
      at = plain.lastIndex;
    }
    row.push(value?.replace(/^'('*[=+\-@\t\r])/, "$1") ?? null);
    if (text[at] === ",") {
      at++;
      continue;
    }
    if (at < text.length && !"\r\n".includes(text[at])) throw new Error("text follows a closing quote");
    at += text.startsWith("\r\n", at) ? 2 : 1;
    if (row.length > 1 || row[0] !== null) yield row;
    row = [];
  }
}

function fromCsv(text) {
  const [names = [], ...rows] = csvRows(text);
  if (!names.includes("value")) throw new Error("its first row names no column `value`");
  return rows.map((row, i) => {
    if (row.length !== names.length) throw new Error(`record ${i + 1} has ${row.length} cells, and the first row ${names.length}`);
    const of = (name) => row[names.indexOf(name)] ?? null;
    const is = (mark) => of("encoding")?.split(" ").includes(mark);
    const part = (name) => (of(name) === null ? null : { [is(`${name}=base64`) ? "base64" : "text"]: of(name), size: is(`${name}=cut`) });
    return { timestamp: Date.parse(of("time")), partition: Number(of("partition") ?? NaN), key: part("key"), value: part("value"), headers: JSON.parse(of("headers") ?? "[]") };
  });
}

/** A list, or one object a line as the search of records writes them, with its progress between. */
const fromJson = (text) => (/^\s*\[/.test(text) ? JSON.parse(text) : text.split("\n").filter((l) => l.trim()).map((l) => JSON.parse(l)).filter((l) => !l?.progress && !l?.end));

function checked(r, i) {
  const wrong = (why) => new Error(`record ${i + 1} ${why}`);
  const part = (b) => {
    if (b === null || b === undefined) return null;
    if (typeof b === "string") return { text: b };
    if (typeof (b.text ?? b.base64) !== "string") throw wrong('has a key, value or header that is neither a text nor {"text":…} or {"base64":…}');
    if (b.size) throw wrong("was exported only in part, because it is too large");
    return b;
  };
  if (r?.value === undefined) throw wrong("has no value; that of a tombstone is null");
  const headers = r.headers ?? [];
  if (!Array.isArray(headers) || headers.some((x) => typeof x?.name !== "string")) throw wrong("has headers that are no list of names and values");
  return { timestamp: r.timestamp, partition: r.partition, key: part(r.key), value: part(r.value), headers: headers.map((x) => ({ name: x.name, value: part(x.value) })) };
}

/** All records of a file's text. Throws an Error that says what is wrong with it, so that nothing of a wrong file is written. */
export const imported = (text) => (/^\s*[[{]/.test(text) ? fromJson(text) : fromCsv(text)).map(checked);
