// The difference between two texts, line by line (Myers, "An O(ND) Difference Algorithm").
import { count, h } from "./ui.js";

const EDITS = 2000; // beyond so many, all that lies between the first and the last difference counts as changed
const AROUND = 3; // lines that are shown on each side of a change
const DRAWN = 5000; // lines at a time

/** The shortest way from a to b, as a text with a character for each line: " ", "-" or "+". */
function edits(a, b) {
  const rounds = [];
  const fromAbove = (row, d, k) => k === -d || (k !== d && row[k + d - 2] < row[k + d]);
  for (let d = 0; d <= EDITS; d++) {
    const before = rounds.at(-1), row = new Int32Array(2 * d + 1);
    rounds.push(row);
    for (let k = -d; k <= d; k += 2) {
      let x = !d ? 0 : fromAbove(before, d, k) ? before[k + d] : before[k + d - 2] + 1;
      while (x < a.length && a[x] === b[x - k]) x++;
      row[k + d] = x;
      if (x < a.length || x - k < b.length) continue;
      let way = "";
      for (; d; d--) {
        const added = fromAbove(rounds[d - 1], d, k), from = rounds[d - 1][k + d - (added ? 0 : 2)];
        way = (added ? "+" : "-") + " ".repeat(x - from - Number(!added)) + way;
        x = from;
        k += added ? 1 : -1;
      }
      return " ".repeat(x) + way;
    }
  }
  let head = 0, tail = 0;
  while (head < a.length && a[head] === b[head]) head++;
  while (head + tail < Math.min(a.length, b.length) && a.at(-1 - tail) === b.at(-1 - tail)) tail++;
  return " ".repeat(head) + "-".repeat(a.length - head - tail) + "+".repeat(b.length - head - tail) + " ".repeat(tail);
}

const line = ([mark, text]) => h({ " ": "div", "-": "del", "+": "ins" }[mark], {}, h("span", {}, `${mark} `), text);

/** A button that stands for lines, and shows them when it is pressed. */
function folded(lines, what) {
  const open = () => {
    const shown = h("div", { tabindex: "-1" }, drawn(lines));
    button.replaceWith(shown);
    shown.focus({ preventScroll: true });
  };
  const button = h("button", { class: "plain", type: "button", onclick: open }, `Show ${count(lines.length, `${what} line`)}`);
  return button;
}

const drawn = (lines) => [lines.slice(0, DRAWN).map(line), lines.length > DRAWN && folded(lines.slice(DRAWN), "more")];

export function difference(before, after) {
  const [a, b] = [before, after].map((text) => text.split("\n"));
  const bare = (text) => text.replace(/,$/, ""); // a new last member gives the one before it a comma
  const way = edits(a.map(bare), b.map(bare));
  let i = 0, k = 0;
  const lines = Array.from(way, (mark) => [mark, mark === "-" ? a[i++] : ((i += Number(mark === " ")), b[k++])]);
  const runs = Array.from(way.matchAll(/ +|[-+]+/g), ({ 0: run, index }) => {
    const some = lines.slice(index, index + run.length);
    const first = index ? AROUND : 0, end = some.length - (index + run.length < way.length ? AROUND : 0);
    return run[0] !== " " || end - first < 3 ? drawn(some) : [drawn(some.slice(0, first)), folded(some.slice(first, end), "unchanged"), drawn(some.slice(end))];
  });
  const [added, removed] = ["+", "-"].map((mark) => way.split(mark).length - 1);
  return [h("p", { class: "quiet" }, added || removed ? `${count(added, "line")} added, ${count(removed, "line")} removed.` : "The texts are the same."),
    h("div", { class: "scroll diff mono", tabindex: "0", role: "region", "aria-label": "Difference" }, runs)];
}
