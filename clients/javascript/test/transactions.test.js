'use strict';

/** Transactions: results, retries, failures inside the function, and lost commits. */

const { describe, it, before, after } = require('node:test');
const assert = require('node:assert/strict');
const net = require('node:net');
const { NexaClient, decode, TransactionAbortedError, TransactionConflictError } = require('..');
const { startNode, startCluster } = require('./support/node');
const { closing, clientOf, ok, scripted } = require('./support/scene');
const { FrameReader } = require('../src/wire/frames');
const { Type, Flag } = require('../src/wire/protocol');

const NAMES = Object.fromEntries(Object.entries(Type).map(([name, type]) => [type, name]));
const BUDGET_MS = 30_000;

/**
 * Records the requests to a node, and cuts the connection at the first COMMIT: `before` the node gets it, `after` that, or
 * `forever` before every one.
 */
async function relayTo(node, cut = null) {
  const requests = [];
  const server = net.createServer({ noDelay: true }, (near) => {
    const far = net.connect({ host: '127.0.0.1', port: node.port, noDelay: true });
    let state = null;
    const reader = new FrameReader((type, flags, buffer, start, end) => {
      const value = decode(buffer.subarray(start + (flags & Flag.REQUEST_ID ? 4 : 0), end));
      if (![Type.CONNECT, Type.STATUS, Type.PING].includes(type)) requests.push({ name: NAMES[type], value });
      if (type !== Type.COMMIT || cut === null) return;
      state = cut;
      if (cut !== 'forever') cut = null;
    });
    near.on('data', (piece) => {
      reader.push(piece);
      if (state === null || state === 'after') far.write(piece);
      else near.destroy();
    });
    far.on('data', (piece) => (state === null ? near.write(piece) : near.destroy()));
    near.on('error', () => {}).on('close', () => far.destroy());
    far.on('error', () => {}).on('close', () => near.destroy());
  });
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
  closing({ stop: () => server.close() });
  const all = (name) => requests.filter((request) => request.name === name).map(({ value }) => value);
  return { address: `127.0.0.1:${server.address().port}`, all, names: () => requests.map(({ name }) => name) };
}

async function increment(tx, name) {
  const counter = await tx.get(name, 'n');
  return (await tx.update(name, 'n', { n: (counter?.n ?? 0) + 1 }, { upsert: true })).n;
}

describe('a transaction', () => {
  let node;
  before(async () => {
    node = await startNode();
  });
  after(() => node.kill());

  it('sees its own writes and commits them together', async () => {
    const db = clientOf(node, BUDGET_MS);
    const values = await db.transaction(async (tx) => {
      const items = tx.collection('own');
      await items.insertMany([0, 1, 2, 3, 4].map((n) => ({ n })));
      await Promise.all([tx.create('own', {}, { database: 'other' }), items.deleteOne({ n: 0 })]);
      assert.equal((await items.updateMany({ n: { $gte: 3 } }, { $inc: { n: 10 } })).modifiedCount, 2);
      assert.deepEqual((await items.find({}, { sort: 'n', batchSize: 1 }).toArray()).map(({ n }) => n), [1, 2, 13, 14]);
      const sizes = [];
      for await (const page of items.pages({}, { size: 3 })) sizes.push(page.documents.length);
      assert.deepEqual([sizes, await db.count('own')], [[3, 1], 0]);
      return items.distinct('n');
    });
    assert.deepEqual([values, await db.count('own', {}, { database: 'other' })], [[1, 2, 13, 14], 1]);
    assert.equal(await db.transaction((tx) => tx.count('own'), { readOnly: true }), 4);
  });

  it('sends the options with COMMIT only, and nothing if it is empty', async () => {
    const relay = await relayTo(node);
    const db = clientOf(relay, BUDGET_MS, { w: 1, readConcern: 'committed' });
    assert.equal(await db.transaction(() => 7), 7);
    await db.transaction((tx) => increment(tx, 'options'), { durability: 'os' });
    assert.deepEqual(relay.names(), ['BEGIN', 'READ', 'UPDATE', 'COMMIT']);
    assert.deepEqual(Object.keys(relay.all('READ')[0]), ['collection', 'key', 'txn', 'timeout_ms']);
    assert.deepEqual(Object.keys(relay.all('UPDATE')[0]), ['collection', 'key', 'updates', 'upsert', 'txn', 'timeout_ms']);
    const [commit] = relay.all('COMMIT');
    assert.deepEqual([commit.w, commit.durability, commit.op_id.length], [1, 'os', 24]);
    assert.notEqual(db.position, null);
  });

  it('is retried with the token of its conflict, up to the limit', async () => {
    const relay = await relayTo(node);
    const db = clientOf(relay, BUDGET_MS);
    let runs = 0;
    const body = async (tx) => {
      await increment(tx, 'hot');
      if (++runs < 4) await db.update('hot', 'n', { $inc: { n: 10 } }, { upsert: true });
    };
    await assert.rejects(db.transaction(body, { maxAttempts: 2 }), TransactionConflictError);
    await db.transaction(body);
    assert.equal((await db.get('hot', 'n')).n, 31);
    assert.deepEqual(relay.all('BEGIN').map((begin) => 'retry' in begin), [false, true, false, true]);
  });

  it('commits nothing after an exception, a cancellation, or a write that failed or was forgotten', async () => {
    const relay = await relayTo(node);
    const db = clientOf(relay, BUDGET_MS);
    const controller = new AbortController();
    const endings = [
      [() => Promise.reject(new RangeError('mine')), RangeError],
      [(tx) => tx.create('none', { _id: 'a' }).catch(() => {}), TransactionAbortedError],
      [(tx) => tx.collection('none').deleteMany(undefined).catch(() => {}), TransactionAbortedError],
      [(tx) => tx.collection('none').updateMany({}, { $inc: { text: 1 } }), { code: 'BAD_UPDATE', outcome: 'none' }],
      [(tx) => void Promise.resolve().then(() => tx.create('none', {})), /still running/],
      [() => new Promise(() => controller.abort()), { name: 'AbortError' }],
    ];
    for (const [ending, expected] of endings) {
      const body = (tx) => tx.create('none', { _id: 'a', text: 'a' }).then(() => ending(tx));
      await assert.rejects(db.transaction(body, { signal: controller.signal }), expected);
    }
    assert.deepEqual([await db.count('none'), relay.all('ABORT').length, relay.all('COMMIT')], [0, endings.length, []]);
  });

  it('commits nothing after any kind of write has failed, whatever the function does with the error', async () => {
    const db = clientOf(node, BUDGET_MS);
    await db.create('failing', { _id: 'taken', n: 'text' });
    const [taken, invalid] = [{ _id: 'taken' }, { $inc: { n: 1 } }];
    const writes = [
      (items) => items.insertOne(taken),
      (items) => items.insertMany([{}, taken]),
      (items) => items.updateOne(taken, invalid),
      (items) => items.updateMany(taken, invalid),
      (items) => items.findOneAndUpdate(taken, invalid),
      (items) => items.replaceOne(taken, 7),
      (items) => items.deleteOne(undefined),
      (items) => items.deleteMany({ n: undefined }),
      (items) => items.bulkWrite([{ insertOne: { document: {} } }, { insertOne: { document: taken } }], { ordered: false }),
      (items) => items.bulkWrite([{ updateOne: { filter: taken, update: invalid } }]),
      (_, tx) => tx.batchWrite('failing', [{}, taken], { atomic: false }),
      (_, tx) => tx.transaction(() => {}),
      (items) => items.materialize([{ $out: 'other' }]),
      (items) => items.createIndex('n'),
      (items) => items.drop(),
      (items) => items.channel('main'),
      async (items) => items.bulk(),
    ];
    for (const write of writes) {
      for (const isAwaited of [true, false]) {
        const ended = db.transaction(async (tx) => {
          const items = tx.collection('failing');
          await items.insertOne({});
          const caught = write(items, tx).catch(() => {});
          if (isAwaited) await caught;
        });
        await assert.rejects(ended, { code: 'TRANSACTION_ABORTED' }, String(write));
      }
    }
    assert.equal(await db.count('failing'), 1);
  });

  it('refuses misuse by name', async () => {
    const db = clientOf(node, BUDGET_MS);
    const [handle, cursor] = await db.transaction(async (tx) => {
      const items = tx.collection('misuse');
      const calls = [() => tx.status(), () => items.textSearch('a')];
      for (const call of calls) await assert.rejects(call, /cannot be part of a transaction/);
      assert.throws(() => items.watch(), { code: 'UNSUPPORTED' });
      await assert.rejects(tx.get('misuse', 'a', { readConcern: 'committed' }), /readConcern/);
      await items.insertMany(Array.from({ length: 20 }, () => ({})));
      const open = items.find({}, { batchSize: 2 });
      await open.next();
      return [tx, open];
    });
    await assert.rejects(cursor.next(), { code: 'CLOSED' });
    await assert.rejects(handle.create('misuse', {}), { code: 'CLOSED' });
    assert.equal(await db.count('misuse'), 20);
  });

  it('is retried after a failed BEGIN, even if the function swallowed the error', async () => {
    let begins = 0;
    const busy = await scripted((request, self) => {
      if (request.type === Type.BEGIN && ++begins === 1) self.reply(request, Type.ERROR, { code: 'OVERLOADED' });
      else if (request.type === Type.READ && begins === 1) self.reply(request, Type.ERROR, { code: 'TRANSACTION_ABORTED' });
      else ok(request, self);
    });
    assert.equal((await clientOf(busy, BUDGET_MS).transaction((tx) => tx.get('c', 'a').catch(() => null)))._id, 'a');
    assert.equal(begins, 2);
  });

  for (const [cut, runCount] of [['before', 2], ['after', 1]]) {
    it(`counts once if the connection is cut ${cut} COMMIT reaches the node`, async () => {
      const relay = await relayTo(node, cut);
      const db = clientOf(relay, BUDGET_MS);
      assert.equal(await db.transaction((tx) => increment(tx, cut)), 1);
      assert.deepEqual([(await db.get(cut, 'n')).n, relay.all('BEGIN').length], [1, runCount]);
      const [lost, resolving, ...later] = relay.all('COMMIT');
      assert.deepEqual([resolving.op_id, resolving.txn], [lost.op_id, undefined]);
      for (const commit of later) assert.notDeepEqual(commit.op_id, lost.op_id);
    });
  }

  it('reports a commit that cannot be resolved as unknown', async () => {
    const relay = await relayTo(node, 'forever');
    const db = clientOf(relay, BUDGET_MS);
    await db.create('unknown', {});
    await assert.rejects(db.transaction((tx) => increment(tx, 'unknown'), { timeoutMS: 1000 }), { outcome: 'unknown' });
    assert.equal(relay.all('BEGIN').length, 1);
  });

  it('runs a read-only transaction on the new leader after a switchover', async () => {
    const cluster = await startCluster();
    closing({ stop: () => cluster.kill() });
    const db = new NexaClient({ hosts: cluster.hosts });
    closing({ stop: () => db.disconnect({ graceMS: 0 }) });
    await db.transaction((tx) => tx.get('c', 'n'), { readOnly: true });
    const old = await cluster.settle();
    await cluster.switchover();
    let runs = 0;
    await db.transaction(async (tx) => {
      await tx.get('c', 'n');
      if (++runs === 1) await old.kill();
      await tx.get('c', 'n');
    }, { readOnly: true });
    assert.equal(runs, 1, 'its snapshot was on the former leader');
  });

  it('keeps a counter exact when the leader is killed', async () => {
    const cluster = await startCluster();
    closing({ stop: () => cluster.kill() });
    const leader = await cluster.settle();
    const db = new NexaClient({ hosts: cluster.hosts });
    closing({ stop: () => db.disconnect({ graceMS: 0 }) });
    const counts = await Promise.all(Array.from({ length: 20 }, async () => {
      const count = await db.transaction((tx) => increment(tx, 'c'));
      if (count === 5) await leader.kill();
      return count;
    }));
    assert.deepEqual(counts.sort((a, b) => a - b), Array.from({ length: 20 }, (_, i) => i + 1));
    assert.equal((await db.transaction((tx) => tx.get('c', 'n'), { readOnly: true, readPreference: 'secondaryPreferred' })).n, 20);
  });
});
