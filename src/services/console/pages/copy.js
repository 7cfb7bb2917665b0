// The dialog that copies records to another topic, or replays dead letters. The web process moves the bytes, a portion for each request
// (api/copy.c). The preview is the same run without writing, and fixes where it ends: what arrives later is never part of it.
import { divertsInvalid } from "./produce.js";
import { ask, choice, count, dialog, fetchRoute, field, h, meter, note, number, Refused, tick, url, v3 } from "./ui.js";

/**
 * @typedef {{query: Object<string, string>, after?: string, before?: string, isInDoubt?: boolean}} Range the records that fit the
 *   query, between two positions. isInDoubt: an earlier attempt may have written them.
 * @typedef {{partition: number, first: string, last: string, records: number, topic: string, in_doubt: boolean, message: string}} Failure
 */

const LAST_OFFSET = "9223372036854775807";

/**
 * @param {number} partition
 * @param {string} first
 * @param {string} last offsets; both are included
 * @param {Object<string, string>} query
 * @returns {Range}
 */
export function offsetRange(partition, first, last, query = {}) {
  const others = "0.".repeat(partition);
  return { query: { ...query, partition: String(partition) }, after: others + first, before: others + (BigInt(last) + 1n) };
}

/** @type {(list: Object[], member: string) => number} */
const sum = (list, member) => list.reduce((total, item) => total + item[member], 0);
/** @type {(partition: number, first: string, last: string) => string} */
const place = (partition, first, last) => `Partition ${partition}, ${first === last ? `offset ${number(first)}` : `offsets ${number(first)} to ${number(last)}`}`;
/** @type {(title: string, lines: string[]) => HTMLElement[] | false} */
const listing = (title, lines) => lines.length > 0 && [h("h2", {}, title), h("pre", { tabindex: "0" }, lines.join("\n"))];

/**
 * Unlike ask(), this throws Refused only for the web process's own refusal, which has written nothing. A gateway's error leaves that open.
 * @param {string} path
 * @param {Object} body
 */
async function post(path, body) {
  const response = await fetchRoute(path, { method: "POST", body: JSON.stringify(body) }).catch(() => null);
  const answer = await response?.json().catch(() => null);

  if (answer?.topics) return answer;
  if (answer?.error_code && response.status !== 500) throw new Refused(response.status, answer.message);
  throw new Error(response ? `The answer was lost (HTTP status ${response.status}).` : "The connection to the server was lost.");
}

/** One pass over some records, with the sum of its answers. */
class Run {
  /** @type {{topic: string, records: number, written: number, problem: ?string}[]} */
  topics = [];
  /** @type {Failure[]} */
  failed = [];
  noOrigin = 0;
  noContent = 0;
  replayed = 0;
  repeated = 0;
  returned = 0;
  otherTopics = 0;
  isDamaged = false;
  /** @type {?Range} all that the run covers, from its first answer */
  whole = null;
  /** @type {?string} the first of each kind of remark that an answer had */
  heldBack = null;
  /** @type {?string} */
  replaysUnknown = null;
  /** @type {?string} */
  notRecorded = null;

  /**
   * @param {string} path of the route
   * @param {Object} options of its body
   * @param {Range} range
   */
  constructor(path, options, range) {
    this.path = path;
    this.options = options;
    this.pending = [range];
  }

  /** Does the next portion. If it throws, that portion is still pending. */
  async step() {
    const { query, after, before, isInDoubt } = this.pending[0];
    const answer = await post(`${this.path}?${new URLSearchParams(query)}`, { ...this.options, after, before });

    const rest = { query: { ...query, now: answer.now }, after: answer.after, before: answer.before, isInDoubt };
    this.whole ??= { ...rest, after: answer.start };
    if (answer.done) this.pending.shift();
    else this.pending[0] = rest;

    for (const to of answer.topics) {
      const known = this.topics.find((other) => other.topic === to.topic);
      if (known) Object.assign(known, { records: known.records + to.records, written: known.written + to.written });
      else this.topics.push(to);
    }
    this.failed = this.failed.concat(answer.failed.map((f) => (isInDoubt ? { ...f, in_doubt: true } : f)));
    this.noOrigin += answer.no_origin;
    this.noContent += answer.no_content;
    this.replayed += answer.replayed;
    this.repeated += answer.repeated;
    this.returned += answer.returned;
    this.otherTopics += answer.other_topics;
    this.isDamaged ||= answer.damaged;
    this.heldBack ??= answer.held_back;
    this.replaysUnknown ??= answer.replays_unknown;
    this.notRecorded ??= answer.not_recorded;
  }

  /** The failed records come first, which keeps their order with those that were not tried. */
  retryFailed() {
    this.pending = [...this.failed.map((f) => ({ ...offsetRange(f.partition, f.first, f.last, this.whole.query), isInDoubt: f.in_doubt })), ...this.pending];
    this.failed = [];
  }

  /** @returns {string[]} the offsets that are left, a line for each partition */
  pendingPlaces() {
    return this.pending.flatMap(({ after, before, isInDoubt }) => {
      const ends = before.split(".");
      return after.split(".").flatMap((first, partition) => {
        const last = BigInt(ends[partition] ?? 0) - 1n;
        return BigInt(first) <= last ? [place(partition, first, String(last)) + (isInDoubt ? " (an earlier attempt may have written them)" : "")] : [];
      });
    });
  }
}

class CopyDialog {
  #output = h("div", { class: "outcome", role: "status" });
  #second = h("button", { type: "button", hidden: true });
  #next; // what the main button does
  #isStopped = false;
  #expected = 0; // records, by the preview
  #replayedBefore = 0; // likewise
  #caveats = [];

  /**
   * @param {string} topic
   * @param {"Copy" | "Replay"} verb
   * @param {[string, Range][]} scopes the records that the user can choose from, each with its label
   * @param {Node[]} fields
   */
  constructor(topic, verb, scopes, fields) {
    this.topic = topic;
    this.verb = verb;
    this.scopes = scopes;
    this.path = `/api/topics/${url(topic)}/${verb.toLowerCase()}`;
    this.inputs = h("fieldset", { class: "fields", oninput: () => this.#reset() }, choice("Records", "scope", scopes.map(([label], i) => [i, label])), fields);

    const title = verb === "Copy" ? "Copy to another topic" : "Replay dead letters";
    this.box = dialog(title, "Preview", [this.inputs, this.#output], (form) => this.#next(form).then(() => false));
    this.box.addEventListener("close", () => (this.#isStopped = true));
    const buttons = this.box.querySelectorAll("form > .bar > button");
    this.cancel = buttons[0];
    this.main = buttons[1];
    this.main.before(this.#second);
    this.main.onclick = (event) => event.detail < 2; // a double click on Preview must not write
    this.#reset();
  }

  #show(...content) {
    this.#output.replaceChildren(...h("div", {}, content).childNodes);
  }

  /**
   * Sets the buttons, each as its label and its action.
   * @param {[string, (form: FormData) => Promise<void>]} main
   * @param {[string, () => void]} [second]
   */
  #offer(main, second) {
    [this.main.textContent, this.#next] = main;
    if (document.activeElement === this.#second) this.main.focus();
    this.#second.hidden = !second;
    if (second) [this.#second.textContent, this.#second.onclick] = second;
  }

  /** A preview holds only for the choices that it was made with. */
  #reset() {
    this.#show();
    this.#offer(["Preview", (form) => this.#preview(form)]);
  }

  /** @param {FormData} form */
  async #preview(form) {
    const options = { to: form.get("to")?.toString().trim(), label: new Date().toISOString() };
    for (const name of ["keep_partitions", "keep_timestamps", "include_returned"]) options[name] = form.has(name);
    options.include_replayed = !form.has("only_new");
    const run = new Run(this.path, options, this.scopes[Number(form.get("scope"))][1]);

    // The focus leaves the main button, so that a second Enter does not write before the preview has been read.
    this.cancel.focus();
    this.inputs.disabled = true;
    this.#caveats = [];
    try {
      while (run.pending.length && this.box.open) {
        this.#show(h("p", { class: "busy" }, `Counting: ${count(sum(run.topics, "records"), "record")} so far`));
        await run.step();
      }
      for (const { topic, problem } of run.topics)
        if (!problem && (await divertsInvalid(topic))) this.#caveats.push(`${topic} puts invalid records into ${topic}.dlq. They count as written here${this.verb === "Replay" ? ", but are not marked as replayed" : ""}.`);
    } finally {
      this.inputs.disabled = false;
      this.#show();
    }

    this.#showPreview(run);
    this.#offerToWrite(run);
  }

  /** @param {Run} preview */
  #offerToWrite(preview) {
    const unticked = Array.from(this.#output.querySelectorAll("input:not(:checked)"), (input) => input.value);
    const chosen = preview.topics.filter((to) => !to.problem && !unticked.includes(to.topic));
    this.#expected = sum(chosen, "records");
    this.#replayedBefore = preview.replayed;
    if (!this.#expected) return this.#offer(["Preview", (form) => this.#preview(form)]);

    const options = { ...preview.options, execute: true };
    let label = `${this.verb} ${count(this.#expected, "record")}`;
    if (this.verb === "Replay") {
      options.topics = chosen.map((to) => to.topic);
      label += ` to ${chosen.length > 1 ? count(chosen.length, "topic") : chosen[0].topic}`;
    }
    this.#offer([label, () => this.#write(new Run(this.path, options, preview.whole))]);
  }

  /**
   * A forged header must not hide among real ones. So of several topics, only the one that this topic is named after is ticked.
   * @param {Run} run
   */
  #listDestinations(run) {
    const namesake = this.topic.replace(/^dlq\.|[._-]dl[qt]$/i, "");
    const isLeftOver = run.replayed > 0 && run.topics[0].topic !== namesake; // an earlier replay may have left it unticked
    const isChoice = run.topics.length > 1 || isLeftOver;
    const destination = ({ topic, records, problem }) => {
      const howMany = count(records, "record");
      if (problem) return h("p", { class: "note error" }, `${howMany} cannot be written to `, h("b", {}, topic), `: ${problem}.`);
      if (isChoice) return tick(`${topic}: ${howMany}`, { value: topic, checked: topic === namesake, onchange: () => this.#offerToWrite(run) });
      return h("p", { class: "note" }, `${howMany} will be written to `, h("b", {}, topic), ".");
    };

    return [isChoice && h("p", { class: "note warning" }, "Tick only the topics that you expect: a producer can put any topic into a header."),
      run.topics.map(destination)];
  }

  /** @param {Run} run */
  #showPreview(run) {
    const warnings = [
      run.replaysUnknown && `Some of these may have been replayed before. That cannot be checked: ${run.replaysUnknown}.`,
      run.notRecorded && `This replay will not be recorded, so a later one would write these records again: ${run.notRecorded}.`,
      this.verb === "Replay" && run.options.include_replayed && "Letters that were replayed before are written again, even if you also replay their copies that failed again.",
      run.returned && `Left out: ${count(run.returned, "record")} that failed again after an earlier replay.`,
      run.noOrigin && `Left out: ${count(run.noOrigin, "record")} without a header that names the original topic.`,
      run.noContent && `Left out: ${count(run.noContent, "dead letter")} without a copy of the record. Its headers say where the record is.`,
      run.heldBack && `Left out: ${run.heldBack}.`,
      run.isDamaged && "Some records are damaged, and are left out.",
      ...this.#caveats,
    ];
    this.#show(sum(run.topics, "records") ? this.#listDestinations(run) : h("p", { class: "note" }, "There is nothing to write."),
      run.replayed > 0 && h("p", { class: "note" }, `Left out: ${count(run.replayed, "record that was", "records that were")} already replayed.`),
      warnings.filter(Boolean).map((text) => h("p", { class: "note warning" }, text)));
  }

  /**
   * Writes until the end, a failure, or the user stops it. A request is never cancelled, because its outcome would not be known.
   * @param {Run} run
   */
  async #write(run) {
    const failures = run.failed.length, warnOnLeaving = (event) => event.preventDefault();
    let error = null;
    this.#isStopped = false;
    this.inputs.disabled = true;
    this.cancel.textContent = "Close";
    this.#offer(["Writing…", async () => {}], ["Stop", () => (this.#isStopped = true)]);

    addEventListener("beforeunload", warnOnLeaving);
    while (run.pending.length && run.failed.length === failures && !error && !this.#isStopped) {
      const written = sum(run.topics, "written");
      this.#show(h("p", {}, meter(written / this.#expected, "written"), h("span", {}, `${number(written)} of ${count(this.#expected, "record")}`)));
      error = await run.step().catch((e) => e);
    }
    removeEventListener("beforeunload", warnOnLeaving);

    const isUnknown = Boolean(error) && !(error instanceof Refused);
    const returns = this.verb === "Replay" && !error && (await this.#findReturns(run));
    this.#show(this.#describe(run, error, isUnknown), returns);
    this.#offerNextStep(run, isUnknown);

    if (this.box.open) return;
    if (!run.pending.length && !run.failed.length && !this.#hasRemarks(run) && !run.notRecorded) return note(this.#output.firstChild.textContent);
    document.body.append(this.box); // it was closed half-way, and the user must learn how far it came
    this.box.showModal();
  }

  /** @param {Run} run */
  #hasRemarks(run) {
    return this.#caveats.length > 0 || run.repeated > 0;
  }

  /**
   * @param {Run} run
   * @param {boolean} isUnknown continuing could write records twice
   */
  #offerNextStep(run, isUnknown) {
    const goOn = () => this.#write(run);
    const retry = () => {
      run.retryFailed();
      return goOn();
    };

    this.cancel.hidden = isUnknown || !(run.pending.length || run.failed.length);
    if (this.cancel.hidden) this.#offer(["Close", async () => this.box.close()]);
    else if (!run.failed.length) this.#offer(["Continue", goOn]);
    else this.#offer(["Retry the failed records", retry], run.pending.length ? ["Continue without them", goOn] : undefined);
  }

  /**
   * @param {Run} run
   * @param {?Error} error of the last request
   * @param {boolean} isUnknown whether that request may have written something
   */
  #describe(run, error, isUnknown) {
    const written = sum(run.topics, "written"), isComplete = written === this.#expected && !run.pending.length && !this.#hasRemarks(run);
    const overtaken = Math.max(run.replayed - this.#replayedBefore, 0);
    const vanished = run.pending.length ? 0 : this.#expected - written - overtaken - sum(run.failed, "records");
    const failures = (isInDoubt) => run.failed.filter((f) => f.in_doubt === isInDoubt)
      .map((f) => `${place(f.partition, f.first, f.last)} (${count(f.records, "record")} for ${f.topic}): ${f.message}`);
    const destinations = run.topics.filter((to) => to.written)
      .map((to, i, all) => [all.length > 1 && `${i ? "," : ":"} ${number(to.written)}`, " to ", h("a", { href: `#/topics/${url(to.topic)}/messages` }, to.topic)]);

    return [
      h("p", { class: isComplete ? "note good" : "note warning" }, `Wrote ${isUnknown ? "at least " : ""}${number(written)} of ${count(this.#expected, "record")}`, destinations, "."),
      error && h("p", { class: "note error" }, error.message),
      written > 0 && run.notRecorded && h("p", { class: "note warning" }, `This replay could not be recorded, so a later one may write these records again: ${run.notRecorded}.`),
      overtaken > 0 && h("p", { class: "note warning" }, `Left out: ${count(overtaken, "record")} that another replay has written since the preview.`),
      run.repeated > 0 && h("p", { class: "note warning" }, `${count(run.repeated, "record was", "records were")} written twice, because another replay ran at the same time.`),
      vanished > 0 && h("p", { class: "note warning" }, `${count(vanished, "record")} of the preview could no longer be read from ${this.topic}.`),
      run.otherTopics > 0 && h("p", { class: "note warning" }, `Left out: ${count(run.otherTopics, "record")} for other topics.`),
      listing("Not written", failures(false)),
      listing("Perhaps written, so a retry may write them twice", failures(true)),
      listing(isUnknown ? "The last request got no answer, so some of these may be written" : "Not tried yet", run.pendingPlaces()),
      this.#caveats.map((text) => h("p", { class: "quiet" }, text)),
    ];
  }

  /**
   * Counts the records of this replay that are dead letters again. Validation returns them at once; a consumer takes its time.
   * @param {Run} run
   */
  async #findReturns(run) {
    if (!sum(run.topics, "written")) return null;

    const query = { header: `ottla.replay=${run.options.label}` }, href = `#/topics/${url(this.topic)}/messages?${new URLSearchParams(query)}`;
    const search = new Run(this.path, { include_replayed: true }, { query, after: run.whole.before, before: run.whole.before.replace(/\d+/g, LAST_OFFSET) });
    try {
      while (search.pending.length && !this.#isStopped) await search.step();
    } catch {
      // The link below tells the same.
    }

    if (!search.returned) return h("p", {}, "Records that fail again come back to this topic. ", h("a", { href }, "Look for them"));
    return h("p", { class: "note error" }, `${count(search.returned, "record has", "records have")} already failed again, and come back to this topic. `, h("a", { href }, "Show them"));
  }
}

const keepTimes = () => tick("Keep the original times; retention may then delete old records at once", { name: "keep_timestamps" });

/**
 * @param {string} topic
 * @param {[string, Range][]} scopes
 */
export async function copyRecords(topic, scopes) {
  const names = h("datalist", { id: "copy-topics" });
  const { box } = new CopyDialog(topic, "Copy", scopes, [
    field("To topic", { name: "to", required: true, list: names.id, autocomplete: "off" }), names,
    tick("Keep each record's partition; otherwise its key decides", { name: "keep_partitions" }), keepTimes(),
  ]);
  box.querySelector("[name=to]").focus();

  const topics = await v3("topics").then(ask).catch(() => ({ data: [] })); // a name can be typed without the list
  for (const { topic_name: name, is_internal: isInternal } of topics.data) if (!isInternal && name !== topic) names.append(h("option", { value: name }));
}

/**
 * @param {string} topic
 * @param {[string, Range][]} scopes
 * @param {boolean} includesReturned the user has picked out records that failed again
 * @returns {HTMLDialogElement}
 */
export function replayRecords(topic, scopes, includesReturned) {
  const { box, main } = new CopyDialog(topic, "Replay", scopes, [
    tick("Only those not yet replayed", { name: "only_new", checked: true }),
    tick("Include records that failed again after an earlier replay", { name: "include_returned", checked: includesReturned }),
    tick("Use the original partitions", { name: "keep_partitions", checked: true }), keepTimes(),
    h("p", { class: "quiet" }, "Every consumer of the original topic gets the records. The dead letters stay in this topic."),
  ]);
  main.click();
  return box;
}
