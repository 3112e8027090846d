// Shows the code that connects a client to this node, for a collection of the user's choice.

import { fetchJson } from "../core/api.js";
import { catalog } from "../core/catalog.js";
import { fill, h, uniqueId } from "../core/dom.js";
import { canWrite, session } from "../core/session.js";
import { copyButton, field, input, segmented } from "../ui/controls.js";
import { openDialog } from "../ui/dialog.js";
import { card, notice } from "../ui/layout.js";
import { nameProblem, snippets } from "./snippets.js";

/** @typedef {{database: string, collection: string}} Target */

const TITLE = "Connect an application";

/** @param {Target} [target] */
async function connectPanel(target) {
  /** @type {{port: number, tls: boolean, role: string}} */
  const { port, tls, role } = await fetchJson("GET", "/status");
  const isFollower = role !== "single" && role !== "leader", { username } = session;
  // The origin leaves out a user and password that the page's URL may have.
  const api = new URL("..", location.origin + location.pathname).href;
  const databases = h("datalist", { id: uniqueId() }, [...catalog.keys()].map((value) => h("option", { value })));
  const collections = h("datalist", { id: uniqueId() });
  const first = catalog.has("default") ? "default" : [...catalog.keys()][0] ?? "default";
  const databaseInput = input({ value: target?.database ?? first, list: databases.id, oninput: draw });
  const collectionInput = input({ value: target?.collection ?? "cities", list: collections.id, oninput: draw });
  const code = h("pre.code.snippet", { tabindex: 0 }), notes = h("div.stack.tight");
  let client = "Python";

  function programs() {
    const database = databaseInput.value, collection = collectionInput.value;
    // Example data goes into no existing collection. A follower's gateway takes no write.
    const inserts = !catalog.get(database)?.includes(collection) && canWrite(database, collection) &&
      !(isFollower && client === "curl");
    return snippets({ host: location.hostname, port, tls, api, username, database, collection, inserts });
  }

  function draw() {
    const problem = nameProblem(client, databaseInput.value, collectionInput.value);
    const isCommand = client === "Shell" || client === "curl";
    fill(collections, catalog.get(databaseInput.value)?.map((value) => h("option", { value })));
    fill(code, !problem && programs()[client]);
    code.hidden = Boolean(problem);
    fill(notes, problem
      ? notice("warn", problem)
      : [
        username && (isCommand ? "It asks for your password." : "Replace PASSWORD with yours, percent-encoded."),
        client === "curl" ? api.startsWith("https:") && "With a private CA, add --cacert FILE."
          : tls && "With a private CA, add ?tlsCAFile=FILE to the address.",
        role !== "single" && (client === "curl" ? "Send writes to the leader's HTTP port."
          : "The client discovers the leader from this node's address."),
        client !== "curl" && `The node listens on port ${port}. Behind a proxy or a port mapping, the address may differ.`,
      ].map((text) => text && h("p.muted.small", text)));
  }

  const clients = segmented("Client", Object.keys(programs()), client, (choice) => (client = choice, draw()));
  clients.classList.add("wrapping");
  draw();
  return h("div.stack",
    h("div.grid.names", field("Database", databaseInput), field("Collection", collectionInput)), databases, collections,
    h("div.stack.tight",
      h("div.row.nowrap", clients, h("span.grow"), copyButton(() => code.textContent ?? "", "Copy the code")),
      code, notes));
}

export const connectCard = async () => card({ title: TITLE }, h("div.card-body", await connectPanel()));

/** @param {Target} [target] */
export async function openConnect(target) {
  openDialog({ title: TITLE, wide: true, body: await connectPanel(target) });
}
