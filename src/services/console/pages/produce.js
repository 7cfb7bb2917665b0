// Writes records: one that the reader types, perhaps into the form of a schema, one that is sent again, or those of a file.
import { checked, formOf } from "./form.js";
import { needs } from "./rights.js";
import { link, named, shown } from "./schemas.js";
import { shapeOf } from "./shapes.js";
import { base64, imported } from "./transfer.js";
import { ask, choice, count, dialog, field, h, indent, lines, meter, note, number, redraw, sideBySide, tick, url, v3 } from "./ui.js";

const BATCH = 1000, BATCH_TEXT = 4 << 20; // records and characters in one request

/** A record (transfer.js) as REST v3 takes it. A key or value may also be {json, message} with {subject, version} or {id}; the JSON goes
 * as it was typed. */
function encode(r) {
  const schema = (b) => (b.subject === undefined ? `"schema_id":${JSON.stringify(b.id)}` : `"subject":${JSON.stringify(b.subject)},"schema_version":${b.version}`);
  const data = (b) => (b?.json ? `{${schema(b)},"message":${JSON.stringify(b.message ?? null)},"data":${b.json}}`
    : JSON.stringify(b && (b.base64 === undefined ? { type: "STRING", data: b.text } : { type: "BINARY", data: b.base64 })));
  const whole = (n) => (Number.isSafeInteger(n) && n >= 0 ? n : null);
  const rest = JSON.stringify({
    partition_id: whole(r.partition), timestamp: whole(r.timestamp),
    headers: r.headers.map((x) => ({ name: x.name, value: x.value && (x.value.base64 ?? base64(x.value.text)) })),
  });
  return `{"key":${data(r.key)},"value":${data(r.value)},${rest.slice(1)}`;
}

/** Writes encoded records, and gives the answer to each. */
async function send(topic, encoded) {
  const answers = [];
  await lines(await v3(`topics/${url(topic)}/records`), undefined, (answer) => answers.push(answer), encoded.join("\n"));
  return answers;
}

// ---- one record ----

function fields(from) {
  const text = (b) => b?.decoded ?? (b?.schema ? "" : b?.text ?? "");
  const kept = (b, usual) => (b?.decoded || (b?.base64 === undefined && !b?.schema) ? usual : "bytes, sent as they are");
  const title = (name, b) => (b?.schema ? `${name}, as JSON for version ${b.schema.version} of ${shown(b.schema.subject)}` : name);
  return [
    field(title("Key", from?.key), { name: "key", class: "mono", value: text(from?.key), placeholder: kept(from?.key, "none") }),
    field(title("Value", from?.value), { name: "value", class: "mono", value: from?.value?.decoded ? indent(from.value.decoded) : text(from?.value), placeholder: kept(from?.value) }, "textarea"),
    tick("Tombstone: no value, so compaction deletes the key", { name: "null", checked: from?.value === null }),
    field("Headers, one per line", { name: "headers", class: "mono short", placeholder: "name=value", value: (from?.headers ?? []).map((x) => `${x.name}=${text(x.value)}`).join("\n") }, "textarea"),
    field("Partition", { name: "partition", type: "number", min: 0, placeholder: "by the key" }),
  ];
}

function typed(form) {
  const header = (line) => ({ name: line.split("=")[0], value: line.includes("=") ? { text: line.slice(line.indexOf("=") + 1) } : null });
  return {
    partition: form.get("partition") === "" ? null : Number(form.get("partition")),
    key: form.get("key") === "" ? null : { text: form.get("key") },
    value: form.get("null") ? null : { text: form.get("value") },
    headers: form.get("headers").split("\n").filter(Boolean).map(header),
  };
}

/**
 * A topic that makes dead letters of invalid records tells its producers that it has taken them.
 * @param {string} topic
 */
export async function divertsInvalid(topic) {
  const setting = await ask(await v3(`topics/${url(topic)}/configs/ottla.invalid.records`)).catch(() => null);
  return setting?.value === "dead-letter";
}

/**
 * Has the record become a dead letter? Its offset then stays unused. false if that cannot be found out.
 * @param {string} topic
 * @param {{partition_id: number, offset: number | string}} answer to its write
 */
async function wasDiverted(topic, { partition_id: partition, offset }) {
  if (!(await divertsInvalid(topic))) return false;

  const found = [];
  await lines(`/api/topics/${url(topic)}/messages?partition=${partition}&from=${offset}&limit=1&paged=true`, undefined, (line) => found.push(line)).catch(() => {});
  const readUpTo = BigInt(found.at(-1)?.page?.end.split(".")[partition] ?? 0);
  return readUpTo > BigInt(offset) && !found.some((line) => line.offset === String(offset));
}

/** Gives what says where the record is. */
async function write(topic, record) {
  const [answer] = await send(topic, [encode(record)]);
  if (answer.error_code !== 200) throw new Error(answer.message);
  if (await wasDiverted(topic, answer)) throw new Error(`The record is not valid for ${topic}. It went to ${topic}.dlq, which shows the reason.`);

  const place = `#/topics/${url(topic)}/messages?partition=${answer.partition_id}&from=${answer.offset}`;
  return h("span", {}, "Written: ", h("a", { href: place }, `partition ${answer.partition_id}, offset ${number(answer.offset)}`));
}

/** What the reader leaves alone is sent byte for byte: a form knows no bytes, and has other line ends. What had a schema keeps it. */
export function sendAgain(topic, original) {
  // Only a schema can turn decoded text into bytes again.
  const editable = (b) => (b?.decoded && !b.schema ? { base64: b.base64 ?? base64(b.text), size: b.size } : b);
  const from = { ...original, key: editable(original.key), value: editable(original.value) };
  if ([from.key, from.value, ...from.headers.map((x) => x.value)].some((b) => b?.size)) return note("Only the beginning of this record is here, so it cannot be produced again.", "error");

  const box = dialog(`Produce to ${topic}`, "Produce", fields(from), async (form) => {
    const record = typed(form);
    const isKept = (part) => form.get(part) === first.get(part);
    const asItWas = (x) => (x.value?.text === "" && from.headers.find((old) => old.name === x.name && old.value?.base64)) || x;
    record.headers = isKept("headers") ? from.headers : record.headers.map(asItWas);
    for (const part of ["key", "value"]) {
      if (isKept(part) && (part === "key" || (record.value && from.value))) {
        record[part] = from[part];
      } else if (from[part]?.schema) {
        record[part] &&= { ...from[part].schema, json: checked(record[part].text, `The ${part}`) };
        record.headers = record.headers.filter((x) => x.name !== `__${part}_schema_id`); // the schema's id is now in front of the data
      }
    }
    note(await write(topic, record));
  });
  const first = new FormData(box.querySelector("form"));
}

/** A card whose button runs act(form data, say). say(kind, ...content) shows a message; what act throws is shown, too. */
function card(title, content, buttons, act) {
  const said = h("div", { role: "status" });
  const say = (kind, ...what) => redraw(said, kind === null ? null : h("div", { class: `note ${kind}` }, what));
  const form = h("form", { class: "card" }, h("h2", {}, title), content, h("div", { class: "bar" }, buttons), said);
  const go = form.querySelector("button");
  form.onsubmit = async (event) => {
    event.preventDefault();
    if (go.ariaDisabled) return;
    go.ariaDisabled = "true";
    await act(new FormData(form), say).catch((e) => say("error", e.message));
    go.ariaDisabled = null;
  };
  return { form, say };
}

// ---- by schema ----

/** The form of a version. A Protobuf file with several messages gets a choice among them. */
function versionForm(name, s) {
  const shape = shapeOf(s), place = h("div", { class: "fields" });
  const chooser = shape.messages?.size > 1 && choice(`${name} message`, `${name} message`, [...shape.messages.keys()].map((m) => [m, m]));
  const message = () => (chooser ? chooser.lastChild.value : null);
  let form;
  const show = () => place.replaceChildren(...(form = formOf(shape.messages?.get(message()) ?? shape, name)).element);
  if (chooser) chooser.onchange = show;
  show();
  return { elements: [chooser, place, h("a", { href: link(s.subject, s.version) }, `Version ${s.version} of ${shown(s.subject)}`)],
    read: () => ({ subject: s.subject, version: s.version, message: message(), json: form.text() }) };
}

/** Puts the choice of a subject before a field; the form of its latest version then takes the field's place. read() gives null without one. */
async function bySchema(name, plain, subjects, usual) {
  const chooser = choice(`${name} format`, `${name} format`, [["", "text"], ...subjects.map((s) => [s, `schema of ${shown(s)}`])], usual);
  const place = h("div", { class: "fields" });
  let ready = null;
  const show = async () => {
    const subject = chooser.lastChild.value;
    plain.hidden = Boolean(subject);
    place.hidden = !subject;
    const mine = (ready = subject ? ask(`/subjects/${named(subject)}/versions/latest?format=resolved`).then((s) => versionForm(name, s)) : null);
    const content = await mine?.then((form) => form.elements, (e) => h("p", { class: "note error" }, e.message));
    if (mine === ready) place.replaceChildren(...h("div", {}, content).childNodes);
  };
  chooser.onchange = show;
  await show();
  return { elements: [chooser, plain, place], read: async () => ready?.then((form) => form.read()) };
}

/** Those that begin with the topic's name. Text can be written without a registry. */
const askSubjects = (topic) => ask(`/subjects?subjectPrefix=${url(topic)}-&limit=200`).catch(() => []);

/** The card for one record. It offers the subjects whose names begin with the topic's. */
async function writer(topic) {
  const [key, value, tombstone, ...rest] = fields();
  const subjects = await askSubjects(topic);
  const offer = (name, plain, other) => {
    const some = subjects.filter((s) => s !== `${topic}-${other}`);
    return some.length ? bySchema(name, plain, some, `${topic}-${name.toLowerCase()}`) : { elements: plain, read: () => null };
  };
  const [keys, values] = await Promise.all([offer("Key", key, "value"), offer("Value", value, "key")]);
  const content = h("fieldset", { class: "fields" }, values.elements);
  tombstone.onchange = (e) => (content.disabled = e.target.checked);
  return card("Produce a record", [keys.elements, content, tombstone, rest], h("button", { class: "main", ...needs("Write", "topic", topic) }, "Produce"), async (form, say) => {
    const record = typed(form);
    record.key = (await keys.read()) ?? record.key;
    record.value &&= (await values.read()) ?? record.value;
    say("good", await write(topic, record));
  }).form;
}

// ---- a file ----

/** Writes in batches, and stops after one with a refused record. Throws an Error that says how far it came. */
async function writeAll(topic, records, stopped, progress) {
  let written = 0;
  while (written < records.length && !stopped()) {
    const batch = [];
    for (let size = 0; written + batch.length < records.length && batch.length < BATCH && size < BATCH_TEXT; size += batch.at(-1).length) batch.push(encode(records[written + batch.length]));
    const answers = await send(topic, batch).catch((e) => {
      throw new Error(`${count(written, "record was", "records were")} written, and perhaps some of the next ${number(batch.length)}: ${e.message}`);
    });
    const good = answers.filter((a) => a.error_code === 200).length, first = answers.findIndex((a) => a.error_code !== 200);
    if (good < batch.length) {
      throw new Error(`Record ${number(written + first + 1)} was refused (line ${records[written + first]?.line}: ${answers[first]?.message}). The import ended after ${count(written + batch.length, "record")}, of which ${number(written + good)} were written.`);
    }
    progress((written += good));
  }
  return written;
}

/** Before the first record is written: can each keep its partition and its time, as far as it is to? */
async function checkPlaces(topic, records) {
  const unclear = records.find((r) => Number.isNaN(r.timestamp));
  if (unclear) throw new Error(`Nothing was written: the time in line ${unclear.line} is unclear. Write 2026-01-31T12:00:00Z or milliseconds, or do not keep the times.`);

  const placed = records.filter((r) => r.partition !== null && r.partition !== -1);
  const partitions = placed.length && (await ask(await v3(`topics/${url(topic)}`))).partitions_count;
  const stray = placed.find((r) => r.partition < 0 || r.partition >= partitions);
  if (!stray) return;
  throw new Error(`Nothing was written: line ${stray.line} is for partition ${stray.partition}, `
    + `but ${topic} has ${count(partitions, "partition")}. If you do not keep the partitions, they are chosen by the keys.`);
}

/** The latest schemas of TOPIC-key and TOPIC-value, as sheet.js takes them. */
async function askSchemas(topic) {
  const [key, value] = await Promise.all([`${topic}-key`, `${topic}-value`].map(async (subject) => {
    // A registry that fails must not pass for one without the subject: consumers could not decode the records.
    const subjects = await ask(`/subjects?subjectPrefix=${url(subject)}`).catch((e) => (e.status === 404 ? [] : Promise.reject(e)));
    if (!subjects.includes(subject)) return undefined;
    const latest = await ask(`/subjects/${named(subject)}/versions/latest?format=resolved`);
    return { name: { subject, version: latest.version }, shape: shapeOf(latest), isOpen: latest.schemaType === "JSON" };
  }));
  return { key, value };
}

/** What `ottla produce -f csv` has options for. changed() is called when the user has chosen something. */
function csvChoices(changed) {
  const as = choice("Read the rows as", "as", [["", "the header suggests"], ["objects", "JSON objects"], ["records", "keys and values"]]);
  const key = choice("Column for the keys", "key column", [["", "none"]]);
  const mark = choice("Decimal mark", "mark", [["", "detect"], [".", "point: 19.99"], [",", "comma: 19,99"]]);
  const line = field("Header's line", { type: "number", min: 1, placeholder: "detect" });
  const texts = field("Columns to keep as text", { placeholder: "zip, phone" });
  const labels = [as, key, mark, line, texts];
  const element = h("details", { class: "choices", onchange: changed }, h("summary", {}, "How to read CSV"), h("div", { class: "fields" }, sideBySide(as, key, mark, line), texts));

  return {
    element,
    read: () => ({
      as: as.control.value, keyColumn: key.control.value, mark: mark.control.value || undefined, headerLine: Number(line.control.value) || undefined,
      textColumns: texts.control.value.split(",").map((name) => name.trim()).filter(Boolean),
    }),
    reset: () => labels.forEach((label) => (label.control.value = "")),

    /** @param {string[]} columns */
    offer(columns) {
      const chosen = key.control.value;
      key.control.replaceChildren(key.control.firstChild, ...columns.map((name) => h("option", { value: name, selected: name === chosen }, name)));
    },
  };
}

function importer(topic, left) {
  let reading = null, stopped = false;
  const stop = h("button", { type: "button", hidden: true, onclick: () => (stopped = true) }, "Stop");
  const preview = ({ records, notes, columns = null }) => [
    [`${count(records.length, "record")}${columns ? "" : `, with ${count(records.filter((r) => !r.value).length, "tombstone")},`} will be written to ${topic}.`, ...notes].join(" "),
    columns && records.length > 0 && h("pre", {}, (records[0].value.text ?? records[0].value.json).slice(0, 500))];

  function read() {
    const [file] = chooser.control.files;
    const mine = (reading = file && imported(file, choices.read(), () => askSchemas(topic)).catch((e) => {
      throw Object.assign(new Error(`${file.name} cannot be imported: ${e.message}`, { cause: e }), { columns: e.columns });
    }));
    say(null);

    const show = ({ columns = null }, kind, content) => {
      if (mine !== reading) return;
      if (columns) choices.offer(columns);
      choices.element.open ||= Boolean(columns) || /\.[ct]sv\b/i.test(file.name);
      say(kind, content);
    };
    mine?.then((all) => show(all, "", preview(all)), (e) => show(e, "error", e.message));
  }

  function readAnother() {
    choices.reset();
    choices.offer([]);
    read();
  }

  const choices = csvChoices(read);
  const chooser = field("File", { type: "file", accept: ".csv,.tsv,.txt,.json,.jsonl,.ndjson,.gz", required: true, onchange: readAnother });
  const { form, say } = card("Import a file", [
    h("p", { class: "quiet" }, "A sheet of your own as CSV, whose rows become JSON objects. Or Raw CSV or JSON, as the Messages tab exports it or ottla consume -f json prints it."),
    chooser, choices.element,
    tick("Keep each record's partition", { name: "partitions" }),
    tick("Keep each record's time; retention may then delete old ones at once", { name: "times" }),
  ], [h("button", { class: "main", ...needs("Write", "topic", topic) }, "Import"), stop], async (f) => {
    const records = (await reading).records.map((r) => ({ ...r, partition: f.get("partitions") && r.partition, timestamp: f.get("times") && r.timestamp }));
    await checkPlaces(topic, records);
    const progress = (n) => say("", meter(n / records.length, "written"), h("span", {}, `${number(n)} of ${count(records.length, "record")}`));
    stopped = stop.hidden = false;
    const written = await writeAll(topic, records, () => stopped || left.aborted, progress).finally(() => (stop.hidden = true));
    const result = written < records.length ? `Stopped after ${number(written)} of ${count(records.length, "record")}` : `Imported ${count(written, "record")}`;
    if (left.aborted) note(result);
    const caveat = (await divertsInvalid(topic)) && `. That counts invalid records, which went to ${topic}.dlq.`;
    say(written < records.length || caveat ? "warning" : "good", result, caveat);
    form.reset(); // so that a second press does not write the file twice
  });
  return form;
}

export async function produce(topic, left) {
  return h("div", { class: "halves" }, await writer(topic), importer(topic, left));
}
