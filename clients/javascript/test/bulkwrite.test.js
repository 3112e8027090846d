'use strict';

/** Lists of writes by filter, updates by pipeline and projection operators. */

const { describe, it, before, after } = require('node:test');
const assert = require('node:assert/strict');
const { NexaClient, BulkWriteError, ValidationError } = require('..');
const { startNode } = require('./support/node');
const { scripted, clientOf } = require('./support/scene');

let node;
let db;
before(async () => {
  node = await startNode('--durability', 'os');
  db = new NexaClient({ host: '127.0.0.1', port: node.port });
});
after(async () => {
  await db?.disconnect();
  await node?.kill();
});

const double = [{ $set: { n: { $multiply: ['$n', 2] } } }];
const writes = [
  { insertOne: { document: { _id: 'a', n: 1 } } },
  { insertOne: { document: { _id: 'b', n: 1 } } },
  { updateMany: { filter: { n: 1 }, update: double } },
  { insertOne: { document: { _id: 'c', n: 'text' } } },
  { insertOne: { document: { _id: 'a' } } },
  { updateOne: { filter: { n: 'text' }, update: { $inc: { n: 1 } } } },
  { updateOne: { filter: { _id: 'd' }, update: { $inc: { n: 5 } }, upsert: true } },
  { replaceOne: { filter: { n: 2 }, replacement: { n: 7 }, sort: { _id: -1 } } },
  { deleteOne: { filter: { _id: 'none' } } },
  { deleteMany: { filter: { n: 2 } } },
];
const stored = async (name) => Object.fromEntries((await db.query(name, {})).map(({ _id, n }) => [_id, n]));
const counts = (result) => ['inserted', 'matched', 'modified', 'deleted', 'upserted'].map((name) => result[`${name}Count`]);
const failures = ({ errors }) => errors.map(({ index, code }) => `${index} ${code}`);
const failureOf = (call) => call.then(assert.fail, (error) => (error instanceof BulkWriteError ? error : assert.fail(error)));

describe('bulkWrite', () => {
  it('stops at the first failure', async () => {
    const error = await failureOf(db.collection('ordered').bulkWrite(writes));
    assert.deepEqual([counts(error.result), failures(error), error.outcome], [[3, 2, 2, 0, 0], ['4 DUPLICATE'], 'unknown']);
    assert.deepEqual(await stored('ordered'), { a: 2, b: 2, c: 'text' });
  });

  it('continues if it is not ordered', async () => {
    const error = await failureOf(db.collection('unordered').bulkWrite(writes, { ordered: false }));
    const { result } = error;
    assert.deepEqual([counts(result), failures(error)], [[3, 3, 3, 1, 1], ['4 DUPLICATE', '5 BAD_UPDATE']]);
    assert.deepEqual([result.upsertedIds, result.ids, result.count], [{ 6: 'd' }, ['a', 'b', 'c'], 8]);
    assert.deepEqual(await stored('unordered'), { b: 7, c: 'text', d: 5 });
  });

  it('treats a filter by key like any other', async () => {
    for (const field of ['_id', 'name']) {
      const result = await db.collection(`by${field}`).bulkWrite([
        { deleteOne: { filter: { [field]: 'a' } } },
        { updateOne: { filter: { [field]: 'a' }, update: { $set: { n: 1 } } } },
        { updateOne: { filter: { [field]: 'a' }, update: { $set: { n: 1 } }, upsert: true } },
        { updateOne: { filter: { [field]: 'a' }, update: { $set: { n: 1 } } } },
        { updateOne: { filter: { [field]: 'a', n: 2 }, update: { $set: { n: 3 } } } },
      ]);
      assert.deepEqual(counts(result), [0, 1, 0, 0, 1]);
    }
  });

  it('checks all operations before the first write', async () => {
    for (const mistake of [{ deleteMany: {} }, { deleteMany: { filter: { n: undefined } } }, { updateMany: { filter: {} } }]) {
      await assert.rejects(db.collection('checked').bulkWrite([writes[0], mistake]), ValidationError);
    }
    assert.deepEqual(await stored('checked'), {});
  });

  it('ends with its progress at an error of the node', async () => {
    const failing = await scripted((request) => {
      if (failing.requests.length === 1) failing.success(request, { deleted: 2, done: true });
      else failing.error(request, 'READ_ONLY');
    });
    const ended = clientOf(failing, 20_000).collection('c').bulkWrite([writes[9], writes[9], writes[9]], { ordered: false });
    await assert.rejects(ended, (error) => error.code === 'READ_ONLY' && error.index === 1 && error.result.deletedCount === 2);
  });

  it('writes all or nothing in a transaction', async () => {
    await db.create('atomic', { _id: 'z', n: 0 });
    await assert.rejects(db.transaction((each) => each.collection('atomic').bulkWrite(writes)), { code: 'DUPLICATE' });
    assert.deepEqual(await stored('atomic'), { z: 0 });
    await db.transaction((each) => each.collection('atomic').bulkWrite(writes.slice(0, 3)));
    assert.deepEqual(await stored('atomic'), { a: 2, b: 2, z: 0 });
  });
});

describe('a pipeline', () => {
  it('is taken by every update', async () => {
    const things = db.collection('things');
    await things.insertOne({ _id: 'a', n: 1, l: [1, 2, 3] });
    await db.update('things', 'a', double);
    await things.updateOne({ _id: 'a' }, double);
    await things.updateOne({}, double);
    await things.updateMany({}, double);
    await things.bulkWrite([{ updateOne: { filter: { _id: 'a' }, update: double } }]);
    const changed = await things.findOneAndUpdate({}, double, { returnDocument: 'after', projection: { l: { $slice: -1 } } });
    assert.deepEqual([changed.n, changed.l], [64, [3]]);
  });

  it('must not lose an undefined value', async () => {
    await assert.rejects(db.collection('things').updateMany({}, [{ $project: { n: undefined, l: 1 } }]), ValidationError);
  });
});
