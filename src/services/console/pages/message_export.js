// The dialog that exports more than a page. It repeats the search from its beginning, and adds the records to the file as they arrive.
import { ExportFile } from "./transfer.js";
import { choice, count, dialog, h, lines, note, number, url } from "./ui.js";

const REQUEST_LIMIT = 1000000; // records; the API gives no more in one answer

/**
 * Throws an Error if the search does not reach its end.
 * @param {string} topic
 * @param {Object<string, string>} query with `from`, the records come oldest first
 * @param {AbortSignal} signal
 * @param {(line: Object, length: number) => void} each gets all lines of the answers
 */
async function readAll(topic, query, signal, each) {
  for (let position = {}; ; ) {
    const parameters = new URLSearchParams({ ...query, ...position, paged: "true", limit: String(REQUEST_LIMIT) });
    let last = {};
    await lines(`/api/topics/${url(topic)}/messages?${parameters}`, signal, (line, length) => each((last = line), length));

    if (last.end === "all") return;
    if (last.end !== "limit") throw new Error(last.end ?? "the search broke off before its end");
    const { start, end, now } = last.page;
    position = query.from ? { after: end, now } : { before: start, now };
  }
}

/**
 * @param {Object} end the last line of an answer
 * @returns {string[]}
 */
function omissions({ damaged, missing, unconfirmed, held_back: heldBack }) {
  return [damaged && "Damaged records are left out.", missing && `These partitions could not be read: ${missing.join(", ")}.`,
    unconfirmed && `Warning: ${unconfirmed}.`, heldBack].filter(Boolean);
}

/**
 * @param {ExportFile} file
 * @returns {string[]}
 */
const cutWarnings = ({ cut }) => (cut ? [`${count(cut, "record is", "records are")} cut at 1 MiB. ottla consume writes records of any size.`] : []);

/** @param {ExportFile} file */
function warnOfLongNumbers({ hasLongNumbers }) {
  if (hasLongNumbers) note("The file has numbers of more than 15 digits, which spreadsheets round. Load such columns as text.", "warning");
}

/**
 * @typedef {Object} Export
 * @property {string} topic
 * @property {import("./transfer.js").Format} format
 * @property {string[]} columns
 * @property {import("./message_fields.js").KafkaRecord[]} records those of the page
 */

/** @param {Export} what */
export function exportPage({ topic, format, columns, records }) {
  const file = new ExportFile(topic, format, columns);
  for (const record of records) file.add(record);
  file.save();
  warnOfLongNumbers(file);
  for (const warning of cutWarnings(file)) note(warning, "warning");
}

/**
 * Lets the user choose between all records of the search and those of the page.
 * @param {Export} what
 * @param {string} label says what the search finds
 * @param {Object<string, string>} query of the search
 */
export function exportSearch(what, label, query) {
  const closed = new AbortController(), output = h("div", { class: "outcome", role: "status" });
  const scope = choice("Records", "scope", [["all", label], ["page", `Only the ${number(what.records.length)} on this page`]]);

  const exportAll = async () => {
    const file = new ExportFile(what.topic, what.format, what.columns), leftOut = [], progress = h("p", { class: "busy" }, "Reading…");
    output.replaceChildren(progress);
    try {
      await readAll(what.topic, query, closed.signal, (line, length) => {
        if (line.progress) progress.textContent = `${count(file.count, "record")} so far; at most ${number(line.progress.left)} left to read`;
        else if (line.end) leftOut.push(...omissions(line));
        else file.add(line, length);
      });
    } catch (error) {
      if (closed.signal.aborted) return true;
      const why = error instanceof TypeError ? "the connection to the server was lost" : error.message;
      throw Object.assign(new Error(`No file was saved: ${why}`, { cause: error }), { status: error.status });
    } finally {
      progress.remove();
    }

    file.save();
    warnOfLongNumbers(file);
    const warnings = [...new Set(leftOut), ...cutWarnings(file)], result = `Exported ${count(file.count, "record")}`;
    if (warnings.length) dialog("The export is incomplete", "Close", [h("p", {}, `${result}.`), warnings.map((text) => h("p", { class: "note warning" }, text))], () => true);
    else note(result);
    return true;
  };

  const box = dialog("Export records", "Export", [scope, output], (form) => (form.get("scope") === "all" ? exportAll() : exportPage(what)));
  box.addEventListener("close", () => closed.abort());
}
