// Numbers as spreadsheets show them: 1234.5, 1,234.50, 1.234,50, 1 234,50, 1'234.50, 1,5E+03. cli/records/sheet_number.h has the same rules.
const LONGEST = 400; // a longer cell is text

const patternOf = (mark, group) => new RegExp(String.raw`^([-+\u2212]?)(?:([1-9]\d{0,2}([${group} '\u00a0\u202f\u2019])\d{3}(?:\3\d{3})*)|(\d*))(?:[${mark}](\d+))?(?:[eE]([-+]?)(\d{1,3}))?$`);
const PATTERNS = { ".": patternOf(".", ","), ",": patternOf(",", ".") };

/**
 * @param {string} text a cell without the blanks around it
 * @param {string} mark the decimal separator
 * @returns {?{json: string, hasFraction: boolean, hasGroups: boolean, mayBeCode: boolean}} null: with that mark, the text is no number
 */
export function parseNumber(text, mark) {
  const [, sign, groups, , plain, fraction, exponentSign, exponent] = (text.length <= LONGEST && PATTERNS[mark].exec(text)) || [];
  if (!groups && !plain && !fraction) return null;

  const whole = (groups ?? plain).replace(/\D/g, "").replace(/^0+/, "") || "0";
  const json = [sign && sign !== "+" && "-", whole, fraction && `.${fraction}`, exponent && `e${exponentSign.replace("+", "")}${exponent}`].filter(Boolean).join("");

  // A number would lose something of 007, +4930123 and 12E3.
  const mayBeCode = /^0\d/.test(plain ?? "") || (sign === "+" && !fraction);
  return { json, hasFraction: Boolean(fraction), hasGroups: Boolean(groups), mayBeCode: mayBeCode || (exponentSign === "" && !fraction) };
}

/**
 * "grouped" is 1.234.567, which may also be an address. The value of an "ambiguous" cell, such as 1,234, depends on the decimal mark.
 * @param {string} text a cell without the blanks around it
 * @returns {"empty" | "text" | "boolean" | "code" | "integer" | "grouped" | "point" | "comma" | "ambiguous"}
 */
export function formOf(text) {
  if (!text) return "empty";
  if (/^(true|false)$/i.test(text)) return "boolean";

  const byPoint = parseNumber(text, "."), byComma = parseNumber(text, ","), number = byPoint ?? byComma;
  if (!number) return "text";
  if (byPoint && byComma && byPoint.hasFraction !== byComma.hasFraction) return "ambiguous";
  if (number.mayBeCode) return "code";
  if (number.hasFraction) return byPoint ? "point" : "comma";
  return number.hasGroups ? "grouped" : "integer";
}

/** @type {(form: string) => boolean} */
export const isNumeric = (form) => !["empty", "text", "boolean"].includes(form);
