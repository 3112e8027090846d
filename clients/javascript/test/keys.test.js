'use strict';

/** Keys of other types than strings. */

const { after, before, it } = require('node:test');
const assert = require('node:assert/strict');
const { NexaClient, BulkWriteError, Decimal128, Extension, ObjectId, Timestamp, UUID, ValidationError } = require('..');
const { startNode } = require('./support/node');

const OID = '57e193d7a9cc81b4027498b5';
/** In key order. */
const KEYS = [
  '\0',
  ...[-Infinity, -(2n ** 63n), 0, new Decimal128('0.1'), 0.5, 7, 2n ** 64n - 1n, 1e30],
  ...[OID, '7'],
  ...[{}, { b: null, a: 1 }, { _id: 7 }, { a: 1, b: null }],
  ...[Buffer.alloc(0), Buffer.from('7'), false, true],
  ...[new Date(-1), new Timestamp(0, 1), new UUID(), new ObjectId(OID)],
  ...[new Extension(100, Buffer.alloc(17, 3)), new Extension(100, Buffer.from([128]))],
];
const given = (key) => (key.constructor === Object ? { _id: key } : key);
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
  assert.deepEqual(idsOf(await db.getMany('each', KEYS.map(given))), KEYS);
  for (const _id of KEYS) {
    assert.equal((await db.transaction((tx) => tx.update('each', given(_id), { $inc: { n: 1 } }))).n, 2);
    const { _rev: ifMatch } = await things.findOne({ _id }, { withRevision: true });
    assert.equal((await things.updateOne({ _id }, { n: 3 }, { ifMatch })).matchedCount, 1);
    await assert.rejects(things.deleteOne({ _id }, { ifMatch }), { code: 'CONFLICT' });
    await assert.rejects(things.deleteOne({ _id }, { ifMatch: undefined }), ValidationError);
    assert.deepEqual(await things.deleteOne({ _id }), { deletedCount: 1 });
    assert.deepEqual((await things.replaceOne({ _id }, { n: 3 }, { upsert: true })).upsertedId, _id);
  }
  assert.equal((await things.bulkWrite(KEYS.map((_id) => ({ deleteOne: { filter: { _id } } })))).deletedCount, KEYS.length);
});

it('bulkWrite continues after a missing document, whatever the type of its key', async () => {
  const things = db.collection('listed');
  const write = (_id) =>
    things.bulkWrite([{ deleteOne: { filter: { _id } } }, { updateOne: { filter: { _id }, update: { n: 1 }, upsert: true } }]);
  const others = [0.5, new Decimal128('0.1'), { a: 1 }, Buffer.from('7'), true, new Date(1), KEYS.at(-1)];
  for (const _id of ['7', 7, new UUID(), new ObjectId(OID), ...others]) {
    const { deletedCount, upsertedIds } = await write(_id);
    assert.deepEqual([deletedCount, upsertedIds], [0, { 1: _id }]);
  }
});

it('searches and pages have keys of all types', async () => {
  const things = db.collection('found');
  assert.deepEqual((await things.insertMany(KEYS.map((_id, n) => ({ _id, vector: [n, 1] })))).insertedIds, KEYS);
  const hits = await things.vectorSearch(null, { like: KEYS[0], metric: 'l2', limit: KEYS.length });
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

it('a bulk writer and a replacement keep keys of all types', async () => {
  const things = db.collection('bulk');
  const writer = things.bulk({ ordered: true });
  for (const _id of KEYS) {
    await writer.put({ _id, n: 1 });
    await writer.update(given(_id), { $inc: { n: 1 } });
  }
  await writer.flush();
  for (let left = KEYS.length; left > 0; left--) await things.replaceOne({ n: 2 }, { n: 3 }, { upsert: true });
  assert.deepEqual(idsOf(await things.find({ n: 3 }).toArray()), KEYS);
  for (const _id of KEYS) await writer.delete(given(_id));
  await writer.close();
  assert.equal(await db.count('bulk'), 0);
});

it('an object that was read keeps the order of its fields', async () => {
  const { _id } = await db.create('order', { _id: new Map([['b', 1], ['2', 1]]) });
  assert.equal(await db.get('order', { _id: { b: 1, 2: 1 } }), null);
  assert.equal(await db.delete('order', { _id }), true);
});

it('a filter is no key', async () => {
  for (const key of [{ status: 'old' }, {}, { _id: 1, status: 'old' }, { _id: { $gt: 0 } }, new Map([['status', 'old']])]) {
    for (
      const call of [
        () => db.get('none', key),
        () => db.getMany('none', ['a', key]),
        () => db.update('none', key, { n: 1 }, { upsert: true }),
        () => db.delete('none', key),
        () => db.bulk('none').delete(key),
        () => db.batchWrite([{ op: 'put', collection: 'none', key, data: {} }]),
        () => db.vectorSearch('none', null, { like: key }),
      ]
    ) await assert.rejects(async () => call(), { code: 'VALIDATION', message: /by a filter, use findOne/ });
  }
});

it('a filter with a value that cannot be a key matches nothing', async () => {
  await db.create('missed', { _id: 1 });
  for (const _id of [NaN, Buffer.alloc(2000), { text: 'x'.repeat(2000) }]) {
    assert.equal(await db.collection('missed').findOne({ _id }), null);
    assert.deepEqual(await db.collection('missed').deleteOne({ _id }), { deletedCount: 0 });
  }
});

it('a number that may have been rounded, NaN, an array and a pattern are no keys', async () => {
  for (
    const key of [2 ** 53, 2 ** 64, -(2 ** 63), NaN, new Decimal128('NaN'), [1], /a/, new Extension(5, Buffer.alloc(1)), {
      _id: null,
    }]
  ) {
    await assert.rejects(async () => db.delete('none', key), ValidationError);
  }
});
