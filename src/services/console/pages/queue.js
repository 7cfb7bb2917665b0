// What a share group's page has beyond that of other groups: charts, and its newest dead letters.
import { deck, units } from "./charts.js";
import { topicHistory } from "./history.js";
import { panel, remade } from "./live.js";
import { readable } from "./message_record.js";
import { isAllowed } from "./rights.js";
import { Refused, h, lines, number, table, time, url } from "./ui.js";

const LETTERS = 10;
const READ_MOST = 20000; // other groups may share the topic, and their letters are not read without end
const POINTS_MOST = 720;
const VALUE_SHOWN = 200; // characters

/** The nodes keep no history of a share group, so the page collects one while it is open. */
function backlog() {
  const charts = deck(null), chart = charts.add("Backlog, since you opened this page", units.count), points = [];
  const box = h("div", { class: "charts backlog", hidden: true }, chart.box);

  function add({ lag, queue }) {
    points.push({ ms: Date.now(), lag, waiting: queue?.waiting ?? null });
    if (points.length > POINTS_MOST) points.shift();

    const line = (name, key) => ({ name, values: points.map((point) => point[key]) });
    box.hidden = points.length < 2;
    charts.during(points[0].ms, 1000, points.length, points.map((point) => point.ms));
    chart.show([line("Lag", "lag"), ...(queue ? [line("Waiting for a retry", "waiting")] : [])]);
  }
  return { box, add };
}

/** The newest letters that match the filter. isCut: the search has stopped early. */
async function askLetters(topic, filter, left) {
  const letters = [], enough = new AbortController();
  let isCut = false;
  try {
    await lines(`/api/topics/${url(topic)}/messages?${filter}&limit=${LETTERS}`, AbortSignal.any([left, enough.signal]), (line) => {
      if (line.dead_letter) letters.push(line);
      if (line.missing || line.progress?.seen > READ_MOST) isCut = true;
      if (line.progress?.seen > READ_MOST) enough.abort();
    });
  } catch (e) {
    if (e.status !== 404 && !enough.signal.aborted) throw e; // the first letter creates the topic
  }
  return { letters, isCut };
}

/**
 * @param {string} group
 * @param {string} topic of its dead letters
 * @param {AbortSignal} left
 */
function deadLetters(group, topic, left) {
  const filter = new URLSearchParams({ header: `__dlq.errors.group=${group}` }), messages = `#/topics/${url(topic)}/messages`;
  const header = (letter, name) => letter.headers.findLast((x) => x.name === `__dlq.errors.${name}`)?.value?.text ?? "–";
  let isCut = false;
  const list = table("Dead letters", [
    { name: "Failed", class: "when", cell: (r) => h("a", { href: `${messages}?partition=${r.partition}&from=${r.offset}` }, time(r.timestamp)) },
    { name: "From", class: "name", cell: (r) => `${r.dead_letter.topic}, partition ${header(r, "partition")}, offset ${header(r, "offset")}` },
    { name: "Deliveries", number: true, class: "wide", cell: (r) => header(r, "delivery.count") },
    { name: "Reason", class: "name", cell: (r) => header(r, "message") },
    { name: "Value", class: "name mono wide", cell: (r) => (r.dead_letter.no_content ? h("span", { class: "quiet" }, "not copied") : readable(r.value, VALUE_SHOWN).slice(0, VALUE_SHOWN)) },
  ], [], () => (isCut ? "None was found in the part of the topic that was read." : "This group has no dead letters."));

  async function poll() {
    if (!(await isAllowed("Read", "topic", topic))) throw new Refused(403, `You need the Read permission on ${topic}.`);
    const found = await askLetters(topic, filter, left);
    isCut = found.isCut;
    list.update(found.letters);
  }
  return [h("div", { class: "bar" }, h("h2", {}, "Dead letters ", h("span", { class: "quiet" }, `the newest ${number(LETTERS)}`)),
    h("a", { class: "button", href: `${messages}?${filter}` }, "Show all, or replay")), panel(left, list.box, poll, 15000)];
}

/**
 * @param {AbortSignal} left
 * @returns {{box: HTMLElement, show: (group: Object) => void}} show takes each answer of /api/groups/NAME
 */
export function queueParts(left) {
  const past = remade(left), letters = remade(left), recent = backlog();

  function show(g) {
    const topics = [...new Set(g.partitions.map((p) => p.topic))], letterTopic = g.queue?.dead_letter_topic;
    past.show(topics, (signal) => topics.length > 0 && topicHistory("Records written", topics, signal));
    letters.show(letterTopic, (signal) => letterTopic && deadLetters(g.name, letterTopic, signal));
    recent.add(g);
  }
  return { box: h("div", {}, past.box, recent.box, letters.box), show };
}
