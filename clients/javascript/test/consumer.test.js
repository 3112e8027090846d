'use strict';

/** Named consumers and the filters of change streams, with a scripted node. */

const { it } = require('node:test');
const assert = require('node:assert/strict');
const { ValidationError } = require('..');
const { Type } = require('../src/wire/protocol');
const { scripted, clientOf, until } = require('./support/scene');

/** `onAdvance` may respond to ADVANCE_CONSUMER, and then returns true. */
async function play({ onAdvance = () => false } = {}) {
  const node = await scripted((request, self) => {
    if (request.type === Type.ADVANCE_CONSUMER && onAdvance(request, self)) return;
    self.success(request, { resume_token: Buffer.of(1) });
  });
  const sent = (wanted) => node.requests.filter(({ type }) => type === wanted);
  const emit = (operationType, token) =>
    node.reply(sent(Type.SUBSCRIBE_CHANGES).at(-1), Type.CHANGE_EVENT, { operationType, resume_token: Buffer.of(token) });
  const advances = () => sent(Type.ADVANCE_CONSUMER).map(({ value }) => value.resume_after[0]);
  return { node, db: clientOf(node, 20_000), sent, emit, advances };
}

it('a heartbeat advances a consumer only while every event is acknowledged', async () => {
  const onAdvance = (request, node) => {
    if (request.value.resume_after[0] !== 8) return false;
    node.error(request, 'READ_ONLY');
    return true;
  };
  const { db, sent, emit, advances } = await play({ onAdvance });
  const stream = await db.watch('c', { consumer: 'mail', database: 'shop' }).ready();
  emit('insert', 2);
  emit('heartbeat', 3);
  emit('insert', 4);
  await until(() => stream.bufferedCount === 2);
  await stream.next();
  await stream.ack();
  assert.deepEqual(advances(), [2]);

  await stream.next();
  emit('heartbeat', 7);
  await until(() => stream.resumeToken[0] === 7);
  await stream.ack();
  emit('heartbeat', 8);
  await until(() => advances().length === 3);
  assert.deepEqual(advances(), [2, 4, 8]);

  // That one fails. Heartbeats are skipped until its response has arrived.
  await until(() => {
    emit('heartbeat', 9);
    return advances().includes(9);
  });
  assert.equal(stream.isClosed, false);
  for (const { value } of [...sent(Type.CREATE_CONSUMER), ...sent(Type.ADVANCE_CONSUMER)]) {
    assert.deepEqual([value.name, value.database, value.op_id], ['mail', 'shop', undefined]);
  }
});

it('after a lost connection an acknowledgement is retried, and the stream resumes as it began', async () => {
  const onAdvance = (_, node) => {
    if (advances().length > 1) return false;
    node.cut();
    return true;
  };
  const { db, sent, emit, advances } = await play({ onAdvance });
  const filters = { tenant: 'a' };
  const stream = await db.watch('c', { consumer: 'mail', filters, live: true }).ready();
  filters.tenant = 'b';
  emit('ready', 2);
  assert.deepEqual((await stream.next()).ns, { db: 'default', coll: 'c' });
  await stream.ack();
  assert.deepEqual(advances(), [2, 2]);
  await until(() => sent(Type.SUBSCRIBE_CHANGES).length === 2);
  const subscriptions = sent(Type.SUBSCRIBE_CHANGES).map(({ value }) => [value.resume_after[0], value.filters.tenant]);
  assert.deepEqual(subscriptions, [[1, 'a'], [2, 'a']]);
  assert.deepEqual(sent(Type.CREATE_CONSUMER).map(({ value }) => value.live), [true]);
});

it('a stream checks its arguments before it sends anything', async () => {
  const { node, db } = await play();
  const invalid = [
    { filters: { tenant: undefined } },
    { filters: null },
    { consumer: '' },
    { consumer: 'mail', resumeAfter: Buffer.of(1) },
    { consumer: 'mail', startAfter: [1, 1] },
  ];
  for (const options of invalid) assert.throws(() => db.watch('c', options), ValidationError);
  assert.equal(node.accepted, 0);
  await assert.rejects(db.watch('c').ack(), ValidationError);
});
