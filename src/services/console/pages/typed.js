// JSON as it was typed, as jvalue_print_source (base/json/value.h) has it for the commands. JSON.parse rounds 12345678901234567890, and moves the member "1" to the
// front; what a user sends as a record has to arrive as it is.

function skip(text, at, characters) {
  while (at < text.length && characters.includes(text[at])) at++;
  return at;
}

const BLANKS = " \t\r\n\ufeff";

function stringEnd(text, at) {
  for (at++; at < text.length && text[at] !== '"'; at++) if (text[at] === "\\") at++;
  return at + 1;
}

/** Where the value that begins at `at` ends; the text need not be valid. */
function valueEnd(text, at) {
  if (text[at] === '"') return stringEnd(text, at);
  if (!"{[".includes(text[at])) {
    do at++; while (at < text.length && !",]}\r\n".includes(text[at]));
    return at;
  }
  for (let depth = 0; at < text.length; ) {
    const c = text[at];
    at = c === '"' ? stringEnd(text, at) : at + 1;
    if (c === "{" || c === "[") depth++;
    if ((c === "}" || c === "]") && !--depth) break;
  }
  return at;
}

/** The members of a valid object in their order, each as [name, the text of its value]. */
export function members(text) {
  const all = [];
  for (let at = skip(text, text.indexOf("{") + 1, BLANKS); text[at] === '"'; ) {
    const nameEnd = stringEnd(text, at), start = skip(text, nameEnd, `${BLANKS}:`), end = valueEnd(text, start);
    all.push([JSON.parse(text.slice(at, nameEnd)), text.slice(start, end).trimEnd()]);
    at = skip(text, end, `${BLANKS},`);
  }
  return all;
}

/** A valid value without the blanks between its parts. */
export function compact(text) {
  let out = "";
  for (let at = 0, end; at < text.length; at = end) {
    end = text[at] === '"' ? stringEnd(text, at) : at + 1;
    if (!BLANKS.includes(text[at])) out += text.slice(at, end);
  }
  return out;
}

/** The values of a file, and the items of those that are arrays, each as [its line, its text]. They are not checked. */
export function* values(text) {
  let line = 1, counted = 0, isInArray = false;
  for (let at = 0; (at = skip(text, at, isInArray ? `${BLANKS},` : BLANKS)) < text.length; ) {
    if (text[at] === (isInArray ? "]" : "[")) {
      isInArray = !isInArray;
      at++;
      continue;
    }
    for (; counted < at; counted++) if (text[counted] === "\n") line++;
    yield [line, text.slice(at, (at = valueEnd(text, at)))];
  }
  if (isInArray) throw new Error("it ends within an array");
}
