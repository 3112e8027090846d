// Code that connects to this node, for each client. It never contains a password.

import { fill, h } from "../core/dom.js";
import { session } from "../core/session.js";
import { copyButton, segmented } from "../ui/controls.js";
import { openDialog } from "../ui/dialog.js";
import { card } from "../ui/layout.js";

function snippets() {
  const { username } = session, isSecure = location.protocol === "https:";
  const user = encodeURIComponent(username ?? "").replace(/'/g, "%27");
  const address = `nexadb${isSecure ? "s" : ""}://${user && `${user}:PASSWORD@`}${location.hostname}:6970`;
  const api = new URL("..", location.href).href;
  const quoted = username ? `'${username.replace(/'/g, "'\\''")}'` : "";
  const login = quoted && ` --user ${quoted}`;
  return {
    Python: `# In a checkout of NexaDB: pip install ./clients/python
from nexadb import NexaClient

with NexaClient("${address}") as db:
    db.create("cities", {"name": "Lisbon", "population": 545_000})
    print(db.query("cities", {"population": {"$gt": 500_000}}))`,
    JavaScript: `// In a checkout of NexaDB: npm install ./clients/javascript
import { NexaClient } from "nexaclient";

const db = new NexaClient("${address}");
await db.create("cities", { name: "Lisbon", population: 545_000 });
console.log(await db.query("cities", { population: { $gt: 500_000 } }));
await db.disconnect();`,
    Swift: `// Depend on the product NexaClient of the NexaDB package.
import NexaClient

let db = try NexaClient("${address}")
defer { db.close() }
try await db.create("cities", ["name": "Lisbon", "population": 545_000])
print(try await db.query("cities", ["population": ["$gt": 500_000]]))`,
    curl: `curl${login} '${api}collections/cities?keep_types=true' \\
  -H 'Content-Type: application/json' -d '{"name": "Lisbon", "population": 545000}'
curl${login} -G ${api}collections/cities -d keep_types=true \\
  --data-urlencode 'filter={"population": {"$gt": 500000}}'`,
    Shell: `nexadb shell --keep-types --host ${location.hostname} --port 6970${isSecure ? " --tls" : ""}${login} \\
  -e 'db.cities.insert({name: "Lisbon", population: 545000})' \\
  -e 'db.cities.find({population: {$gt: 500000}})'`,
  };
}

function connectPanel() {
  const all = snippets(), code = h("pre.code.snippet", { tabindex: 0 }, all.Python);
  const names = /** @type {(keyof all)[]} */ (Object.keys(all));
  return h("div.stack.tight",
    h("div.row.nowrap", segmented("Client", names, "Python", (name) => fill(code, all[name])),
      h("span.grow"), copyButton(() => code.textContent ?? "", "Copy the code")),
    code,
    location.port !== "6969" &&
    h("p.muted.small", "6970 is the default port of the binary protocol. This node's may differ: see its start line."));
}

export const connectCard = () => card({ title: "Connect an application" }, h("div.card-body", connectPanel()));

export function openConnect() {
  openDialog({ title: "Connect an application", wide: true, body: connectPanel() });
}
