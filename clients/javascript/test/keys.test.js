'use strict';

/** Integers, UUIDs and ObjectIds as keys. */

const { after, before, it } = require('node:test');
const assert = require('node:assert/strict');
const { NexaClient, BulkWriteError, ObjectId, UUID, ValidationError } = require('..');
const { startNode } = require('./support/node');

const OID = '57e193d7a9cc81b4027498b5';
/** In key order. */
const KEYS = ['\0', -(2n ** 63n), 0, 7, 2n ** 64n - 1n, OID, '7', new UUID(), new ObjectId(OID)];
const idsOf = (documents) => documents.map((document) => document._id);

let node, db;
before(async () => {
  node = await startNode('--durability', 'os');
  db = new NexaClient({ host: '127.0.0.1', port: node.port });
});
after(async () => {
  await db.disconnect();
  await node.kill();
});

it('a key keeps its type in requests, results and events', async () => {
  const things = db.collection('each');
  const changes = things.watch();
  await changes.ready();
  for (const _id of KEYS) {
    assert.deepEqual((await things.insertOne({ _id, n: 1 })).insertedId, _id);
    await assert.rejects(db.create('each', { _id }), { code: 'DUPLICATE', id: _id });
    assert.deepEqual((await changes.next()).documentKey, { _id });
  }
  await changes.close();
  assert.deepEqual(idsOf(await db.getMany('each', KEYS)), KEYS);
  for (const _id of KEYS) {
    assert.equal((await db.transaction((tx) => tx.update('each', _id, { $inc: { n: 1 } }))).n, 2);
    assert.equal(typeof (await things.findOne({ _id }, { withRevision: true }))._rev, 'number');
    assert.deepEqual(await things.deleteOne({ _id }), { deletedCount: 1 });
    assert.deepEqual((await things.replaceOne({ _id }, { n: 3 }, { upsert: true })).upsertedId, _id);
  }
  assert.deepEqual((await things.bulkWrite(KEYS.map((_id) => ({ deleteOne: { filter: { _id } } })))).ids, KEYS);
});

it('searches and pages have keys of all types', async () => {
  const things = db.collection('found');
  assert.deepEqual((await things.insertMany(KEYS.map((_id, n) => ({ _id, vector: [n, 1] })))).insertedIds, KEYS);
  const hits = await things.vectorSearch(null, { like: KEYS[0], metric: 'l2' });
  assert.deepEqual(hits.map((hit) => hit.id), KEYS.slice(1));
  const paged = [];
  for await (const page of things.pages({}, { size: 3 })) paged.push(...page.documents);
  assert.deepEqual(idsOf(paged), KEYS);
});

it('a change of many continues through the later types of keys', async () => {
  for (const [index, startAfter] of KEYS.slice(0, -1).entries()) {
    const things = db.collection(`many${index}`);
    // The node stops at the string, and the client changes the rest one by one.
    await things.insertMany(KEYS.map((_id, at) => ({ _id, n: at === index + 1 ? 'text' : 0 })));
    await assert.rejects(things.updateMany({}, { $inc: { n: 1 } }, { startAfter }), BulkWriteError);
    assert.deepEqual(idsOf(await things.find({ n: 1 }).toArray()), KEYS.slice(index + 2));
  }
});

it('a number that may have been rounded is no key', async () => {
  for (const key of [2 ** 53, 1.5, NaN, true]) await assert.rejects(async () => db.delete('none', key), ValidationError);
});
