// Keeps a screen true while it is open. A page that is hidden asks nothing, and one whose questions take long asks seldom.
import { h, note, redraw } from "./ui.js";

const PAUSE = 5000, PAUSE_MOST = 30000; // ms between two polls
const SETTLE = [300, 1000]; // a broker hears of a change later than the controller's answer, so the first polls after one come sooner

const polls = new Set();
const troubles = new Map(); // the error of each poll whose last attempt has failed

/** Everything that is live asks again now. */
export const refresh = () => polls.forEach((poll) => poll.now());

/** The reader has changed something: says what, and shows the result. */
export function changed(text) {
  note(text);
  for (const poll of polls) poll.soon = [...SETTLE];
  refresh();
}

function tell(poll, trouble) {
  if (trouble) troubles.set(poll, trouble);
  else troubles.delete(poll);
  const stale = document.getElementById("stale");
  stale.hidden = !troubles.size;
  redraw(stale, troubles.size ? `This page is out of date: ${troubles.values().next().value.message}` : null);
}

/**
 * Calls step() now, and again and again until the signal `left` comes. Resolves after the first call, and fails if that does. After a later failure
 * the old figures stay, under a warning.
 * @param {number | (() => number)} pause ms between calls
 */
export async function live(left, step, pause = PAUSE) {
  let timer, busy = false, wanted = false;
  const poll = { soon: [] };
  const plan = (began) => {
    const usual = Math.max(typeof pause === "function" ? pause() : pause, Math.min(10 * (performance.now() - began), PAUSE_MOST));
    if (!left.aborted) timer = setTimeout(poll.now, wanted ? 0 : poll.soon.shift() ?? usual);
    busy = wanted = false;
  };
  poll.now = async () => {
    if (busy) return (wanted = true);
    clearTimeout(timer);
    if (document.hidden) return;
    busy = true;
    const began = performance.now();
    const trouble = await step().then(() => null, (e) => e);
    if (left.aborted) return;
    if (trouble?.status === 401) return document.dispatchEvent(new Event("logged-out"));
    tell(poll, trouble);
    plan(began);
  };
  const began = performance.now();
  await step();
  if (left.aborted) return;
  polls.add(poll);
  left.addEventListener("abort", () => {
    clearTimeout(timer);
    polls.delete(poll);
    tell(poll, null);
  });
  plan(began);
}

/**
 * A live part of a screen that comes when it is ready, and fails by itself. step() fills `content`.
 * @param {number | (() => number)} pause as for live()
 */
export function panel(left, content, step, pause = PAUSE) {
  const instead = h("div", { class: "scroll empty busy" }, "Asking the cluster…");
  const inside = h("div", { hidden: true }, content);
  live(left, async () => {
    const trouble = await step().then(() => null, (e) => e);
    if (trouble?.status === 401) throw trouble;
    inside.hidden = Boolean(trouble);
    instead.hidden = !trouble;
    instead.classList.remove("busy");
    redraw(instead, trouble?.status === 403 ? "Your ACLs do not let you see this." : trouble?.message);
  }, pause).catch(() => document.dispatchEvent(new Event("logged-out")));
  return h("div", {}, instead, inside);
}

/**
 * A part of a screen that is rebuilt when its subject changes. In show(subject, make), make(signal) gives the content, and the signal comes
 * when that is replaced. Subjects are compared as JSON.
 * @param {AbortSignal} left
 */
export function remade(left) {
  const box = h("div");
  let shown, replaced;

  function show(subject, make) {
    if (replaced && JSON.stringify(subject) === shown) return;
    replaced?.abort();
    [shown, replaced] = [JSON.stringify(subject), new AbortController()];
    box.replaceChildren(h("div", {}, make(AbortSignal.any([left, replaced.signal])) || null));
  }
  return { box, show };
}

document.addEventListener("visibilitychange", refresh);
