'use strict';

/** The trace context that requests carry, the slow-query log and the load by collection. */

const { it } = require('node:test');
const assert = require('node:assert/strict');
const { NexaClient, ConfigurationError, ValidationError } = require('..');
const { clientOf, closing, ok, scripted } = require('./support/scene');
const { startNode } = require('./support/node');

const [traceId, spanId] = ['4bf92f3577b34da6a3ce929d0e0e4736', '00f067aa0ba902b7'];
const PARENT = `00-${traceId}-${spanId}-01`;

const sent = (node) => node.requests.map(({ value }) => value.traceparent ?? null);

it('a valid traceparent is sent', async () => {
  const node = await scripted(ok);
  const db = clientOf(node, 20_000);
  const future = `cc${PARENT.slice(2)}`;
  for (const traceparent of [PARENT, undefined, null, 'x', `${PARENT}-more`, `${future}-more`]) {
    await db.get('c', 'a', { traceparent });
  }
  await db.create('c', {}, { traceparent: PARENT });
  assert.deepEqual(sent(node), [PARENT, null, null, null, null, future, PARENT]);
  await assert.rejects(db.get('c', 'a', { traceparent: 1 }), ValidationError);
});

it('the span that is active at the call is the parent unless one is named', async () => {
  let active;
  const openTelemetry = {
    context: { active: () => ({ span: active }) },
    trace: { getSpanContext: ({ span }) => span, isSpanContextValid: (span) => /[^0]/.test(span.spanId) },
  };
  const node = await scripted(ok);
  const db = clientOf(node, 20_000, { openTelemetry });
  const calls = [];
  for (active of [undefined, { traceId, spanId: '0'.repeat(16), traceFlags: 1 }, { traceId, spanId, traceFlags: 0 }]) {
    calls.push(db.get('c', 'a'));
  }
  await Promise.all([...calls, db.get('c', 'a', { traceparent: PARENT })]);
  assert.deepEqual(sent(node), [null, null, `00-${traceId}-${spanId}-00`, PARENT]);
  assert.throws(() => new NexaClient({ openTelemetry: true }), ConfigurationError);
});

it('slow queries and the load are returned with their node', async () => {
  const node = await startNode('--slow-query-threshold', '1ms');
  closing({ stop: () => node.kill() });
  const db = clientOf(node, 20_000);
  await db.batchWrite('pairs', Array.from({ length: 50 }, () => ({ k: 1 })));
  const join = [{ $lookup: { from: 'pairs', localField: 'k', foreignField: 'k', as: 'other' } }, { $unwind: '$other' }];
  const rows = db.collection('pairs').aggregate([...join, ...join, { $count: 'n' }], { traceparent: PARENT });
  assert.deepEqual(await rows.toArray(), [{ n: 50 ** 3 }]);
  const log = await db.slowQueries();
  assert.deepEqual([log.threshold_ms, log.node], [1, node.address]);
  assert.deepEqual(log.queries.filter(({ type }) => type === 'AGGREGATE').map((query) => query.trace_id), [traceId]);
  assert.equal((await db.slowQueries({ limit: 1 })).queries.length, 1);
  const { collections } = await db.collectionLoad({ node: node.address });
  assert.deepEqual(collections.map(({ collection, writes, queries }) => [collection, writes, queries]), [['pairs', 1, 1]]);
});
