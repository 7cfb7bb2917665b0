// A sheet is a CSV file with the user's own columns, and each of its rows becomes a JSON object. The rules are those of `ottla produce -f csv`
// (cli/records/produce_sheet.h): no digit is lost, and a number that could have two values is never guessed.
import { dataRows, firstRows, SEPARATORS } from "./csv.js";
import { formOf, isNumeric, parseNumber } from "./sheet_number.js";

/**
 * @typedef {Object} Schema the latest of a subject
 * @property {{subject: string, version: number}} name
 * @property {{kind: string, fields?: Object[]}} shape see shapes.js
 * @property {boolean} isOpen it keeps members that it does not list
 */

/**
 * @typedef {Object} Choices of the user; what is missing is detected
 * @property {number} [headerLine]
 * @property {string} [mark] the decimal separator
 * @property {string} [keyColumn]
 * @property {string[]} [textColumns]
 */

const SAMPLED = 50; // rows from which the separator and the header are found
const CHOOSE_MARK = "choose the decimal mark";

const quoted = JSON.stringify;
const trimmed = (cell) => (cell ?? "").replace(/^[ \t]+|[ \t]+$/g, "");
const shown = (text) => `"${text.slice(0, 60)}"`;

// ---- the header ----

/** Numbers and dates are no names of columns. */
const isData = (text) => /^\d[\d\-/.:]{5}/.test(text) || isNumeric(formOf(text));

/** The first rows that are not empty, as this separator splits them, and their most usual number of cells. */
function sampleOf(text, separator, firstLine) {
  const rows = [];
  let followsGap = false;
  for (const row of firstRows(text, separator, firstLine)) {
    const cells = row.cells.map(trimmed), reach = cells.findLastIndex(Boolean) + 1;
    if (reach) {
      rows.push({ ...row, cells, reach, followsGap, filled: cells.filter(Boolean).length, hasData: cells.some(isData),
        hasHoles: cells.slice(1, reach).includes(""), isProse: row.line.includes(`${separator} `) }); // pandas leaves the first name empty
    }
    followsGap = !reach;
    if (rows.length === SAMPLED) break;
  }

  let width = 0, votes = 0;
  for (const { cells } of rows) {
    const alike = rows.filter((other) => other.cells.length === cells.length).length;
    if (cells.length > 1 && alike >= votes) [width, votes] = [cells.length, alike];
  }

  // A sheet of one column may have the character in a few of its cells.
  const first = rows.findIndex((row) => row.cells.length === width), split = rows.slice(first).filter((row) => row.cells.length > 1).length;
  if (first && (split < 2 || 2 * split <= rows.length - first)) width = votes = 0;
  return { separator, rows, width, votes };
}

function isTitle({ rows, width: usual }, index) {
  const row = rows[index], last = rows.length - 1;
  const width = Math.max(1, ...rows.filter((other) => other.cells.length === usual).map((other) => other.reach));
  if (index === last) return false;
  if (row.reach < width && (2 * row.filled <= width || row.hasData)) return true;

  // A title with commas can look like a header. Then a better header must follow it.
  let at = index + 1;
  while (at < last && 2 * rows[at].filled <= width) at++;
  const [next, below] = rows.slice(at);
  if (at === last || next.hasData || next.reach < width) return false;

  const signs = [next.followsGap && !below.followsGap, below.hasData, row.reach !== width || (row.hasHoles && row.filled < next.filled)];
  return signs.filter(Boolean).length >= 2;
}

/** The separator is the one that gives the most rows the same number of cells, and the header is the first row that is no title. */
function findHeader(text, headerLine) {
  // At a tie the comma loses, because it is the likeliest within a cell.
  const best = SEPARATORS.map((separator) => sampleOf(text, separator, headerLine ?? 1))
    .reduce((a, b) => (b.votes > a.votes || (b.votes && b.votes === a.votes && b.width >= a.width) ? b : a));
  const { rows, separator } = best;
  if (headerLine && rows[0]?.number !== headerLine) throw new Error(`line ${headerLine}, which should be the header, is empty or missing`);
  if (!rows.length) throw new Error("it has no rows");
  if (headerLine) return { ...rows[0], separator };

  const index = rows.findIndex((_, i) => !isTitle(best, i)), header = rows[index];
  const rival = rows.slice(0, index).find((title) => title.reach === header.reach && !title.hasHoles && !title.hasData && title.isProse === header.isProse);
  if (rival) throw new Error(`the header may be in line ${rival.number} or in line ${header.number}; enter the header's line`);
  if (header.hasData) throw new Error(`it has no header with a column's name in each cell: line ${header.number} has numbers or dates. Add a row of names, or enter the header's line`);
  return { ...header, separator };
}

// ---- columns ----

/** The exact name counts before one in other letter case. */
const findNamed = (all, name) => all.find((x) => x.name === name) ?? all.find((x) => x.name.toLowerCase() === name.toLowerCase());

/** The shapes that a schema's field may have. */
const branchesOf = (field) => (field.of().kind === "union" ? field.of().branches.map((branch) => branch.of()) : [field.of()]);

/** A column has the type of its field. Times are text, since a number in a sheet may count days, seconds or milliseconds. */
function typeOfField(field) {
  const [only, another] = branchesOf(field).filter((shape) => shape.kind !== "null");
  if (!another && only?.kind === "enum" && only.values.every((value) => typeof value === "number")) return "number";
  return another ? undefined : { number: "number", boolean: "boolean", string: "text", enum: "text", time: "text" }[only?.kind];
}

/**
 * @param {Choices} choices
 * @param {Schema} [schema]
 */
function nameColumns(header, choices, schema) {
  const columns = [];
  for (const [i, name] of header.cells.entries()) {
    const field = findNamed(schema?.shape.fields ?? [], name), type = field && typeOfField(field);
    const column = { name: field?.name ?? (name || `column${i + 1}`), isNamed: Boolean(name), field, type, isDeclared: Boolean(type), seen: {} };
    if (columns.some((other) => other.name === column.name)) throw new Error(`line ${header.number} has the column ${shown(column.name)} twice`);
    columns.push(column);
  }

  const chosen = (name) => {
    if (!findNamed(columns, name)) throw new Error(`there is no column ${shown(name)} in line ${header.number}`);
    return findNamed(columns, name);
  };
  for (const name of choices.textColumns ?? []) Object.assign(chosen(name), { type: "text", isDeclared: true });
  if (choices.keyColumn) chosen(choices.keyColumn).isKey = true;
  return columns;
}

/** A type belongs to a whole column, so that 12 stays text beside 007. undefined: the column is empty. */
function guessType(seen) {
  const cells = (...forms) => forms.reduce((sum, form) => sum + (seen[form]?.count ?? 0), 0), numbers = cells("integer", "point", "comma", "ambiguous");
  if (seen.code) return "text";
  if (numbers && numbers >= cells("text", "boolean")) return "number";
  if (numbers || cells("text", "grouped")) return "text";
  return seen.boolean && "boolean";
}

/** The decimal mark belongs to the whole sheet, so that 19,99 in one column shows what 1.234 means in another. undefined: no cell shows it. */
function findMark(columns, separator) {
  const numeric = columns.filter((column) => column.type === "number");
  const [point, comma] = ["point", "comma"].map((form) => numeric.find((column) => column.seen[form]));
  if (point && comma) {
    throw new Error(`line ${point.seen.point.line} has a decimal point in the column ${shown(point.name)}, `
      + `and line ${comma.seen.comma.line} a decimal comma in ${shown(comma.name)}; ${CHOOSE_MARK}, or keep a column as text`);
  }
  if (!point && !comma) return undefined;

  // A mark that is unusual for the separator may be none: "1,2" can be a list, and 31.12 a day.
  const doubtful = separator === (comma ? "," : ";") && numeric.find(({ seen }) => seen.ambiguous && !seen[comma ? "comma" : "point"]);
  if (doubtful) throw new Error(`line ${doubtful.seen.ambiguous.line}: the column ${shown(doubtful.name)} may have a whole number or a fraction; ${CHOOSE_MARK}`);
  return point ? "." : ",";
}

// ---- cells ----

/** For a sheet in which no cell shows the mark. undefined: it cannot be known. */
function markOfCell(text, form, separator) {
  if (form === "comma" || (form === "grouped" && text.includes("."))) return ",";

  // 1.234 is what any program writes, but semicolons come from countries where it is a whole number.
  return form !== "ambiguous" || (text.includes(".") && separator !== ";") ? "." : undefined;
}

function isJson(text) {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** A cell as JSON text. One that does not fit its column's type becomes a string. */
function cellJson(sheet, column, cell, line) {
  const text = trimmed(cell), form = column.type === "text" ? "text" : formOf(text), isTyped = column.type === "number" || column.type === "boolean";
  if (cell === null || (!cell && sheet.quotesAll) || (form === "empty" && isTyped)) return "null";
  if (column.field && !column.isDeclared && /^[[{]/.test(text) && isJson(text)) return text.replace(/[\r\n]/g, " ");
  if (column.type === "boolean" && (form === "boolean" || (column.isDeclared && /^[01]$/.test(text)))) return String(/^[t1]/i.test(text));

  if (column.type === "number" && isNumeric(form) && (form !== "code" || column.isDeclared)) {
    const mark = sheet.mark ?? markOfCell(text, form, sheet.separator);
    if (!mark) throw new Error(`line ${line}: ${text} in the column ${shown(column.name)} may be a whole number or a fraction; ${CHOOSE_MARK}`);
    const number = parseNumber(text, mark);
    if (number) return number.json;
  }
  if (isTyped && column.field && column.isDeclared && !/^(NaN|-?Infinity)$/.test(text)) {
    throw new Error(`line ${line}: ${shown(cell)} in the column ${shown(column.name)} is not a ${column.type}, as the schema demands`);
  }
  if (isTyped && !column.isDeclared) column.misfit ??= `In line ${line}, ${shown(cell)} in the column ${shown(column.name)} is not a ${column.type}; such cells are sent as text.`;
  return quoted(cell);
}

/** Where the schema takes no null, an empty cell gets the field's default. null: the member is left out. */
function memberJson({ name, field, isNamed }, json) {
  const takesNull = () => (field ? branchesOf(field).some((shape) => shape.kind === "null") : isNamed);
  if (json !== "null" || takesNull()) return `${quoted(name)}:${json}`;
  return field?.of().kind === "string" && !field.optional && field.usual === undefined ? `${quoted(name)}:""` : null;
}

/** @param {Schema} [schema] often a record with the one field */
function keyOf(json, schema) {
  if (json === undefined || json === "null") return null;
  if (!schema) return { text: json.startsWith('"') ? JSON.parse(json) : json };

  const field = schema.shape.fields?.length === 1 && !json.startsWith("{") && schema.shape.fields[0];
  const takesString = field ? typeOfField(field) === "text" : schema.shape.kind === "string";
  const typed = takesString && /^[-\d]/.test(json) ? quoted(json) : json;
  return { ...schema.name, json: field ? `{${quoted(field.name)}:${typed}}` : typed };
}

// ---- the whole sheet ----

/** Reads the rows, and chooses the columns' types and the decimal mark. */
function survey(text, choices, schema, notes) {
  const header = findHeader(text, choices.headerLine), { separator } = header, columns = nameColumns(header, choices, schema);
  const hasSpaces = header.line.replace(/"[^"]*"/g, "_").includes(`${separator} `); // a quoted name may be "Price, net"
  const rows = [...dataRows(text, { ...header, hasSpaces, least: header.reach, most: columns.length }, notes)].filter(([, cells]) => cells.some(trimmed));

  for (const [line, cells] of rows) cells.forEach((cell, i) => (columns[i].seen[formOf(trimmed(cell))] ??= { line, count: 0 }).count++);
  for (const column of columns) if (!column.isDeclared) column.type = guessType(column.seen);

  const mark = choices.mark ?? findMark(columns, separator);
  if (header.number > 1) notes.push(`The header is line ${header.number}; what is above it is left out.`);
  if (mark === "," && !choices.mark) notes.push("Numbers are read with a decimal comma.");
  return { columns, rows, separator, mark, quotesAll: /^".*"$/.test(header.line) };
}

/**
 * The records of a sheet (transfer.js), and the names of its columns. Throws an Error if the sheet is unclear, or a column would be lost.
 * @param {string} text
 * @param {Choices} choices
 * @param {{key?: Schema, value?: Schema}} schemas
 * @param {string[]} notes gets sentences about how it was read
 */
export function readSheet(text, choices, schemas, notes) {
  const schema = schemas.value, sheet = survey(text, choices, schema, notes), { columns } = sheet;
  const used = columns.filter((column) => column.isNamed || column.type);
  const isStray = (column) => Boolean(schema?.shape.fields) && !column.field;
  const lost = used.find((column) => isStray(column) && !column.isKey && !schema.isOpen);
  if (lost) throw Object.assign(new Error(`the schema of ${schema.name.subject} has no field for the column ${shown(lost.name)}`), { columns: used.map((column) => column.name) });

  const keyIndex = columns.findIndex((column) => column.isKey);
  const records = sheet.rows.map(([line, cells]) => {
    const values = cells.map((cell, i) => cellJson(sheet, columns[i], cell, line));
    const json = `{${values.map((value, i) => !(i === keyIndex && isStray(columns[i])) && memberJson(columns[i], value)).filter(Boolean)}}`;
    return { line, timestamp: null, partition: null, headers: [], key: keyOf(values[keyIndex], schemas.key), value: schema ? { ...schema.name, json } : { text: json } };
  });

  const types = used.map(({ name, type }) => (type ? `${name} (${type})` : name)).join(", ");
  notes.unshift(schema ? `Each row is encoded with version ${schema.name.version} of ${schema.name.subject}.` : `Each row becomes a JSON object: ${types}.`);
  notes.push(...columns.flatMap((column) => column.misfit ?? []));
  return { records, columns: used.map((column) => column.name) };
}
