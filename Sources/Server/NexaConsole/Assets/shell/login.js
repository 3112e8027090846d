// Logging in with a password or an API key, and logging out.

import { fetchJson } from "../core/api.js";
import { fill, h } from "../core/dom.js";
import { basicAuthorization, session, setAuthorization } from "../core/session.js";
import { field, input, segmented, whileBusy } from "../ui/controls.js";
import { openDialog } from "../ui/dialog.js";
import { errorNotice } from "../ui/layout.js";

function credentialFields() {
  const username = input({ required: true, autocomplete: "username", value: session.username });
  const password = input({ required: true, type: "password", autocomplete: "current-password" });
  const key = input({ required: true, type: "password", pattern: "\\s*[!-~]+\\s*" });
  const byPassword = [field("Username", username), field("Password", password)];
  const byKey = field("API key", key);
  const fields = h("div.stack", byPassword);
  const method = segmented("Log in with", ["Password", "API key"], "Password",
    (choice) => fill(fields, choice === "Password" ? byPassword : byKey));
  async function submit() {
    const value = key.isConnected
      ? `Bearer ${key.value.trim()}`
      : basicAuthorization(username.value, password.value);
    const user = await fetchJson("GET", "/auth/session", { headers: { Authorization: value } });
    Object.assign(session, user);
    setAuthorization(value);
  }
  return { body: [h("div", method), fields], submit, username };
}

/**
 * Shows the log-in page until the node accepts the credentials.
 * @param {HTMLElement} app
 * @returns {Promise<void>}
 */
export function logIn(app) {
  const { body, submit, username } = credentialFields();
  const problem = h("div.stack"), go = h("button.button.primary", "Log in");
  return new Promise((resolve) => {
    /** @param {Event} event */
    function onsubmit(event) {
      event.preventDefault();
      whileBusy(go, () => submit().then(resolve), (error) => fill(problem, errorNotice(error)));
    }
    fill(app, h("main.login", h("form.card.stack", { onsubmit },
      h("img", { src: "logo.svg", alt: "", width: 36, height: 36 }),
      h("div", h("h1", "Log in to NexaDB"), h("p.muted", location.host)), body, problem, go)));
    username.focus();
  });
}

/** Asks over the open page, so that the same user loses no unsaved text. */
export async function logInAgain() {
  if (session.expired) return;
  session.expired = true;
  setAuthorization(null);
  const before = JSON.stringify(session), { body, submit } = credentialFields();
  const text = h("p.muted", "The node no longer accepts this session.");
  const dialog = openDialog({ title: "Log in again", body: [text, body], submit: "Log in", onSubmit: submit });
  if (!await dialog.closed) logOut();
  else if (JSON.stringify(session) !== before) location.reload();
  else session.expired = false;
}

/** Reloads, so that nothing of the user's data stays in memory. */
export function logOut() {
  setAuthorization(null);
  location.reload();
}
