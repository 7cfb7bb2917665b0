// What a form needs to know of a schema, alike for the three formats. A shape is one of
//
//   {kind: "string" | "number" | "boolean" | "null", type}     {kind: "enum", values}
//   {kind: "list" | "map", of}                                 {kind: "record", fields}
//   {kind: "union", branches: [{name, of, tagged}]}            {kind: "json"}: the reader types it as JSON
//   {kind: "time", type}: a text, or its number
//
// and a field is {name, of, optional, about, usual}. `of` is a function that gives a shape, because types may contain themselves.
import { parse } from "./ui.js";

const JSON_TEXT = { kind: "json", type: "JSON" };

/** What Avro's logical types are typed as. A decimal in quotes would be taken for its bytes. */
function logical({ logicalType: name, type, scale }) {
  if (/^(big-)?decimal$/.test(name) && ["bytes", "fixed"].includes(type)) return { kind: "number", type: `decimal${scale ? `, ${scale} digits after the point` : ""}`, isBytes: true };
  const example = { date: "2026-01-31", time: "12:00:00", timestamp: "2026-01-31T12:00:00Z", local: "2026-01-31T12:00:00" }[/^(date|time|timestamp|local)(-|$)/.exec(name)?.[1]];
  return example && ["int", "long"].includes(type) ? { kind: "time", type: `${example}, or a number (${name})` } : null;
}

function avro(schema) {
  const known = new Map();
  const fullName = (name, space) => (name.includes(".") || !space ? name : `${space}.${name}`);
  const plain = (name, type = name) => {
    const kind = { string: "string", bytes: "string", int: "number", long: "number", float: "number", double: "number", boolean: "boolean", null: "null" }[name];
    return typeof kind === "string" ? { kind, type, name } : null;
  };
  /** Walks the whole schema at once, since a name may be defined in a part that the form never shows. */
  function shape(t, space) {
    if (typeof t === "string") return plain(t) ?? known.get(fullName(t, space)) ?? known.get(t) ?? JSON_TEXT;
    if (Array.isArray(t)) return { kind: "union", branches: t.map((b) => shape(b, space)).map((b) => ({ name: b.name, of: () => b, tagged: b.kind !== "null" })) };
    if (t.type === "array" || t.type === "map") {
      const inner = shape(t.items ?? t.values, space);
      return { kind: t.type === "map" ? "map" : "list", name: t.type, of: () => inner };
    }
    if (!["record", "error", "enum", "fixed"].includes(t.type)) {
      return logical(t) ? { ...logical(t), name: t.type } : plain(t.type, t.logicalType) ?? shape(t.type, space);
    }
    const name = fullName(t.name, t.namespace ?? space);
    const made = t.symbols ? { kind: "enum", values: t.symbols } : t.fields ? { kind: "record" } : logical(t) ?? { kind: "string", type: `${t.size} bytes` };
    known.set(name, Object.assign(made, { name }));
    made.fields = t.fields?.map((f) => {
      const inner = shape(f.type, name.replace(/\.?[^.]*$/, ""));
      const isLeftOut = inner.isBytes && f.default !== undefined; // its default is written as bytes
      return { name: f.name, of: () => inner, about: f.doc, usual: f.default, optional: isLeftOut };
    });
    return made;
  }
  return shape(parse(schema), "");
}

function jsonSchema(schema) {
  const root = parse(schema);
  const follow = (s) => {
    for (let steps = 0; /^#(\/|$)/.test(s?.$ref) && steps < 200; steps++) {
      s = s.$ref.split("/").slice(1).reduce((at, name) => at?.[name.replaceAll("~1", "/").replaceAll("~0", "~")], root);
    }
    return s ?? {};
  };
  function shape(from) {
    const s = follow(from), type = s.type ?? (s.properties && "object");
    const choices = Array.isArray(type) ? type.map((t) => ({ ...s, type: t, title: t })) : !type && (s.oneOf ?? s.anyOf);
    if (s.enum || s.const !== undefined) return { kind: "enum", values: s.enum ?? [s.const] };
    if (choices) return { kind: "union", branches: choices.map((c, i) => ({ name: follow(c).title ?? follow(c).type ?? `choice ${i + 1}`, of: () => shape(c) })) };
    if (type === "array") return Array.isArray(s.items) || s.prefixItems ? JSON_TEXT : { kind: "list", of: () => shape(s.items) };
    if (type !== "object") return type ? { kind: type === "integer" ? "number" : type, type: s.format ?? type } : JSON_TEXT;
    if (!s.properties) return { kind: "map", of: () => shape(s.additionalProperties) };
    const fields = Object.entries(s.properties).map(([name, p]) => ({ name, of: () => shape(p), optional: !s.required?.includes?.(name), about: p.description, usual: p.default }));
    return { kind: "record", fields };
  }
  return shape(root);
}

/** The file's first message, with all of them in `messages`, by their full names. The text is the registry's canonical one, with a declaration on each line. */
function protobuf(schema) {
  const known = new Map(), open = [];
  const space = /^package (.*);/m.exec(schema)?.[1];
  const WELL_KNOWN = { "google.protobuf.Timestamp": "2026-01-31T12:00:00Z", "google.protobuf.Duration": "1.5s", string: "string", bytes: "base64" };
  function shape(type, scope) {
    const hint = WELL_KNOWN[type.replace(/^\./, "")];
    if (typeof hint === "string") return { kind: "string", type: hint };
    if (/^(double|float|[us]?(int|fixed)(32|64)|bool)$/.test(type)) return { kind: type === "bool" ? "boolean" : "number", type };
    const scopes = scope.split(".").map((_, i, all) => `.${all.slice(0, all.length - i).join(".")}.`);
    return [...scopes, ".", ""].map((s) => known.get(s + type)).find(Boolean) ?? JSON_TEXT;
  }
  for (const line of schema.replace(/"(?:\\.|[^"\\])*"/g, '""').split("\n").map((l) => l.trim())) {
    const inside = open.at(-1), scope = inside?.scope ?? space ?? "";
    const [, what, name] = /^(message|enum|oneof) (\w+) \{/.exec(line) ?? [];
    const [, label, key, type, member] = /^(?:(optional|required|repeated) )?(?:map<(\w+), ?)?([\w.]+)>? (\w+) = \d/.exec(line) ?? [];
    if (what === "message" || what === "enum") {
      const made = { kind: what === "enum" ? "enum" : "record", fields: [], values: [], scope: scope ? `${scope}.${name}` : name };
      known.set(`.${made.scope}`, made);
      if (!line.endsWith("}")) open.push(made);
    } else if (line.endsWith("{")) {
      open.push(what ? inside : {});
    } else if (line.startsWith("}")) {
      open.pop();
    } else if (inside?.kind === "enum") {
      inside.values.push(...(/^\w+(?= = )/.exec(line) ?? []));
    } else if (member) {
      const of = () => shape(type, scope);
      inside?.fields?.push({ name: member, optional: label !== "required", of: key || label === "repeated" ? () => ({ kind: key ? "map" : "list", of }) : of });
    }
  }
  const messages = new Map([...known.values()].filter((m) => m.kind === "record").map((m) => [m.scope, m]));
  return { ...(messages.values().next().value ?? JSON_TEXT), messages };
}

/** version: as the registry gives it with format=resolved. */
export function shapeOf(version) {
  try {
    return { AVRO: avro, JSON: jsonSchema, PROTOBUF: protobuf }[version.schemaType ?? "AVRO"](version.schema);
  } catch {
    return JSON_TEXT;
  }
}
