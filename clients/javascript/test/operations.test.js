'use strict';

/** Listing and killing operations in a cluster. A call that is killed or times out is not sent again. */

const { it } = require('node:test');
const assert = require('node:assert/strict');
const { setTimeout: sleep } = require('node:timers/promises');
const { NexaClient, CancelledError, TimeoutError, ServerSelectionError, ValidationError } = require('..');
const { startCluster } = require('./support/node');

const JOIN = [{ $lookup: { from: 'pairs', localField: 'k', foreignField: 'k', as: 'other' } }, { $unwind: '$other' }];
/** 100^6 rows in constant memory. */
const ENDLESS = [...JOIN, ...JOIN, ...JOIN, ...JOIN, ...JOIN, { $count: 'n' }];

async function operations(db, node, count) {
  for (let attempt = 0; attempt < 2_000; attempt++) {
    const list = await db.listOperations({ node });
    if (list.operations.length === count) return list.operations;
    await sleep(10);
  }
  assert.fail(`${node} never had ${count} operations`);
}

it('operations are listed and killed on their node', async (t) => {
  const cluster = await startCluster();
  let db = null;
  t.after(async () => {
    await db?.disconnect({ graceMS: 0 });
    await cluster.kill();
  });
  db = new NexaClient({ hosts: cluster.hosts, timeoutMS: 20_000, serverSelectionTimeoutMS: 15_000 });
  await db.batchWrite('pairs', Array.from({ length: 100 }, () => ({ k: 1 })));
  const pairs = db.collection('pairs');

  const killed = assert.rejects(pairs.aggregate(ENDLESS, { readPreference: 'secondary' }).toArray(), CancelledError);
  let entries = [];
  while (entries.length === 0) {
    entries = (await Promise.all(cluster.hosts.map((node) => db.listOperations({ node })))).flatMap((list) => list.operations);
  }
  const [entry] = entries;
  assert.equal(entry.type, 'AGGREGATE');
  assert.equal(db.hosts.find(({ address }) => address === entry.node).role, 'follower');
  assert.deepEqual((await db.listOperations()).operations, []);
  assert.equal(await db.killOperation(entry), true);
  await killed;
  assert.equal(await db.killOperation(entry), false);

  await assert.rejects(pairs.aggregate(ENDLESS, { timeoutMS: 300 }).toArray(), TimeoutError);
  await operations(db, undefined, 0);
  await assert.rejects(db.killOperation(entry.id), ValidationError);
  await assert.rejects(db.listOperations({ node: 'elsewhere:1', timeoutMS: 100 }), ServerSelectionError);
});

it('a compaction is started and polled on a follower', async (t) => {
  const cluster = await startCluster();
  let db = null;
  t.after(async () => {
    await db?.disconnect({ graceMS: 0 });
    await cluster.kill();
  });
  // The node rejects the client's read options and its position in COMPACT.
  const reads = { readConcern: 'committed', maxStalenessSeconds: 90 };
  db = new NexaClient({ hosts: cluster.hosts, timeoutMS: 20_000, serverSelectionTimeoutMS: 15_000, ...reads });
  await db.create('users', { n: 1 });
  const { node: leader } = await db.compact({ collection: 'users' });
  const node = cluster.hosts.find((address) => address !== leader);

  let progress = await db.compact({ node });
  const { operation } = progress;
  for (let attempt = 0; attempt < 2_000 && progress.state === 'running'; attempt++) {
    await sleep(10);
    progress = await db.compact({ node, operation });
  }
  assert.deepEqual([progress.state, progress.operation, progress.node], ['done', operation, node]);
  await assert.rejects(db.compact({ collection: 'missing' }), { code: 'NO_SUCH_COLLECTION' });
  await assert.rejects(db.compact({ colection: 'users' }), ValidationError);
  await assert.rejects(db.compact({ database: '' }), ValidationError);
});
