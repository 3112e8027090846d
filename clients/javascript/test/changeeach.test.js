'use strict';

/** An `updateMany` continues by key after a document that refuses the update. */

const { before, after, describe, it } = require('node:test');
const assert = require('node:assert/strict');
const { NexaClient, BulkWriteError } = require('..');
const { changeEach } = require('../src/changeeach');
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

describe('all documents that match', () => {
  const mark = { $set: { isMarked: true } };
  const fill = (name, count) => db.batchWrite(name, Array.from({ length: count }, (_, n) => ({ _id: String(n), n })));
  const marked = async (name) => (await db.query(name, { isMarked: true })).map(({ _id }) => _id);
  /** A client that calls `visit` between finding a document and changing it. */
  const visiting = (visit) => ({
    bulk: (...given) => db.bulk(...given),
    async *find(...given) {
      for await (const document of db.find(...given)) {
        await visit(document._id);
        yield document;
      }
    },
  });

  it('are counted with those of an earlier attempt, and only the rest is changed', async () => {
    await fill('rest', 5);
    const total = await changeEach(db, 'rest', {}, mark, {}, { changedCount: 2, modifiedCount: 1, startAfter: '1' });
    assert.deepEqual([total.matched, total.modified, await marked('rest')], [5, 4, ['2', '3', '4']]);
  });

  it('are changed, but for those that refuse it, which are listed', async () => {
    await db.batchWrite('refused', [{ _id: 'a', n: 1 }, { _id: 'b', n: 'text' }, { _id: 'c', n: 3 }]);
    await assert.rejects(db.collection('refused').updateMany({}, { $inc: { n: 1 } }), (error) => {
      assert.ok(error instanceof BulkWriteError);
      assert.deepEqual([error.result.acknowledged, error.errors.length, error.errors[0].code], [2, 1, 'BAD_UPDATE']);
      return true;
    });
    assert.deepEqual((await db.query('refused')).map(({ n }) => n), [2, 'text', 4]);
  });

  it('are left alone if they have stopped matching', async () => {
    await fill('raced', 3);
    const racing = visiting((key) => key === '1' && db.update('raced', key, { n: -1 }));
    const total = await changeEach(racing, 'raced', { n: { $gte: 0 } }, mark, {}, {});
    assert.deepEqual([total.matched, await marked('raced')], [2, ['0', '2']]);
  });

  it('are left alone behind the point where the call is given up', async () => {
    await fill('stopped', 50_000);
    const controller = new AbortController();
    // The writer accepts several thousand operations before it waits for responses, so some documents are changed by then.
    const stopping = visiting((key) => key === '40000' && controller.abort());
    const error = await changeEach(stopping, 'stopped', {}, mark, { signal: controller.signal }, {}).catch((reason) => reason);
    assert.deepEqual([error.name, error.outcome], ['AbortError', 'unknown']);
    assert.ok(error.changedCount > 0 && error.changedCount < 50_000);
    assert.equal(await db.count('stopped', { isMarked: true }), error.changedCount);
  });
});
