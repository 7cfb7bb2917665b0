// JSON in colours, whose objects and arrays fold. It is cut from the text, so numbers, the order of members and repeated names stay as they are.
// What is folded is not drawn until it is opened.
import { childPath, childrenOf } from "./message_fields.js";
import { count, h } from "./ui.js";

const OPEN_LINES = 60, OPEN_DEPTH = 8; // what is unfolded at first
const CHILDREN = 200; // drawn at a time
const TOKEN = /("(?:\\.|[^"\\])*"?(?:\s*:)?|-?\d[\d.eE+-]*|true|false|null)/;

/** @param {string} token a scalar, or a name with its colon */
function colourToken(token) {
  if (token[0] === '"') return h("span", { class: token.endsWith(":") ? "json-name" : "json-string" }, token);
  return h("span", { class: /^[-\d]/.test(token) ? "json-number" : "json-word" }, token);
}

/**
 * @param {string} json may be only the beginning
 * @returns {(string | HTMLElement)[]}
 */
export const colourLine = (json) => json.split(TOKEN).map((piece, i) => (i % 2 ? colourToken(piece) : piece));

/**
 * @param {string} json valid
 * @param {string} root its name as a field: "value"
 * @param {(path: string, json: string) => Node} tools what is offered beside a scalar inside it
 */
export function jsonTree(json, root, tools) {
  let linesLeft = OPEN_LINES;

  const drawNode = (label, text, path, depth, comma) => {
    if (!"[{".includes(text[0])) return h("div", { class: "leaf" }, label, colourToken(text), comma, depth > 0 && tools(path, text));
    const children = childrenOf(text);
    if (!children.length) return h("div", {}, label, text[0], text.at(-1), comma);

    const body = h("div", { class: "children" });
    const drawChildren = (from) => {
      const to = Math.min(from + CHILDREN, children.length);
      linesLeft -= to - from;
      for (let i = from; i < to; i++) {
        const [step, child] = children[i], name = typeof step === "string" && [colourToken(`${JSON.stringify(step)}:`), " "];
        body.append(drawNode(name, child, childPath(path, step), depth + 1, i < children.length - 1 && ","));
      }
      if (to === children.length) return;

      const showMore = ({ target }) => {
        target.remove();
        drawChildren(to);
        fold.focus({ preventScroll: true });
      };
      body.append(h("button", { class: "plain", onclick: showMore }, `Show more (${count(children.length - to, "is", "are")} left)`));
    };

    const setOpen = (isOpen) => {
      if (isOpen && !body.firstChild) drawChildren(0);
      fold.ariaExpanded = String(isOpen);
      body.hidden = !isOpen;
      size.hidden = isOpen;
    };
    const fold = h("button", { class: "fold", "aria-label": path, onclick: () => setOpen(body.hidden) });
    const size = h("span", { class: "size", onclick: () => setOpen(true) }, count(children.length, text[0] === "[" ? "item" : "field"));
    setOpen(!depth || (depth < OPEN_DEPTH && children.length <= linesLeft));
    return h("div", {}, fold, label, text[0], size, body, text.at(-1), comma);
  };

  return h("div", { class: "json mono", tabindex: "0" }, drawNode(null, json, root, 0, null));
}
