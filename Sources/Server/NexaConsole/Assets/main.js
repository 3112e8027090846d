// The entry point: finds out who the user is, then shows the log-in form or the console.

import { ApiError, connection, fetchJson } from "./core/api.js";
import { fill, h } from "./core/dom.js";
import { session, setAuthorization } from "./core/session.js";
import { showFrame } from "./shell/frame.js";
import { logIn, logInAgain } from "./shell/login.js";
import { errorState } from "./ui/layout.js";

const app = /** @type {HTMLElement} */ (document.getElementById("app"));

async function start() {
  try {
    Object.assign(session, await fetchJson("GET", "/auth/session"));
  } catch (error) {
    if (!(error instanceof ApiError && error.status === 401)) {
      return fill(app, h("main.login", errorState(error, start)));
    }
    setAuthorization(null);
    await logIn(app);
  }
  connection.addEventListener("unauthenticated", logInAgain);
  showFrame(app);
}

start();
