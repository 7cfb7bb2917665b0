// What a topic holds, for the list of topics and for its own page: size, records, retention and schema.
import { link, TYPES } from "./schemas.js";
import { ask, bytes, h, lines, number, url } from "./ui.js";
import { duration } from "./why.js";

/** @typedef {{records?: ?string, transactional?: boolean, committed?: number, configs: Record<string, string>, schemas?: {subject: string, type: string, version: number}[]}} Contents */

/** @type {Contents} */
export const UNKNOWN = { configs: {} };

/**
 * Asks the cluster and the registry. What either does not tell is left out.
 * @param {string} [topic] none: all topics
 * @returns {Promise<Map<string, Contents>>}
 */
export async function askContents(topic) {
  const [all, subjects] = await Promise.all([`/api/contents${topic ? `?topic=${url(topic)}` : ""}`, "/api/subjects"].map((path) => ask(path).catch(() => null)));
  const present = subjects && new Map(subjects.filter((s) => !s.deleted).map((s) => [s.subject, s]));
  const schemasOf = (name) => present && [`${name}-value`, `${name}-key`].flatMap((subject) => present.get(subject) ?? []);
  return new Map((all ?? []).map((t) => [t.topic, { ...t, schemas: schemasOf(t.topic) }]));
}

/** @param {Contents} contents */
export const isOnlyCompacted = ({ configs }) => configs["cleanup.policy"] === "compact";

/** @param {Contents} contents */
const isCompacted = ({ configs }) => Boolean(configs["cleanup.policy"]?.includes("compact"));

/**
 * @param {number} n bytes; -1: not known
 * @param {boolean} isPartial
 */
export const size = (n, isPartial) => (isPartial && n >= 0 ? h("span", { title: "Some brokers did not report their size." }, `≥ ${bytes(n)}`) : bytes(n));

const COUNTED_OFFSETS = 10000, COUNTED_BYTES = 4 << 20; // a larger topic is not read just to count it

/**
 * Gives a function that counts the committed records of a small topic with transactions, by reading it. It reads again only when the topic has
 * changed, and gives undefined if there is no such count.
 * @param {string} topic
 * @param {AbortSignal} left
 * @returns {(contents: Contents, partitions: {size: number, tier?: {remote_size: number}}[]) => Promise<number | undefined>}
 */
export function committedCounter(topic, left) {
  let countedState, committed;
  return async (contents, partitions) => {
    if (!partitions.length || partitions.some((p) => p.size < 0 || p.tier?.remote_size)) return undefined; // it may be of any size
    const size = partitions.reduce((sum, p) => sum + p.size, 0), state = JSON.stringify([contents.records, partitions]);
    if (!contents.transactional || !contents.records || Number(contents.records) > COUNTED_OFFSETS || size > COUNTED_BYTES) return undefined;
    if (state === countedState) return committed;

    // No record has this offset, so the answer has only the number of those that were read.
    let last = {};
    await lines(`/api/topics/${url(topic)}/messages?from=start&where=offset<0&key_decoder=text&value_decoder=text`, left, (line) => (last = line)).catch(() => {});
    const isWhole = last.end === "all" && !last.missing && !last.unconfirmed && !last.damaged && !last.held_back;
    [countedState, committed] = [state, isWhole ? last.seen : undefined];
    return committed;
  };
}

/** @param {Contents} contents */
export function records(contents) {
  if (contents.committed !== undefined) return h("span", { title: "The committed records, without transaction markers and aborted records." }, number(contents.committed));

  const title = "Counted by offsets, which include transaction markers, records that compaction has removed, and invalid ones that became dead letters.";
  const hasGaps = contents.transactional || isCompacted(contents) || contents.configs["ottla.invalid.records"] === "dead-letter";
  return h("span", { title }, hasGaps && Number(contents.records) > 0 && "≤ ", number(contents.records));
}

/**
 * For sorting: how long records are kept, in ms; -1: not known.
 * @param {Contents} contents
 */
export function retentionMs({ configs }) {
  if (!("retention.ms" in configs)) return -1;
  return configs["cleanup.policy"].includes("delete") && Number(configs["retention.ms"]) >= 0 ? Number(configs["retention.ms"]) : Infinity;
}

/** @param {Contents} contents */
export function retention(contents) {
  const ms = retentionMs(contents), { "cleanup.policy": policy, "retention.bytes": most } = contents.configs;
  if (ms < 0) return "–";

  const limits = [];
  if (ms < Infinity) limits.push(ms < 1000 ? `${ms} ms` : duration(ms / 1000));
  if (policy.includes("delete") && Number(most) >= 0) limits.push(`${bytes(Number(most))} per partition`);
  return [isCompacted(contents) && "compacted", limits.join(" or ")].filter(Boolean).join(", ") || "forever";
}

/** @param {Contents} contents */
export function schema({ schemas, configs }) {
  const [first] = schemas ?? [];
  const isValidated = Object.entries(configs).some(([name, value]) => name.endsWith(".validation") && value && !/^(none|false)$/i.test(value));
  const name = first && `${first.subject.endsWith("-key") ? "key: " : ""}${TYPES[first.type] ?? first.type} v${first.version}`;

  return [first ? h("a", { href: link(first.subject) }, name) : h("span", { class: "quiet" }, schemas ? "none" : "–"),
    isValidated && h("span", { class: "tag good" }, "validated")];
}
