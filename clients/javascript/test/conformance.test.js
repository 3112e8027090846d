'use strict';

/** The tests that all clients share (clients/conformance): connection strings, cases with a node, and a misbehaving node. */

const { describe, it, before, after } = require('node:test');
const assert = require('node:assert/strict');
const { spawn, execFileSync } = require('node:child_process');
const { mkdtempSync, rmSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { createInterface } = require('node:readline');
const path = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');
const nexaclient = require('..');
const { startNode, root, python } = require('./support/node');
const { plain, holds } = require('./support/values');

const { NexaClient, parseAddress } = nexaclient;
const folder = path.join(root, 'clients/conformance');
const load = (name) => require(path.join(folder, name));

/** Whether the error has the class that the test case names. */
function isKind(error, kind = 'Nexa') {
  if (kind === 'IncompleteWrite') return error.changedCount > 0;
  const Class = nexaclient[`${kind}Error`];
  assert.ok(Class, `the client has no ${kind}Error`);
  return error instanceof Class;
}

describe('addresses', () => {
  for (const { description, uri, valid, mentions, warnings, ...expected } of load('uris.json')) {
    it(description, () => {
      if (!valid) {
        assert.throws(
          () => parseAddress(uri),
          (error) => error.code === 'CONFIGURATION' && error.message.toLowerCase().includes(mentions.toLowerCase()),
        );
        return;
      }
      const { warnings: told, ...parsed } = parseAddress(uri);
      assert.deepEqual(parsed, expected);
      assert.equal(told.length, warnings);
    });
  }
});

describe('cases', () => {
  let node;
  let db;
  before(async () => {
    node = await startNode();
    db = new NexaClient(`nexadb://${node.address}`);
  });
  after(async () => {
    await db?.disconnect();
    await node?.kill();
  });

  load('cases.json').forEach(({ name, steps }, index) => {
    it(name, async () => {
      const saved = { $c: `case${index}`, $d: `case${index}d` };
      await run(db, steps, saved);
    });
  });
});

async function run(db, steps, saved) {
  for (const step of steps) {
    if (step.op === 'withCursors') {
      const held = Array.from({ length: step.count }, () => db.find(plain(step.collection, saved), {}, { batchSize: 1 }));
      for (const cursor of held) await cursor.next();
      await run(db, step.steps, saved);
      for (const cursor of held) await cursor.close();
      continue;
    }
    if (step.op === 'concurrently') {
      await Promise.all(Array.from({ length: step.times }, () => run(db, step.steps, saved)));
      continue;
    }
    if (step.op === 'repeat') {
      for (let i = 0; i < step.times; i++) await run(db, step.steps, saved);
      continue;
    }
    const value = (name) => (step[name] === undefined ? undefined : plain(step[name], saved));
    const failure = step.error;
    if (failure !== undefined) {
      await assert.rejects(async () => perform(db, step, value, saved), (error) => {
        assert.ok(isKind(error, failure.kind), `${error.name} (${error.message}) is no ${failure.kind}`);
        if (failure.code !== undefined) assert.equal(error.code, failure.code);
        if (failure.mentions !== undefined) assert.ok(error.message.includes(failure.mentions), error.message);
        if (failure.result !== undefined) {
          const result = { ...(step.op === 'bulkWrite' ? countsOf(error.result) : error.result), errors: error.errors };
          assert.ok(holds(result, failure.result, saved), show(result));
        }
        return true;
      });
      continue;
    }
    const result = await perform(db, step, value, saved);
    if ('expect' in step) {
      assert.ok(holds(result, step.expect, saved), `${JSON.stringify(step).slice(0, 500)}\ngave ${show(result)}`);
    }
    if (step.save !== undefined) saved[step.save] = step.path === undefined ? result : result[step.path];
  }
}

async function perform(db, step, value, saved) {
  const collection = value('collection');
  const query = { sort: value('sort'), limit: value('limit'), skip: value('skip'), projection: value('projection') };
  switch (step.op) {
    case 'transaction':
      return db.transaction((tx) => run(tx, step.steps, saved), { readOnly: step.readOnly });
    case 'ping':
      return db.ping();
    case 'create':
      return db.create(collection, value('data'));
    case 'get':
      return db.get(collection, value('key'));
    case 'update':
      return db.update(collection, value('key'), value('updates'), {
        upsert: value('upsert'),
        ...('ifMatch' in step ? { ifMatch: value('ifMatch') } : {}),
      });
    case 'delete':
      return db.delete(collection, value('key'));
    case 'query':
      return db.query(collection, value('filters'), query);
    case 'count':
      return db.count(collection, value('filters'));
    case 'find':
      return taken(db.find(collection, value('filters'), { ...query, batchSize: value('batchSize') }), step.take);
    case 'batch':
      return db.batchWrite(collection, value('documents') ?? value('operations'), {
        operations: 'operations' in step,
        atomic: value('atomic'),
        ordered: value('ordered'),
      });
    case 'bulk': {
      const bulk = db.bulk(collection, 'batchSize' in step ? { batchSize: step.batchSize } : {});
      for (const document of value('documents') ?? []) await bulk.insert(document);
      for (let i = 0; i < (step.times ?? 1); i++) for (const operation of value('operations') ?? []) await bulk.add(operation);
      return (await bulk.flush()).acknowledged;
    }
    case 'bulkWrite': {
      const operations = value('operations').map(({ op, data, filters, updates }) => ({
        [op]: op === 'insertOne' ? { document: data } : { filter: filters, ...(updates && { update: updates }) },
      }));
      return countsOf(await db.collection(collection).bulkWrite(operations, { ordered: step.ordered }));
    }
    case 'vectorSearch':
      return db.vectorSearch(collection, value('vector'), {
        like: value('like'),
        limit: value('limit'),
        skip: value('skip'),
        exact: value('exact'),
        filters: value('filters'),
        metric: value('metric'),
        projection: value('projection'),
      });
    case 'pages': {
      const pages = [];
      const options = { size: value('size'), sort: value('sort') };
      for await (const { documents } of db.collection(collection).pages(value('filters'), options)) {
        pages.push(documents.map(({ _id }) => _id));
      }
      return pages;
    }
    case 'distinct':
      return db.collection(collection).distinct(value('field'), value('filters'));
    case 'createVectorIndex':
      return db.createIndex(collection, 'vector', { vector: { metric: step.metric, dimensions: step.dimensions } });
    case 'listCollections':
      return db.listCollections();
    case 'dropCollection':
      return db.dropCollection(collection, { database: value('database') });
    case 'createCollection':
      return db.createCollection(collection, { beforeImages: step.beforeImages });
    case 'watch':
      return watch(db, step, value, saved);
    case 'hasConsumer':
      return (await db.listConsumers()).some(({ name }) => name === collection);
    case 'dropConsumer':
      return db.dropConsumer(collection);
    default:
      return changeByFilter(db.collection(collection), step, value);
  }
}

function countsOf(result) {
  return Object.fromEntries(['inserted', 'matched', 'modified', 'deleted'].map((name) => [name, result[`${name}Count`]]));
}

async function watch(db, step, value, saved) {
  const stream = db.watch(value('collection'), {
    filters: value('filters'),
    projection: value('projection'),
    operations: step.operations,
    live: step.live,
    consumer: step.consumer ? value('collection') : undefined,
    signal: AbortSignal.timeout(60_000),
  });
  const events = [];
  try {
    await stream.ready();
    while (step.live && events.at(-1)?.operationType !== 'ready') events.push(await stream.next());
    await run(db, step.steps ?? [], saved);
    while (events.length < step.take) events.push(await stream.next());
    if (step.ack) await stream.ack();
  } finally {
    await stream.close();
  }
  return events.map(summary);
}

/** An event in the notation of the cases. */
function summary(event) {
  const { updatedFields = {}, removedFields = [], truncatedArrays = [] } = event.updateDescription ?? {};
  const entries = Object.entries({
    operation: event.operationType,
    key: event.documentKey?._id,
    document: event.fullDocument,
    before: event.fullDocumentBeforeChange,
    cause: event.cause,
    updatedFields,
    removedFields,
    truncatedArrays: Object.fromEntries(truncatedArrays.map(({ field, newSize }) => [field, newSize])),
  });
  const isEmpty = (part) => part === undefined || (typeof part === 'object' && Object.keys(part).length === 0);
  return Object.fromEntries(entries.filter(([, part]) => !isEmpty(part)));
}

async function changeByFilter(documents, step, value) {
  const options = Object.fromEntries(
    ['sort', 'upsert', 'projection'].filter((name) => name in step).map((name) => [name, value(name)]),
  );
  if (step.return !== undefined) options.returnDocument = step.return;
  const change = ['updates', 'data'].filter((name) => name in step).map(value);
  const result = await documents[step.op](value('filters'), ...change, options);
  if (step.op.startsWith('findOne')) return result;
  if (step.op.startsWith('delete')) return result.deletedCount;
  const { matchedCount: matched, modifiedCount: modified, upsertedId } = result;
  return { matched, modified, ...(typeof upsertedId === 'string' ? { upsertedId } : {}) };
}

/** Reads at most `take` documents of a cursor and closes it in any case. */
async function taken(cursor, take = Infinity) {
  const documents = [];
  for await (const document of cursor) {
    documents.push(document);
    if (documents.length >= take) break;
  }
  return documents;
}

function show(value) {
  return JSON.stringify(value, (_, one) => (typeof one === 'bigint' ? `${one}n` : one))?.slice(0, 1000);
}

describe('a hostile other side', { concurrency: 2 }, () => {
  const strays = [];
  const note = (error) => strays.push(error);
  before(() => process.on('unhandledRejection', note).on('warning', note));
  after(() => process.off('unhandledRejection', note).off('warning', note));

  for (const { name, scenario, options, steps, requestsAtMost } of load('hostile.json')) {
    it(name, async () => {
      const other = await new Hostile(scenario).start();
      // Stopped in any case, because a remaining process would keep this one running.
      try {
        await play(other, { options, steps, requestsAtMost });
      } finally {
        await other.stop();
      }
      assert.deepEqual(strays, []);
    });
  }

  async function play(other, { options, steps, requestsAtMost }) {
    const db = new NexaClient({ uri: `nexadb://${other.ports.map((port) => `127.0.0.1:${port}`)}`, ...options });
    let requestID = 0;
    db.on('error', (error) => strays.push(error));
    try {
      for (const step of steps) await attempt(db, step, () => ++requestID, options);
      if (requestsAtMost !== undefined) {
        const { requests } = await other.stats();
        assert.ok(requests <= requestsAtMost, `${requests} requests were sent`);
      }
    } finally {
      await db.disconnect({ graceMS: 0 });
    }
    const deadline = Date.now() + 20_000;
    while ((await other.stats()).open > 0) {
      assert.ok(Date.now() < deadline, 'a connection is left');
      await sleep(10);
    }
  }

  async function attempt(
    db,
    { op, kinds = [], mentions = '', answered, within, take, expect, progress },
    nextID,
    { readPreference = 'primary' },
  ) {
    const started = performance.now();
    let result;
    let failure;
    try {
      switch (op) {
        case 'get':
          result = await db.get('c', 'k');
          break;
        case 'create':
          result = await db.create('c', { n: 1 });
          break;
        case 'query':
          result = await db.query('c');
          break;
        case 'find':
          result = await taken(db.find('c'), take);
          break;
        case 'distinct':
          result = await db.collection('c').distinct('n');
          break;
        case 'watch':
          result = (await db.watch('c', { readPreference }).next()).fullDocument;
          break;
        case 'deleteMany':
          result = (await db.collection('c').deleteMany({})).deletedCount;
          break;
        case 'bulk': {
          const bulk = db.bulk('c', { batchSize: 1 });
          for (const v of ['first', 'second']) await bulk.put({ _id: 'k', v });
          result = (await bulk.flush()).acknowledged;
          break;
        }
        default:
          throw new Error(`this runner does not know ${op}`);
      }
    } catch (error) {
      failure = error;
    }
    const took = performance.now() - started;
    assert.ok(took <= within, `${op} took ${took} ms`);
    nextID();
    if (failure !== undefined) {
      assert.ok(kinds.some((kind) => isKind(failure, kind)), `${failure.stack} is none of ${kinds}`);
      assert.ok(failure.message.includes(mentions), failure.message);
      if (progress !== undefined) assert.equal(failure.changedCount, progress);
    } else if (expect !== undefined) {
      assert.equal(result, expect);
    } else if (op === 'find') {
      assert.equal(result.length, take);
    } else {
      assert.ok(answered, `${op} succeeded: ${show(result)}`);
      assert.equal(result._id, 'k');
    }
  }
});

it('a weak certificate is refused', async (t) => {
  const directory = mkdtempSync(path.join(tmpdir(), 'nexa-'));
  t.after(() => rmSync(directory, { recursive: true }));
  execFileSync(path.join(folder, 'tls_files.sh'), [directory]);
  async function get(name, serverSelectionTimeoutMS) {
    const other = await new Hostile('good', `${directory}/${name}`).start();
    const db = new NexaClient(`nexadb://127.0.0.1:${other.ports[0]}`, {
      tlsCAFile: `${directory}/${name}/ca.pem`,
      serverSelectionTimeoutMS,
    });
    return await db.get('c', 'k').finally(() => Promise.all([db.disconnect(), other.stop()]));
  }
  assert.equal((await get('new', 30_000))._id, 'k');
  for (const name of ['short-key', 'short-ca-key', 'sha1']) {
    await assert.rejects(get(`weak/${name}`, 1500), { code: 'SERVER_SELECTION' }, name);
  }
});

/** `hostile.py SCENARIO [DIR]` as a child process. */
class Hostile {
  constructor(...scenario) {
    this.scenario = scenario;
  }

  async start() {
    this.process = spawn(python, ['-I', path.join(folder, 'hostile.py'), ...this.scenario], { stdio: ['pipe', 'pipe', 'inherit'] });
    this.lines = createInterface({ input: this.process.stdout })[Symbol.asyncIterator]();
    const { value } = await this.lines.next();
    this.ports = value.split(' ').slice(1);
    return this;
  }

  async stats() {
    this.process.stdin.write('stats\n');
    return JSON.parse((await this.lines.next()).value);
  }

  async stop() {
    const gone = new Promise((resolve) => {
      this.process.once('exit', resolve);
    });
    this.process.stdin.end();
    await gone;
  }
}
