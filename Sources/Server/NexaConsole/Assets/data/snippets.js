// For each client, a program that connects to this node. It never contains a password.

/**
 * @typedef {object} Setting
 * @property {string} host As a URL has it: an IPv6 address is in brackets.
 * @property {number} port That of the binary protocol.
 * @property {boolean} tls
 * @property {string} api The URL of the HTTP API, with a final slash.
 * @property {string | null} username
 * @property {string} database It matches NAME, as does `collection`.
 * @property {string} collection
 * @property {boolean} inserts Whether the program inserts a document before it reads.
 */

/** The node's rule for names. A string literal of such a name is the same in all the languages. */
const NAME = /^[A-Za-z_][\w.-]{0,119}$/;

/**
 * Returns why a client has no program for these names, if it has none.
 * @param {string} client @param {string} database @param {string} collection
 */
export function nameProblem(client, database, collection) {
  if (!NAME.test(database) || !NAME.test(collection)) {
    return "A name is a letter or _, then letters, digits, _ . or -, up to 120 in all.";
  }
  return client === "PyMongo" && (database.includes(".") || /\.(\.|$)/.test(collection)) &&
    "PyMongo rejects a dot in a database's name, and two dots or a final one in a collection's. Use the Python client.";
}

/** @param {string} word Quoted for a POSIX shell. */
const quote = (word) => `'${word.replaceAll("'", "'\\''")}'`;

/** @param {Setting} setting @returns {Record<string, string>} */
export function snippets({ host, port, tls, api, username, database, collection, inserts }) {
  /** @param {string} password */
  const url = (password) =>
    `nexadb${tls ? "s" : ""}://${username ? `${encodeURIComponent(username)}${password}@` : ""}${host}:${port}/${database}`;
  const address = JSON.stringify(url(":PASSWORD")), name = JSON.stringify(collection);
  /** @param {string} lines */
  const insert = (lines) => inserts ? `\n${lines}` : "";
  const curl = `curl -sS${username ? ` --user ${quote(username)}` : ""}`;
  const resource = `${api}databases/${database}/collections/${collection}`;
  const shellCollection = `db.getCollection(${name})`;
  return {
    Python: `# In a checkout of NexaDB: pip install ./clients/python
from nexadb import NexaClient

with NexaClient(${address}) as db:
    collection = db.collection(${name})${insert(`    collection.insert_one({"name": "Lisbon", "population": 545_000})`)}
    for document in collection.find({}, limit=5):
        print(document)`,

    PyMongo: `# In a checkout of NexaDB: pip install './clients/python[pymongo]'
from nexadb.pymongo import MongoClient

with MongoClient(${address}) as client:
    collection = client[${JSON.stringify(database)}][${name}]${insert(`    collection.insert_one({"name": "Lisbon", "population": 545_000})`)}
    for document in collection.find({}).limit(5):
        print(document)`,

    JavaScript: `// In a checkout of NexaDB: npm install ./clients/javascript
import { NexaClient } from "nexaclient";

const db = new NexaClient(${address});
const collection = db.collection(${name});${insert(`await collection.insertOne({ name: "Lisbon", population: 545_000 });`)}
for await (const document of collection.find({}).limit(5)) {
  console.log(document);
}
await db.disconnect();`,

    Go: `// With a checkout of NexaDB:
// go mod edit -replace nexadb.example/nexadb=CHECKOUT/clients/go && go mod tidy
package main

import (
	"context"
	"fmt"
	"log"

	"nexadb.example/nexadb"
)

func main() {
	ctx := context.Background()
	client, err := nexadb.Connect(ctx, ${address})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	collection := nexadb.NewCollection[nexadb.M](client, ${name})${insert(`	if _, err := collection.Insert(ctx, nexadb.M{"name": "Lisbon", "population": 545_000}); err != nil {
		log.Fatal(err)
	}`)}
	documents, err := collection.Find(ctx, nexadb.M{}, nexadb.WithLimit(5)).Collect()
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(documents)
}`,

    Java: `// In a checkout of NexaDB: mvn -f clients/java install -DskipTests
// Then depend on io.nexadb:nexadb-client.
import io.nexadb.*;
import io.nexadb.options.QueryOptions;

public class Main {
    public static void main(String[] args) {
        try (NexaClient client = NexaClient.create(${address})) {
            NexaCollection<Document> collection = client.database().collection(${name});${insert(`            collection.insert(Document.of("name", "Lisbon").append("population", 545_000));`)}
            System.out.println(collection.find(Filters.all(), new QueryOptions().limit(5)).toList());
        }
    }
}`,

    Rust: `// With a checkout of NexaDB:
// cargo add nexadb --path CHECKOUT/clients/rust
// cargo add tokio --features macros,rt-multi-thread
use nexadb::{doc, Client, Document};

#[tokio::main]
async fn main() -> nexadb::Result<()> {
    let client = Client::connect(${address}).await?;
    let collection = client.collection::<Document>(${name});${insert(`    collection.insert(&doc! {"name": "Lisbon", "population": 545_000}).await?;`)}
    println!("{:?}", collection.find(doc! {}).limit(5).to_vec().await?);
    Ok(())
}`,

    Swift: `// Depend on the ${tls ? "products NexaClient and NexaClientTLS" : "product NexaClient"} of the NexaDB package.
import NexaClient${tls ? "\nimport NexaClientTLS" : ""}

let client = try NexaClient(${address})${tls ? " { $0.transport = NexaTLSTransport() }" : ""}
let collection = client.collection(${name})${insert(`try await collection.insert(["name": "Lisbon", "population": 545_000])`)}
print(try await collection.query([:], QueryOptions(limit: 5)))
client.close()`,

    Shell: `nexadb shell ${quote(url(""))} \\${insert(`  -e ${quote(`${shellCollection}.insertOne({name: "Lisbon", population: 545000})`)} \\`)}
  -e ${quote(`${shellCollection}.find({}).limit(5)`)}`,

    curl: (inserts
      ? `${curl} ${quote(resource)} \\
  -H 'Content-Type: application/json' -d '{"name": "Lisbon", "population": 545000}'\n`
      : "") + `${curl} ${quote(`${resource}?limit=5`)}`,
  };
}
