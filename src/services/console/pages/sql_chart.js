// A result of SQL as charts, one for each column of numbers: lines if the result has a column of times, otherwise bars.
import { deck, units } from "./charts.js";
import { h, meter, number } from "./ui.js";

const POINTS = 10000, BARS = 50, CHARTS = 6; // at most
const LINES = 6; // app.css has a colour for each

export const isNumeric = (column) => /^(int[248]|float[48]|numeric)$/.test(column.type);

const digits = new Intl.NumberFormat(undefined, { notation: "compact", maximumSignificantDigits: 4 });
const remark = (text) => h("p", { class: "note" }, text);
const valueOf = (text) => (text !== null && Number.isFinite(Number(text)) ? Number(text) : null);

/** PostgreSQL's text of a date or time, as ms. Without a zone it is the reader's. NaN: it is null, infinite, or beyond the usual years. */
const timeOf = (text) => Date.parse(/^\d{4}-\d\d-\d\d$/.test(text) ? `${text}T00:00` : String(text).replace(" ", "T").replace(/:[\d.]+[+-]\d\d$/, "$&:00"));

function bars(rows, label, figures) {
  const shown = rows.slice(0, BARS);
  return [rows.length > BARS && remark(`The first ${BARS} rows are drawn.`), figures.map(({ name, at }) => {
    const top = Math.max(...shown.map((row) => Math.abs(valueOf(row[at])))) || 1;
    return h("figure", { class: "card chart" }, h("figcaption", {}, h("b", {}, name)), h("div", { class: "bars" }, shown.map((row, i) => [
      h("span", {}, label ? row[label.at]?.slice(0, 200) ?? "null" : i + 1),
      meter(Math.abs(valueOf(row[at])) / top, "of the largest", valueOf(row[at]) < 0), h("span", {}, row[at] ?? "null")])));
  })];
}

/** If several rows have the same time, the label says which line each belongs to. */
function lines(all, time, label, figures) {
  const rows = all.map((row) => ({ row, ms: timeOf(row[time.at]) })).filter(({ ms }) => !Number.isNaN(ms));
  const times = [...new Set(rows.map(({ ms }) => ms))].sort((a, b) => a - b), places = new Map(times.map((ms, i) => [ms, i]));
  const lineOf = (row) => (label && times.length < rows.length ? row[label.at] ?? "null" : "");
  const names = [...new Set(rows.map(({ row }) => lineOf(row)))];

  if (!rows.length || rows.length > POINTS) return remark(`A chart over time needs 1 to ${number(POINTS)} rows that have a time.`);
  if (names.length > LINES || new Set(rows.map(({ row, ms }) => `${ms} ${lineOf(row)}`)).size < rows.length) {
    return remark(`Several rows have the same time. Group by the time alone, or also by a column of at most ${LINES} texts, to get a line for each.`);
  }

  const charts = deck();
  charts.during(times[0], Math.min(...times.slice(1).map((ms, i) => ms - times[i]), 86400000), times.length, times);
  return [rows.length < all.length && remark("Rows without a time are left out."), figures.map(({ name, at }) => {
    const drawn = new Map(names.map((line) => [line, { name: line.slice(0, 60) || name, values: times.map(() => null) }]));
    for (const { row, ms } of rows) drawn.get(lineOf(row)).values[places.get(ms)] = valueOf(row[at]);

    const least = rows.some(({ row }) => valueOf(row[at])) ? 0 : 1;
    const chart = charts.add(name, { ...units.count, text: (v) => digits.format(v), least }, "No values");
    chart.show([...drawn.values()]);
    return chart.box;
  })];
}

export function chart(described, rows) {
  const columns = described.map((column, at) => ({ ...column, at })), numeric = columns.filter(isNumeric);
  const time = columns.find((c) => /^(date|timestamp)/.test(c.type));
  let label = columns.find((c) => c !== time && !isNumeric(c));
  if (!label && !time && numeric.length > 1) label = numeric[0]; // as in: select _partition, count(*)

  const figures = numeric.filter((c) => c !== label && !["_partition", "_offset"].includes(c.name));
  if (!figures.length || !rows.length) return remark("A chart needs rows with a number, and a time or a label for each.");
  return h("div", { class: "history result-charts" }, figures.length > CHARTS && remark(`The first ${CHARTS} columns of numbers are drawn.`),
    time ? lines(rows, time, label, figures.slice(0, CHARTS)) : bars(rows, label, figures.slice(0, CHARTS)));
}
