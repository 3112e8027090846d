'use strict';

/** The driver for the shared tests of moves and of administrative calls: see "The harness" in clients/conformance/README.md. */

const { it } = require('node:test');
const assert = require('node:assert/strict');
const { spawn } = require('node:child_process');
const { once } = require('node:events');
const path = require('node:path');
const { createInterface } = require('node:readline');
const { NexaClient } = require('..');
const { Administration } = require('../src/administration');
const { root } = require('./support/node');

const OPTION_NAMES = {
  expire_after: 'expireAfterSeconds',
  api_key_ttl_s: 'apiKeyTTLSeconds',
  api_key_overlap_s: 'apiKeyOverlapSeconds',
  new_api_key: 'newAPIKey',
};
const camel = (name) => name.replace(/_(.)/g, (_, letter) => letter.toUpperCase());

/** Makes an administrative call. The arguments that are no parameters of its method are options. */
async function call(db, { call: name, collection, database, arguments: fields = {} }) {
  if (name === 'kill_operation') return db.killOperation({ id: fields.operation, node: db.hosts[0].address });
  const options = { collection: fields.all_databases ? undefined : collection, database };
  for (const [field, value] of Object.entries(fields)) {
    options[OPTION_NAMES[field] ?? camel(field)] = field === 'resume_after' ? Buffer.from(value, 'hex') : value;
  }
  const parameters = /\((.*)options = none\)/.exec(Administration.prototype[camel(name)])[1].match(/\w+/g) ?? [];
  const others = Object.entries(options).filter(([option, value]) => value !== undefined && !parameters.includes(option));
  const given = parameters.map((parameter) => options[parameter] ?? (parameter === 'database' ? db.database : undefined));
  return db[camel(name)](...given, Object.fromEntries(others));
}

/** Adds a document to a writer of a client, which is opened with the first one and closed after the last. */
async function write({ writers }, { op, key, last }, open, add) {
  const writer = writers[op] ??= await open();
  await add(writer, { _id: key });
  if (!last) return;
  delete writers[op];
  await writer.close();
}

/** @param {{db: object, writers: object, streams: object}} client its `db` may be a transaction @param {object} step */
async function perform(client, step) {
  const { db, streams } = client;
  const { collection: name, database, key, filters = {} } = step;
  const collection = name && db.collection(name, { database });
  const operations = {
    close: () => db.close(),
    get: () => db.get(name, key, { database }),
    getMany: () => db.getMany(name, step.keys, { database }),
    create: () => db.create(name, step.data, { database }),
    update: () => db.update(name, key, step.updates, { database }),
    count: () => collection.countDocuments(filters),
    find: () => collection.find(filters, { batchSize: step.batchSize }).toArray(),
    aggregate: () => collection.aggregate(step.pipeline).toArray(),
    textSearch: () => collection.textSearch(step.text),
    vectorSearch: () => collection.vectorSearch(step.vector),
    createIndex: () => collection.createIndex(step.field),
    async updateMany() {
      const { matchedCount: matched, modifiedCount: modified } = await collection.updateMany(filters, step.updates);
      return { matched, modified };
    },
    async pages() {
      const pages = [];
      for await (const { documents } of collection.pages(filters, { size: step.size })) pages.push(documents.map(({ _id }) => _id));
      return pages;
    },
    transaction: () =>
      db.transaction(async (tx) => {
        const results = [];
        for (const statement of step.steps) results.push(await perform({ db: tx }, { database, ...statement }));
        return results;
      }, { readOnly: step.readOnly, maxAttempts: step.maxAttempts }),
    feed: () =>
      write(client, step, () => collection.channel('main', { batchSize: 2 }), (channel, document) => {
        channel.insert(document);
        return channel.advance(key);
      }),
    load: () => write(client, step, () => collection.bulk({ batchSize: 2 }), (bulk, document) => bulk.put(document)),
    async openStream() {
      const { consumer, live, eventFilters } = step;
      streams[step.stream] = await collection.watch({ consumer, live, eventFilters }).ready();
    },
    async next() {
      const { operationType, documentKey, fullDocument } = await streams[step.stream].next();
      return { operation: operationType, key: documentKey?._id ?? null, document: fullDocument ?? null };
    },
    ack: () => streams[step.stream].ack(),
    closeStream: () => streams[step.stream].close(),
    call: () => call(db, step),
  };
  return await operations[step.op]();
}

for (const suite of ['moves', 'administration']) {
  it(`the shared tests of ${suite}`, async (t) => {
    const harness = spawn(path.join(root, 'clients/conformance/harness.sh'), [suite], { stdio: ['pipe', 'pipe', 'inherit'] });
    const clients = new Map();
    t.after(() => Promise.all([...clients.values()].map(({ db }) => db.close({ graceMS: 0 }))));
    const run = async (step) => {
      if (step.op !== 'connect') return await perform(clients.get(step.client), step);
      clients.set(step.client, { db: new NexaClient(step.uri), writers: {}, streams: {} });
    };
    // A step may end after the harness has.
    harness.stdin.on('error', (error) => assert.equal(error.code, 'EPIPE'));
    createInterface({ input: harness.stdout }).on('line', async (line) => {
      const step = JSON.parse(line);
      const outcome = await run(step).then(
        (result) => ({ result: result ?? null }),
        (error) => ({ error: { code: error.code ?? null, message: error.message } }),
      );
      harness.stdin.write(`${JSON.stringify({ id: step.id, ...outcome })}\n`);
    });
    assert.deepEqual(await once(harness, 'exit'), [0, null]);
  });
}
