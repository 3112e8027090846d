'use strict';

/** Changes of many documents in several requests. */

const { describe, it } = require('node:test');
const assert = require('node:assert/strict');
const { scripted, clientOf } = require('./support/scene');

/** A collection on a node that sends these responses in order; those with a `code` are errors. */
async function answering(...answers) {
  const node = await scripted((request) => {
    const answer = answers.shift();
    if (answer.code === undefined) node.success(request, answer);
    else node.error(request, answer.code, answer);
  }, { op_id_window_s: 600 });
  return { node, users: clientOf(node, 20_000).collection('users') };
}

describe('a change of many documents', () => {
  it('goes on behind the last one, as a write of its own', async () => {
    const { node, users } = await answering(
      { matched: 2, modified: 1, done: false, next: 'b' },
      { matched: 3, modified: 3, done: true },
    );
    const result = await users.updateMany({ a: 1 }, { $inc: { n: 1 } });
    assert.deepEqual([result.matchedCount, result.modifiedCount], [5, 4]);
    const [first, second] = node.requests.map(({ value }) => value);
    assert.deepEqual([first.many, first.start_after, second.many, second.start_after], [true, undefined, true, 'b']);
    assert.deepEqual([second.filters, second.updates], [{ a: 1 }, { $inc: { n: 1 } }]);
    assert.notDeepEqual(first.op_id, second.op_id);
  });

  it('leaves time for the answer', async () => {
    const { node, users } = await answering({ deleted: 0, done: true });
    await users.deleteMany({}, { timeoutMS: 60_000 });
    assert.ok(node.requests[0].value.timeout_ms <= 59_000);
  });

  it('says how far it came where something fails, and goes on from there', async () => {
    const { node, users } = await answering(
      { deleted: 2, done: false, next: 'b' },
      { code: 'READ_ONLY' },
      { deleted: 1, done: true },
    );
    const error = await users.deleteMany({}).catch((reason) => reason);
    assert.deepEqual([error.code, error.outcome, error.changedCount, error.startAfter], ['READ_ONLY', 'unknown', 2, 'b']);
    assert.match(error.message, /2 documents were changed/);
    assert.deepEqual(await users.deleteMany({}, { startAfter: error.startAfter }), { deletedCount: 1 });
    assert.equal(node.requests.at(-1).value.start_after, 'b');
  });

  it('offers no position to resume at if its last request may have been applied', async () => {
    const { users } = await answering({ matched: 2, modified: 2, done: false, next: 'b' }, { code: 'WRITE_CONCERN_TIMEOUT' });
    const error = await users.updateMany({}, { $inc: { n: 1 } }).catch((reason) => reason);
    assert.deepEqual([error.outcome, error.changedCount, error.startAfter], ['unknown', 2, undefined]);
  });

  it('ends behind the part in which it was given up, and does nothing more', async () => {
    const controller = new AbortController();
    const node = await scripted((request) => {
      controller.abort();
      node.success(request, { deleted: 2, done: false, next: 'b' });
    });
    const users = clientOf(node, 20_000).collection('users');
    await assert.rejects(users.deleteMany({}, { signal: controller.signal }), {
      name: 'AbortError',
      outcome: 'unknown',
      message: /2 documents were changed/,
      startAfter: 'b',
    });
    assert.equal(node.requests.length, 1);
    assert.ok(node.requests[0].value.timeout_ms < 1000, 'a part is short where a signal may end the whole');
  });
});
