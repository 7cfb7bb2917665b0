// The text of a file however it was saved: with gzip, in UTF-16 or in windows-1252. cli/records/lines.c does the same for `ottla produce`.
import { bytes as size } from "./ui.js";

const FILE_MOST = 256 << 20; // bytes, also after gzip; a file is read as a whole

const OTHER_FORMATS = [
  ["PK\x03\x04", "a ZIP file, perhaps a workbook: unpack it, or save the sheet as CSV"],
  ["\xd0\xcf\x11\xe0", "an Excel workbook: save the sheet as CSV"],
  ["\x28\xb5\x2f\xfd", "compressed with zstd: unpack it"],
  ["\x04\x22\x4d\x18", "compressed with lz4: unpack it"],
  ["\xfd7zXZ", "compressed with xz: unpack it"],
  ["BZh91AY&SY", "compressed with bzip2: unpack it"],
  ["PAR1\x15", "a Parquet file: convert it to JSON or CSV"],
  ["Obj\x01", "an Avro container file: convert it to JSON"],
  ["\xff\xfe\0\0", "UTF-32: save it as UTF-8"],
  ["\0\0\xfe\xff", "UTF-32: save it as UTF-8"],
];

const begins = (bytes, magic) => [...magic].every((c, i) => bytes[i] === c.charCodeAt(0));
const tooLarge = () => new Error(`it has more than ${size(FILE_MOST)}; use ottla produce for it`);

async function gunzip(file) {
  const reader = file.stream().pipeThrough(new DecompressionStream("gzip")).getReader(), pieces = [];
  for (let total = 0; ; ) {
    const { done, value } = await reader.read().catch((e) => {
      throw new Error("its gzip data is damaged, ends too early, or has several parts; unpack it", { cause: e });
    });
    if (done) return new Blob(pieces);
    if ((total += value.length) > FILE_MOST) throw tooLarge();
    pieces.push(value);
  }
}

/** By the byte order mark, or UTF-16 by its zeros: CSV and JSON begin with ASCII. null: the bytes do not say. */
function declared(bytes) {
  if (begins(bytes, "\xef\xbb\xbf")) return "utf-8";
  if (begins(bytes, "\xff\xfe") || (bytes[1] === 0 && bytes[3] === 0)) return "utf-16le";
  return begins(bytes, "\xfe\xff") || (bytes[0] === 0 && bytes[2] === 0) ? "utf-16be" : null;
}

/** null: the bytes are not valid in that encoding. */
function strictly(encoding, bytes) {
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    return null;
  }
}

function hasLineOfUtf8(bytes) {
  for (let at = 0, end; at < bytes.length; at = end) {
    end = bytes.indexOf(10, at) + 1 || bytes.length;
    const line = bytes.subarray(at, end);
    if (line.some((b) => b > 127) && strictly("utf-8", line) !== null) return true;
  }
  return false;
}

/** Adds to `notes` what it had to guess. Throws an Error that says what the file is instead. */
export async function textOf(file, notes) {
  if (file.size > FILE_MOST) throw tooLarge();
  let bytes = new Uint8Array(await file.arrayBuffer());
  if (begins(bytes, "\x1f\x8b\x08")) bytes = new Uint8Array(await (await gunzip(file)).arrayBuffer());
  const other = OTHER_FORMATS.find(([magic]) => begins(bytes, magic));
  if (other) throw new Error(`it is ${other[1]}`);

  const encoding = declared(bytes), text = strictly(encoding ?? "utf-8", bytes);
  if (text !== null) return text;
  if (encoding) throw new Error(`it is not valid ${encoding.toUpperCase()}`);
  if (hasLineOfUtf8(bytes)) throw new Error("some of its lines are UTF-8, and others are not; save the whole file as UTF-8");
  notes.push("It is not UTF-8, so it is read as windows-1252.");
  return new TextDecoder("windows-1252").decode(bytes);
}
