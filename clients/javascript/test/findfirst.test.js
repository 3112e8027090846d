'use strict';

/** Writes by a filter in several steps by the client, for nodes that do not support them; tested with a real node. */

const { before, after, describe, it } = require('node:test');
const assert = require('node:assert/strict');
const { NexaClient, BulkWriteError, ValidationError } = require('..');
const { FindFirst } = require('../src/findfirst');
const { startNode } = require('./support/node');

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

describe('one document', () => {
  it('is updated, replaced and deleted', async () => {
    const users = new FindFirst(db, 'people');
    await db.batchWrite('people', [{ _id: 'anna', name: 'Anna', age: 31 }, { _id: 'bob', name: 'Bob', age: 17, tags: ['a'] }]);
    assert.deepEqual(await users.updateOne({ age: { $gt: 0 } }, { n: 1 }, { sort: 'age' }), { matchedCount: 1, upsertedId: null });
    assert.equal((await db.get('people', 'bob')).n, 1);
    assert.deepEqual(await users.updateOne({ name: 'Cid' }, { n: 1 }, {}), { matchedCount: 0, upsertedId: null });
    const { upsertedId } = await users.updateOne({ name: 'Dora', age: { $gt: 3 } }, { n: 1 }, { upsert: true });
    const { name, age, n } = await db.get('people', upsertedId);
    assert.deepEqual({ name, age, n }, { name: 'Dora', age: undefined, n: 1 });
    await assert.rejects(users.updateOne({ name: 'Eve' }, { $inc: { n: 1 } }, { upsert: true }), ValidationError);
    assert.deepEqual(await users.replaceOne({ name: 'Bob' }, { _id: 'other', name: 'Rob' }, {}), {
      matchedCount: 1,
      upsertedId: null,
    });
    assert.equal((await db.get('people', 'bob')).tags, undefined);
    assert.deepEqual(await users.deleteOne({ name: 'Rob' }, {}), { deletedCount: 1 });
    assert.deepEqual(await users.deleteOne({ name: 'Rob' }, {}), { deletedCount: 0 });
  });

  it('is taken by one of several that want it', async () => {
    await db.create('jobs', { _id: 'job', isFree: true });
    const jobs = new FindFirst(db, 'jobs');
    const results = await Promise.all(
      Array.from({ length: 8 }, (_, by) => jobs.updateOne({ isFree: true }, { isFree: false, by }, {})),
    );
    assert.equal(results.filter(({ matchedCount }) => matchedCount === 1).length, 1);
  });
});

describe('all documents that match', () => {
  const remove = (key) => ({ op: 'delete', key });
  const fill = (name, count) => db.batchWrite(name, Array.from({ length: count }, (_, n) => ({ _id: String(n), n })));

  it('are counted with those of an earlier attempt, and only the rest is changed', async () => {
    await fill('rest', 5);
    assert.deepEqual(await new FindFirst(db, 'rest').changeEach({}, {}, remove, { changedCount: 2, startAfter: '1' }), {
      matched: 5,
    });
    assert.deepEqual((await db.query('rest')).map(({ _id }) => _id), ['0', '1']);
  });

  it('are changed, but for those that refuse it, which are listed', async () => {
    await db.batchWrite('refused', [{ _id: 'a', n: 1 }, { _id: 'b', n: 'text' }, { _id: 'c', n: 3 }]);
    const add = (key) => ({ op: 'update', key, updates: { $inc: { n: 1 } } });
    await assert.rejects(new FindFirst(db, 'refused').changeEach({}, {}, add, {}), (error) => {
      assert.ok(error instanceof BulkWriteError);
      assert.deepEqual([error.result.acknowledged, error.errors.length, error.errors[0].code], [2, 1, 'BAD_UPDATE']);
      return true;
    });
    assert.deepEqual((await db.query('refused')).map(({ n }) => n), [2, 'text', 4]);
  });

  it('are left alone behind the point where the call is given up', async () => {
    await fill('stopped', 50_000);
    const controller = new AbortController();
    const stopped = new FindFirst(db, 'stopped').changeEach({}, { signal: controller.signal }, (key) => {
      // The writer accepts several thousand operations before it waits for responses, so some documents are deleted by then.
      if (key === '40000') controller.abort();
      return remove(key);
    }, {});
    await assert.rejects(stopped, (error) => {
      assert.deepEqual([error.name, error.outcome], ['AbortError', 'unknown']);
      assert.match(error.message, /\d+ documents were changed/);
      return true;
    });
    const left = await db.count('stopped');
    assert.ok(left > 0);
    await new Promise((resolve) => setTimeout(resolve, 100));
    assert.equal(await db.count('stopped'), left, 'nothing goes on behind the error');
  });
});
