'use strict';

/** The requests for indexes, and the handling of their responses. */

const { describe, it } = require('node:test');
const assert = require('node:assert/strict');
const { ValidationError } = require('..');
const { Type } = require('../src/wire/protocol');
const { scripted, clientOf } = require('./support/scene');

/** A collection on a node that sends these responses in order. */
async function answering(...answers) {
  const node = await scripted((request) => node.success(request, answers.shift()), { op_id_window_s: 600 });
  return { node, users: clientOf(node, 20_000).collection('users') };
}

describe('an index', () => {
  it('is asked for until it is built', async () => {
    const { node, users } = await answering({ name: 'email_1', state: 'building' }, { name: 'email_1', state: 'ready' });
    const options = { unique: true, expireAfterSeconds: 60, partialFilterExpression: { age: 1 } };
    const index = await users.createIndex({ email: 1 }, options);
    assert.equal(index.state, 'ready');
    assert.deepEqual(node.requests.map(({ type }) => type), [Type.CREATE_INDEX, Type.CREATE_INDEX]);
    for (const { value } of node.requests) {
      assert.deepEqual([value.keys, value.unique, value.expire_after, value.sparse], [{ email: 1 }, true, 60, undefined]);
      assert.deepEqual(value.filters, { age: 1 });
    }
  });

  it('is asked for once where nobody waits for it', async () => {
    const building = { name: 'email_1', state: 'building' };
    const { node, users } = await answering(building, building);
    assert.equal((await users.createIndex('email', { wait: false })).state, 'building');
    await assert.rejects(users.createIndex('email', { timeoutMS: 10_000 }), { code: 'UNKNOWN_OUTCOME', timeout: true });
    assert.deepEqual(node.requests.map(({ value }) => value.wait), [false, undefined]);
    assert.ok(node.requests[1].value.timeout_ms <= 9_000, 'there is time left for the answer');
  });

  it('is named by those who query', async () => {
    const { node, users } = await answering([], { count: 0 }, { values: [] }, { matched: 0, modified: 0, done: true });
    await users.findOne({ a: 1 }, { hint: 'a_1' });
    await users.countDocuments({ a: 1 }, { hint: 'a_1' });
    await users.distinct('a', {}, { hint: 'a_1' });
    await users.updateMany({ a: 1 }, { b: 2 }, { hint: 'a_1' });
    assert.deepEqual(node.requests.map(({ value }) => value.hint), ['a_1', 'a_1', 'a_1', 'a_1']);
  });

  it('may give its matches in any order', async () => {
    const changed = { matched: 1, modified: 1, deleted: 1, done: true, document: {} };
    const { node, users } = await answering(...Array(5).fill(changed), [], { count: 0 }, changed);
    const options = { anyOrder: true };
    await users.updateOne({ a: 1 }, { b: 2 }, options);
    await users.replaceOne({ a: 1 }, { b: 2 }, options);
    await users.deleteOne({ a: 1 }, options);
    await users.findOneAndDelete({ a: 1 }, options);
    await users.bulkWrite([{ deleteOne: { filter: { a: 1 }, ...options } }]);
    await users.aggregate([], options).toArray();
    await users.materialize([{ $out: 'copy' }], options);
    // The node refuses this one, so the option must reach it.
    await users.deleteMany({ a: 1 }, options);
    assert.deepEqual(node.requests.map(({ value }) => value.any_order), Array(8).fill(true));
  });

  it('has keys', async () => {
    const { users } = await answering();
    await assert.rejects(users.createIndex(undefined), ValidationError);
    await assert.rejects(users.dropIndex(''), ValidationError);
  });
});

describe('a vector search', () => {
  const vectors = ['vector', 'vectors', 'like'];
  const target = ({ value }) => vectors.filter((name) => name in value);

  it('has an index with its own options', async () => {
    const ready = { name: 'embedding', state: 'ready' };
    const { node, users } = await answering(ready, ready, ready);
    await users.createIndex('embedding', { vector: { metric: 'l2', dimensions: 3 } });
    await users.createIndex('vector', { vector: true });
    await users.createIndex('n', { vector: false });
    assert.deepEqual(node.requests.map(({ value }) => value.vector), [{ metric: 'l2', dimensions: 3 }, {}, undefined]);
    await assert.rejects(users.createIndex('vector', { vector: 'l2' }), ValidationError);
  });

  it('says how much to read, and sends nothing that was not given', async () => {
    const hits = [{ id: 'a', score: 0.5, document: { _id: 'a' } }];
    const { node, users } = await answering(hits, hits, [hits, []], { plan: {} });
    const all = { effort: 'fast', exact: false, minScore: 0.25, skip: 2 };
    assert.deepEqual(await users.vectorSearch([1, 0], { limit: 3, ...all }), hits);
    assert.deepEqual(await users.vectorSearch(null, { like: 'a' }), hits);
    assert.deepEqual(await users.vectorSearchMany([[1, 0], [0, 1]], { limit: 1 }), [hits, []]);
    await users.explainVectorSearch([1, 0], { effort: 5, check: true });
    assert.deepEqual(node.requests.map(target), [['vector'], ['like'], ['vectors'], ['vector']]);
    const [search, like, many, explained] = node.requests.map(({ value }) => value);
    assert.deepEqual([search.effort, search.exact, search.min_score, search.skip], ['fast', false, 0.25, 2]);
    assert.deepEqual([like.like, like.effort, like.exact, like.min_score, like.skip], ['a', ...Array(4).fill(undefined)]);
    assert.deepEqual(many.vectors, [Buffer.from('0000803f00000000', 'hex'), Buffer.from('000000000000803f', 'hex')]);
    assert.deepEqual([explained.effort, explained.check], [5, true]);
  });

  it('has one target', async () => {
    const { users } = await answering();
    await assert.rejects(users.vectorSearch([1], { like: 'a' }), ValidationError);
    await assert.rejects(users.vectorSearch(null), ValidationError);
    await assert.rejects(users.vectorSearch(null, { like: '' }), ValidationError);
    await assert.rejects(users.vectorSearchMany([1, 2]), ValidationError);
  });
});

describe('a pipeline', () => {
  it('gives its results one by one', async () => {
    const { node, users } = await answering([{ _id: 'a', n: 1 }, { _id: 'b', n: 2 }]);
    const stages = [{ $group: { _id: '$name', n: { $sum: 1 } } }];
    assert.deepEqual(await users.aggregate(stages, { hint: 'none' }).toArray(), [{ _id: 'a', n: 1 }, { _id: 'b', n: 2 }]);
    const [{ type, value }] = node.requests;
    assert.deepEqual([type, value.pipeline, value.hint], [Type.AGGREGATE, stages, 'none']);
  });

  it('that writes is sent without an op_id, and resolves to its count', async () => {
    const { node, users } = await answering({ count: 2 });
    assert.equal(await users.materialize([{ $out: 'copy' }]), 2);
    const [{ type, value }] = node.requests;
    assert.deepEqual([type, value.pipeline, value.op_id], [Type.MATERIALIZE, [{ $out: 'copy' }], undefined]);
  });

  it('is an array, and has its order and limit as stages', async () => {
    const { users } = await answering();
    assert.throws(() => users.aggregate({ $match: {} }), ValidationError);
    await assert.rejects(users.aggregate([]).limit(1).toArray(), ValidationError);
  });
});
