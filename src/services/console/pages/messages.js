import { keep } from "./app.js";
import { link, shown } from "./schemas.js";
import { exportAs } from "./transfer.js";
import { absolute, choice, count, field, h, indent, lines, note, number, time, url, zone } from "./ui.js";

const SHOWN = 5000; // more are not drawn; a live view forgets the oldest
const KEPT = 256 << 20; // characters that a page holds

/** {decoded}, {text} or {base64} as text for people, of `most` characters. */
function plain(b, most = Infinity) {
  if (b === null) return "null";
  return (b.decoded ?? b.text)?.slice(0, most) ?? atob(b.base64.slice(0, 4 * Math.ceil(most / 3))).replace(/[^\x20-\x7e]/g, "·");
}

/** The beginning, for a row of the list. */
const glimpse = (b, most) => plain(b, most).replace(/[^\P{Cc}\s]/gu, "·");

function pretty(b) {
  if (b === null) return h("p", { class: "quiet" }, "none (null)");
  const box = (text) => h("pre", { tabindex: "0" }, text);
  if (b.decoded) return box(indent(b.decoded));
  if (b.base64 !== undefined) return box(hex(Uint8Array.from(atob(b.base64), (c) => c.charCodeAt(0))));
  if (b.undecoded) return box(hex(new TextEncoder().encode(b.text))); // it is text only by chance
  return box(/^\s*[[{]/.test(b.text) ? indent(b.text) : b.text);
}

function hex(bytes) {
  const out = [];
  for (let i = 0; i < bytes.length && i < 16384; i += 16) {
    const part = Array.from(bytes.subarray(i, i + 16));
    out.push(`${i.toString(16).padStart(8, "0")}  ${part.map((b) => b.toString(16).padStart(2, "0")).join(" ").padEnd(48)} ${part.map((b) => (b > 31 && b < 127 ? String.fromCharCode(b) : "·")).join("")}`);
  }
  return out.join("\n");
}

/** A key or value under its heading, with the schema that it names. */
function part(name, b) {
  const schema = b?.schema && [" ", h("a", { href: link(b.schema.subject, b.schema.version) }, `${shown(b.schema.subject)}, version ${b.schema.version}`),
    b.schema.message && `, message ${b.schema.message}`, `, schema id ${b.schema.id}`];
  return [h("h2", {}, name, schema && h("small", {}, schema)),
    b?.undecoded && h("p", { class: b.schema ? "warn" : "quiet" }, `${b.schema ? "It does not fit its schema" : "It seems to name a schema, but was not decoded"}: ${b.undecoded}`), pretty(b)];
}

function record(r, again, history) {
  const e = h("details", { class: "record" }, h("summary", {}, time(r.timestamp), h("span", { class: "quiet" }, r.partition), h("span", {}, number(r.offset)),
    h("span", { class: "mono" }, r.key === null ? h("span", { class: "quiet" }, "no key") : glimpse(r.key, 200)),
    h("span", { class: "mono" }, r.value === null ? h("span", { class: "tag warn", title: "A record without a value: it deletes its key" }, "tombstone") : glimpse(r.value, 600))));
  e.ontoggle = () => {
    if (!e.open || e.childElementCount > 1) return;
    e.append(h("div", { class: "inside" }, part("Key", r.key), part("Value", r.value),
      r.value?.size && !r.value.decoded ? h("p", { class: "warn" }, `Only the beginning is shown; it has ${number(r.value.size)} bytes.`) : null,
      r.headers.length ? [h("h2", {}, "Headers"), h("pre", {}, r.headers.map((x) => `${x.name}: ${plain(x.value)}`).join("\n"))] : null,
      h("div", { class: "bar" }, again && h("button", { onclick: () => again(r) }, "Send again"), r.key && !r.key.size && h("button", { onclick: () => history(r.key) }, "History of this key"),
        navigator.clipboard && h("button", { onclick: () => navigator.clipboard.writeText(plain(r.value)).then(() => note("Copied")) }, "Copy the value"))));
  };
  return e;
}

/** The times in a condition are the reader's, too. */
function withZones(where) {
  return where.replace(/(\btimestamp\s*[<>=!]+\s*)'([^']*)'/gi, (_, comparison, at) => `${comparison}'${absolute(at)}'`);
}

/** Why a search by key reads so much. */
const SLOW = { none: "this broker has no key index", incomplete: "the key index is being built" };

/** The warning for a line of progress, or the last line, that tells of a damaged batch. */
const damage = (topic, { damaged_at: at }) => at && h("p", { class: "note error" }, `The batch at offset ${at.offset} of ${topic}, partition ${at.partition}, is damaged. What cannot be read is left out.`);

/** What the records of a key do not show: `end` is the last line of the answer. */
function verdict(q, found, end) {
  const inOrder = q.from === "end" && (q.newest || end.index === "used") && !end.missing && !end.damaged && !(q.partition || q.find || q.value || q.header || q.where);
  const deleted = end.index && inOrder && found[0]?.value === null;
  return [deleted && h("p", { class: "note warning" }, "This key was deleted at ", time(found[0].timestamp), ": its newest record is a tombstone."),
    end.note && h("p", { class: "note" }, found.length ? `${end.note[0].toUpperCase()}${end.note.slice(1)}.` : `No record has this key; ${end.note}.`)].filter(Boolean);
}

export async function messages(topic, query, left, again) {
  const start = query.from && !["end", "start"].includes(query.from) ? "at" : query.from ?? "end";
  const form = h("form", { class: "bar" },
    choice("Show", "from", [["end", "newest first"], ["newest", "only the newest"], ["start", "from the start"], ["at", "from a time or offset"], ["live", "live"]], query.live ? "live" : query.newest ? "newest" : start),
    field("Time or offset", { name: "at", placeholder: "2026-01-31T12:00:00 or 15m", value: start === "at" ? query.from : "" }),
    field("Partition", { name: "partition", type: "number", min: 0, max: 999999, value: query.partition ?? "", placeholder: "all" }),
    field("At most", { name: "limit", type: "number", min: 1, max: 1000000, value: query.limit ?? 50 }),
    field("Key is", { name: "key", oninput: () => setKey({ text: form.elements.key.value }) }),
    field("Contains", { name: "find", type: "search", value: query.value ?? query.find ?? "" }),
    choice("In", "within", [["find", "any part"], ["value", "the value"]], query.value ? "value" : "find"),
    field("Header", { name: "header", placeholder: "name or name=value", value: query.header ?? "" }),
    field("Where", { name: "where", class: "mono", size: 40, spellcheck: "false", placeholder: "value.total > 100 AND key LIKE 'eu-%'", value: query.where ?? "" }),
    h("button", { class: "main" }, "Search"), h("button", { type: "button", hidden: true }, "Stop"));
  const [, halt] = form.querySelectorAll("button");
  const state = h("span", { class: "quiet" });
  const list = h("div", { class: "scroll" });
  const meter = h("progress", { hidden: true, "aria-label": "Part that has been searched" });
  const notes = h("div", { role: "status" });
  let keyName;
  /** A key that is no text is written as base64. */
  const setKey = (key) => {
    keyName = key.base64 ? "key_base64" : "key";
    form.elements.key.value = key.base64 ?? key.text;
    form.elements.key.previousSibling.textContent = key.base64 ? "Key is (base64)" : "Key is";
  };
  const history = (key) => {
    for (const name of ["partition", "find", "header", "where"]) form.elements[name].value = "";
    form.elements.from.value = "end";
    form.elements.from.onchange();
    setKey(!key.text || !/[\0\r\n]/.test(key.text) ? key : { base64: btoa(String.fromCharCode(...new TextEncoder().encode(key.text))) });
    form.elements.key.focus();
    form.requestSubmit();
  };
  setKey({ base64: query.key_base64, text: query.key ?? "" });
  let found = [], sizes = [], held = 0, search = null;
  const tools = h("div", { class: "bar" }, meter, state, h("span", { class: "quiet" }, "· Export:"), h("button", { class: "plain", onclick: () => exportAs(topic, found, "csv") }, "CSV"), h("button", { class: "plain", onclick: () => exportAs(topic, found, "json") }, "JSON"));
  left?.addEventListener("abort", () => search?.abort());
  form.elements.from.onchange = () => (form.elements.at.parentElement.hidden = form.elements.from.value !== "at");
  form.elements.from.onchange();
  halt.onclick = () => search?.abort();

  const run = async () => {
    const f = Object.fromEntries(new FormData(form));
    const live = f.from === "live";
    const q = { from: f.from === "at" ? absolute(f.at) : f.from === "start" ? "start" : "end", live: live ? "true" : "", newest: f.from === "newest" ? "true" : "",
      partition: f.partition, [keyName]: f.key, [f.within]: f.find, header: f.header, where: withZones(f.where), limit: live ? 1000000 : f.limit };
    keep(q);
    search?.abort();
    const mine = (search = new AbortController());
    found = [];
    sizes = [];
    held = 0;
    list.replaceChildren(h("div", { class: "empty busy" }, live ? "Waiting for new records…" : "Searching…"));
    notes.replaceChildren();
    halt.hidden = false;
    meter.hidden = true;
    let total = 0;
    const say = (text) => (state.textContent = text);
    const progress = (p) => {
      if (p.damaged_at && !notes.firstChild) notes.append(damage(topic, p));
      total = Math.max(total, p.left + p.seen);
      Object.assign(meter, { hidden: live || !p.left, max: total, value: total - p.left });
      say(`${count(found.length, "record")}; ${number(p.seen)} read${p.left ? `, at most ${number(p.left)} left` : ""}${SLOW[p.index] ? `: ${SLOW[p.index]}` : ""}`);
    };
    const end = (l) => {
      notes.replaceChildren(...[damage(topic, l), ...verdict(q, found, l)].filter(Boolean));
      const why = l.end === "all" || l.end === "limit" ? "" : `: ${l.end}`;
      const missing = l.missing ? `; partitions that have no leader, or could not be searched, were left out: ${l.missing.join(", ")}` : "";
      const more = !live && found.length > SHOWN ? `; the first ${number(SHOWN)} are shown, an export has all` : "";
      say(`${count(found.length, "record")}${why}; ${number(l.seen)} read${l.index === "none" ? `: ${SLOW.none}` : ""}${missing}${l.damaged ? "; damaged records were left out" : ""}${more}`);
    };
    try {
      await lines(`/api/topics/${url(topic)}/messages?${new URLSearchParams(Object.entries(q).filter(([, v]) => v !== ""))}`, mine.signal, (l, length) => {
        if (l.progress) return progress(l.progress);
        if (l.end) return end(l);
        if (!found.length) list.replaceChildren();
        found.push(l);
        sizes.push(length);
        held += length;
        if (live) {
          list.prepend(record(l, again, history));
          for (; found.length > SHOWN || (held > KEPT && found.length > 1); held -= sizes.shift()) {
            found.shift();
            list.lastElementChild.remove();
          }
        } else if (found.length <= SHOWN) {
          list.append(record(l, again, history));
        } else if (held > KEPT) {
          mine.abort();
        }
      });
      if (!found.length) list.replaceChildren(h("div", { class: "empty" }, "No record fits."));
    } catch (e) {
      if (mine !== search) return;
      if (e.name === "AbortError") {
        say(`${count(found.length, "record")}; stopped`);
        if (!found.length) list.replaceChildren(h("div", { class: "empty" }, "No record fits so far."));
      } else {
        say("");
        if (!found.length) list.replaceChildren();
        list.prepend(h("div", { class: "note error" }, e instanceof TypeError ? "The connection to the server was lost." : e.message));
      }
    }
    if (mine === search) halt.hidden = meter.hidden = true;
  };
  form.onsubmit = (event) => {
    event.preventDefault();
    run();
  };
  run();
  const heads = [`Time, ${zone}`, "Partition", "Offset", "Key", "Value"].map((name) => h("span", {}, name));
  return h("div", {}, form, tools, notes, h("div", { class: "record-heads" }, heads), list);
}
