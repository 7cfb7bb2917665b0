// A form made from a shape (shapes.js). Each part is {element, text()}: text() gives its value as JSON text, so that numbers keep all their
// digits, or undefined if the reader has left it out. What the reader has typed wrongly is left to the browser's own validation.
import { h, indent, tick } from "./ui.js";

const OPEN_DEPTH = 4, OPEN_FIELDS = 200; // a record below or beyond these is drawn when the reader asks for it

const objectText = (pairs) => `{${pairs.filter(([, v]) => v !== undefined).map(([name, v]) => `${JSON.stringify(name)}:${v}`).join(",")}}`;
const labelled = (f, control) => h("label", {}, h("span", { class: "caption" }, f.name, f.about && h("small", {}, ` ${f.about}`)), control);
const group = (f, ...content) => h("fieldset", { class: "part" }, h("legend", {}, f.name, f.about && h("small", {}, ` ${f.about}`)), content);

function typed(shape, f) {
  const usual = f.usual === undefined || f.usual === null || shape.isBytes ? "" : shape.kind === "json" ? JSON.stringify(f.usual) : String(f.usual);
  const input = h("input", { value: usual, class: "mono", spellcheck: "false", placeholder: `${shape.type}${f.optional ? ", optional" : ""}`,
    required: !f.optional && shape.kind !== "string", pattern: shape.kind === "number" && "-?(0|[1-9]\\d*)(\\.\\d+)?([eE][+\\-]?\\d+)?", title: shape.kind === "number" && "a number" });
  const isQuoted = () => shape.kind === "string" || (shape.kind === "time" && !/^-?(0|[1-9]\d*)$/.test(input.value));
  const text = () => (input.value === "" && (f.optional || shape.kind !== "string") ? undefined : isQuoted() ? JSON.stringify(input.value) : input.value);
  return { element: labelled(f, input), text };
}

function chosen(values, f) {
  const options = values.map((v) => h("option", { value: JSON.stringify(v), selected: v === f.usual }, typeof v === "string" ? v : JSON.stringify(v)));
  const select = h("select", {}, f.optional && h("option", { value: "" }, "left out"), options);
  return { element: labelled(f, select), text: () => select.value || undefined };
}

function record(shape, f, depth, room) {
  let parts = null;
  const inside = h("div", { class: "fields" });
  const show = (on) => {
    if (on) room.fields -= shape.fields.length;
    parts = on ? shape.fields.map((x) => [x.name, part(x.of(), Object.hasOwn(f.usual ?? {}, x.name) ? { ...x, usual: f.usual[x.name] } : x, depth + 1, room)]) : null;
    inside.replaceChildren(...(parts ?? []).map(([, p]) => p.element));
  };
  const asks = f.optional || depth > OPEN_DEPTH || (depth > 0 && room.fields < 0);
  show(!asks);
  const toggle = asks && tick(`Fill in ${f.name}`, { required: !f.optional, onchange: (e) => show(e.target.checked) });
  return { element: group(f, toggle, inside), text: () => (parts ? objectText(parts.map(([name, p]) => [name, p.text()])) : undefined) };
}

function several(shape, f, depth, room) {
  const rows = new Set();
  let made = 0;
  /** A row of a default takes from the form's room; one that the reader asks for has its own. */
  const more = (key, usual, ...where) => {
    const name = `${f.name} ${++made}`;
    const row = { key: shape.kind === "map" && typed({ kind: "string", type: "string" }, { name: `key of ${name}`, usual: key }), value: part(shape.of(), { name, usual }, ...where) };
    const drop = () => {
      rows.delete(row);
      element.remove();
      add.focus();
    };
    const element = h("div", { class: "item" }, row.key.element, row.value.element, h("button", { type: "button", class: "plain danger", "aria-label": `Remove ${name}`, onclick: drop }, "Remove"));
    rows.add(row);
    add.before(element);
    return element;
  };
  const add = h("button", { type: "button", class: "plain", onclick: () => more().querySelector("input, select, button").focus() }, `Add to ${f.name}`);
  const whole = group(f, add), usual = typeof f.usual === "object" ? Object.entries(f.usual ?? {}) : [];
  const isTooLong = usual.length > 0 && (depth > OPEN_DEPTH || (room.fields -= usual.length) < 0); // left out, it still gets its default
  if (!isTooLong) for (const [key, value] of usual) more(key, value, depth + 1, room);
  const text = () => {
    if (!rows.size && (f.optional || isTooLong)) return undefined;
    const values = Array.from(rows, (r) => [r.key && JSON.parse(r.key.text()), r.value.text() ?? "null"]);
    return shape.kind === "map" ? objectText(values) : `[${values.map(([, v]) => v).join(",")}]`;
  };
  return { element: whole, text };
}

function union({ branches }, f, depth, room) {
  let branch, inner;
  const inside = h("div");
  const select = h("select", {}, f.optional && h("option", { value: "" }, "left out"), branches.map((b, i) => h("option", { value: String(i) }, String(b.name))));
  const show = (usual) => {
    branch = branches[select.value];
    inner = branch && part(branch.of(), { name: f.name, usual }, depth + 1, room);
    inside.replaceChildren(inner?.element ?? "");
  };
  select.onchange = () => show();
  show(f.usual);
  const text = () => (branch?.tagged ? objectText([[branch.name, inner.text()]]) : inner?.text());
  return { element: h("div", { class: "item" }, labelled({ ...f, name: `${f.name} is` }, select), inside), text };
}

function part(shape, f, depth = 0, room = { fields: OPEN_FIELDS }) {
  switch (shape.kind) {
    case "null": return { element: "", text: () => (f.optional ? undefined : "null") };
    case "boolean": return chosen([false, true], f);
    case "enum": return chosen(shape.values, f);
    case "record": return record(shape, f, depth, room);
    case "union": return union(shape, f, depth, room);
    case "list":
    case "map": return several(shape, f, depth, room);
    default: return typed(shape, f);
  }
}

/** The text, which is about to become part of a request; throws if it is not JSON. */
export function checked(text, name) {
  try {
    JSON.parse(text);
  } catch (e) {
    throw new Error(`${name} is not JSON: ${e.message}`, { cause: e });
  }
  return text;
}

/** The form for a key or value, which the reader can exchange for its JSON. text() throws if that is not JSON. */
export function formOf(shape, name) {
  const form = part(shape, { name });
  const fields = h("fieldset", { class: "part bare" }, form.element);
  const json = h("textarea", { class: "mono tall", spellcheck: "false", "aria-label": `${name} as JSON`, hidden: true });
  const exchange = ({ target: { checked: on } }) => {
    if (on) json.value = indent(form.text() ?? "");
    fields.hidden = fields.disabled = on;
    json.hidden = !on;
  };
  const text = () => checked(json.hidden ? form.text() ?? "null" : json.value, name);
  return { element: [fields, json, tick(`Edit the ${name.toLowerCase()} as JSON`, { onchange: exchange })], text };
}
