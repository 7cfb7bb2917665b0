// Who uses the console: the login form, single sign-on, and the user's corner of the header.
import { ask, attempt, h } from "./ui.js";

/**
 * What /api/session has said. It is filled before any screen is drawn.
 * @type {{login: boolean, user: string | null, read_only: boolean}}
 */
export const session = { login: false, user: null, read_only: false };

const corner = document.getElementById("who");

async function logOut() {
  await ask("/api/session", "DELETE");
  document.dispatchEvent(new Event("logged-out"));
}

/**
 * Fills `session`, and shows it in the header.
 * @returns {Promise<boolean>} false: the visitor has to log in.
 */
export async function loadSession() {
  try {
    Object.assign(session, await ask("/api/session"));
  } catch (e) {
    return e.status !== 401; // the screen reports any other error
  }

  corner.replaceChildren();
  if (session.read_only) corner.append(h("span", { class: "tag warn", title: "This console changes nothing in the cluster." }, "Read-only"), " ");
  if (session.user) corner.append(h("span", {}, session.user), " ", h("button", { class: "plain", onclick: () => attempt(logOut) }, "Log out"));
  return true;
}

/**
 * Replaces what `parent` shows with the login form.
 * @param {HTMLElement} parent
 * @param {() => Promise<void>} loggedIn is called after a login with a password.
 */
export async function showLogin(parent, loggedIn) {
  corner.replaceChildren();

  const trouble = h("div", { class: "note error", role: "alert", hidden: true });
  const form = h("form", { class: "card login" }, h("h1", {}, "Log in to Kafka"),
    h("p", { class: "quiet" }, "Use your Kafka user name and password. You see what your ACLs allow."),
    h("label", {}, "Name", h("input", { name: "user", autocomplete: "username", required: true })),
    h("label", {}, "Password", h("input", { name: "password", type: "password", autocomplete: "current-password", required: true })),
    trouble, h("button", { class: "main" }, "Log in"));
  form.onsubmit = async (event) => {
    event.preventDefault();
    try {
      await ask("/api/session", "POST", Object.fromEntries(new FormData(form)));
      await loggedIn();
    } catch (e) {
      trouble.textContent = e.message;
      trouble.hidden = false;
    }
  };

  parent.replaceChildren(form);
  form.elements.user.focus();
}
