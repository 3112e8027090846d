'use strict';

/** The bulk writer applies the writes of one key in the order of the calls. */

const { it } = require('node:test');
const assert = require('node:assert/strict');
const { BulkWriter, Decimal128, ObjectId, UnknownOutcomeError } = require('..');
const { until } = require('./support/scene');

/** A writer with one item in each batch, and the functions that settle the batches it has sent. */
function held() {
  const sent = [];
  const writer = new BulkWriter(() => new Promise((resolve, reject) => sent.push({ resolve, reject })), { batchSize: 1 });
  return { writer, sent };
}

const put = (data) => ({ op: 'put', data });
class Model {
  toJSON = () => ({ _id: 'a' });
}
const HEX = '65a1b2c3d4e5f60718293a4b';

it('a batch waits for an earlier one with the same key, however that is spelled', async () => {
  const pairs = [
    [put({ _id: 'a' }), put({ _id: 'a' })],
    [put({ _id: 'a', id: 'b' }), { op: 'delete', key: 'a' }],
    [put(new Map([['_id', 'a']])), { op: 'update', key: 'a', updates: {} }],
    [put(new Model()), put({ _id: 'a' })],
    [put({ _id: 7 }), put({ _id: 7n })],
    [put({ _id: 7 }), put({ _id: new Decimal128('7.0') })],
    [put({ _id: new ObjectId(HEX) }), { op: 'delete', key: new ObjectId(HEX) }],
    [put({ _id: { day: 1 } }), { op: 'delete', key: { _id: { day: 1 } } }],
  ];
  for (const pair of pairs) {
    const { writer, sent } = held();
    for (const operation of pair) await writer.add(operation);
    assert.equal(sent.length, 1);
    sent[0].resolve({ count: 1 });
    await until(() => sent.length === 2);
    sent[1].resolve({ count: 1 });
    assert.equal((await writer.close()).acknowledged, 2);
  }
});

it('batches with different or generated keys are in flight together', async () => {
  for (const documents of [[{ _id: 'a' }, { _id: 'b' }], [{}, {}], [{ id: 'a' }, { id: 'a' }]]) {
    const { writer, sent } = held();
    for (const document of documents) await writer.put(document);
    assert.equal(sent.length, 2);
  }
});

it('nothing is sent after a batch that may still be applied', async () => {
  const { writer, sent } = held();
  for (const version of [1, 2]) await writer.put({ _id: 'a', version });
  sent[0].reject(new UnknownOutcomeError('no response'));
  const { errors, outcome } = await writer.close().catch((error) => error);
  assert.deepEqual([errors.map(({ code }) => code), outcome, sent.length], [['UNKNOWN_OUTCOME', 'NOT_TRIED'], 'unknown', 1]);
});
