// Disables the actions that the user may not take, and says why. This is a courtesy: the cluster and the web process decide.
//
// An element declares what it needs in `data-needs`. The cluster is asked when such an element appears, and until it has denied the
// operation, the element stays enabled. It is never `disabled`, because a keyboard or a finger could then not reach the reason.
import { session } from "./login.js";
import { ask, note, url } from "./ui.js";

const FRESH_MS = 10000;
const NAMES_MAX = 20; // of a longer selection, the rest is left to the cluster

/** @type {Map<string, {askedAt: number, denied: string[], resource?: string}>} by the path of the question */
const answers = new Map();

/** Forgets the rights of the previous user. */
export const resetRights = () => answers.clear();

/**
 * What is known now. If that is nothing, or old, the cluster is asked in the background.
 * @param {string} kind
 * @param {string} name
 */
function rightsOn(kind, name) {
  const path = `/api/rights/${kind}?name=${url(name)}`;
  const known = answers.get(path) ?? { askedAt: -Infinity, denied: [] };
  answers.set(path, known);

  if (performance.now() - known.askedAt > FRESH_MS) {
    known.askedAt = performance.now();
    ask(path).catch(() => ({ denied: [] })).then((answer) => {
      Object.assign(known, answer);
      markAll();
    });
  }
  return known;
}

/**
 * @param {string[]} need the arguments of needs()
 * @returns {?string} why the action is not available
 */
function obstacle([operation, kind, ...names]) {
  if (session.read_only) return "This console is read-only.";

  const rights = names.map((name) => rightsOn(kind, name));
  const lacking = rights.find((r) => r.denied.includes(operation));
  return lacking ? `You need the ${operation} permission on ${lacking.resource}.` : null;
}

/**
 * Properties for h() of an action that is not available now.
 * @param {?string} reason null: it is available
 */
export const unavailable = (reason) => ({ "aria-disabled": reason && "true", title: reason });

/**
 * Properties for h() of an action that changes something. Without arguments, only the read-only mode forbids it.
 * @param {string} [operation] as in an ACL: "Write", "AlterConfigs"
 * @param {"cluster" | "topic" | "group" | "subject"} [kind]
 * @param {string} [name]
 */
export function needs(operation, kind, name = "") {
  const need = operation ? [operation, kind, name] : [];
  return { "data-needs": JSON.stringify(need), ...unavailable(obstacle(need)) };
}

/**
 * The same for a button that stays on the page, and acts on a selection.
 * @param {HTMLElement} element
 * @param {string} operation
 * @param {"topic" | "subject"} kind
 * @param {string[]} names the operation is needed on each
 */
export function setNeeds(element, operation, kind, names) {
  element.dataset.needs = JSON.stringify([operation, kind, ...names.slice(0, NAMES_MAX)]);
  markAll();
}

function markAll() {
  for (const element of document.querySelectorAll("[data-needs]")) {
    const reason = obstacle(JSON.parse(element.dataset.needs));
    if ((reason ?? "") === element.title) continue;

    element.ariaDisabled = reason && "true";
    if (reason) element.title = reason;
    else element.removeAttribute("title");
  }
}

// An answer may arrive after an element was made, and before it is on the page.
new MutationObserver(markAll).observe(document.body, { childList: true, subtree: true });

// Enter in a form clicks its button, so this stops that too.
document.addEventListener("click", (event) => {
  const element = event.target.closest("[aria-disabled][title]");
  if (!element) return;

  event.preventDefault();
  event.stopPropagation();
  note(element.title, "warning");
}, { capture: true });
