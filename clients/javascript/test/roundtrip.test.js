'use strict';

/** Unusual keys and values through every method, with a real node. */

const { describe, it, before, after } = require('node:test');
const assert = require('node:assert/strict');
const { NexaClient, DuplicateKeyError, ValidationError, bigintsAsText } = require('..');
const { startNode } = require('./support/node');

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

const keys = [
  '100%',
  '%2F',
  '%',
  'a/b',
  '/',
  '..',
  ' ',
  ' a b ',
  '"',
  "it's",
  '`',
  '\\',
  'a\nb\r\n',
  '\0',
  'a\0b',
  '\u{1F600}',
  'Ελλάδα',
  '日本語',
  'עברית',
  'e\u0301',
  '\u00e9',
  '\ufeff',
  '\ufffd',
  '$gt',
  '{"a":1}',
  '__proto__',
  'constructor',
  '7',
  'ä'.repeat(512),
];

describe('a key of any characters', () => {
  it('names one document in every method', async () => {
    const users = db.collection('keys');
    for (const key of keys) {
      const what = JSON.stringify(key);
      assert.equal((await db.create('keys', { _id: key, n: 1 }))._id, key, what);
      await assert.rejects(db.create('keys', { _id: key }), (error) => error instanceof DuplicateKeyError && error.id === key);
      assert.equal((await db.get('keys', key)).n, 1, what);
      assert.equal((await db.update('keys', key, { n: 2 })).n, 2, what);
      assert.deepEqual(await users.updateOne({ _id: key }, { $set: { n: 3 } }), { matchedCount: 1, upsertedId: null });
      assert.deepEqual((await db.query('keys', { _id: key })).map(({ _id, n }) => [_id, n]), [[key, 3]], what);
      assert.equal(await db.count('keys', { _id: { $in: [key] } }), 1, what);
    }
    assert.deepEqual((await db.getMany('keys', keys)).map(({ _id }) => _id), keys);
    assert.deepEqual(new Set((await users.find().toArray()).map(({ _id }) => _id)), new Set(keys));
    const bulk = users.bulk();
    for (const key of keys) await bulk.update(key, { n: 4 });
    assert.equal((await bulk.close()).acknowledged, keys.length);
    assert.equal(await db.count('keys', { n: 4 }), keys.length);
    for (const [index, key] of keys.entries()) {
      assert.deepEqual(await users.deleteOne({ _id: key }), { deletedCount: 1 });
      assert.equal(await db.count('keys'), keys.length - index - 1);
    }
  });

  it('is refused by its name where it is no text of Unicode', async () => {
    const half = 'a\ud83d';
    await db.create('halves', { _id: 'a' });
    const calls = [
      db.get('halves', half),
      db.delete('halves', half),
      db.update('halves', half, {}),
      db.getMany('halves', [half]),
      db.batchWrite([{ op: 'delete', collection: 'halves', key: half }]),
    ];
    for (const call of calls) {
      await assert.rejects(call, (error) => error instanceof ValidationError && /surrogate/.test(error.message));
    }
    await assert.rejects(db.delete('halves', half), { message: /^The key / });
    assert.equal(await db.count('halves'), 1);
  });
});

describe('integers of 64 bits', () => {
  const large = 9007199254740993n;

  it('keep every digit when a document is read, changed and written back', async () => {
    await db.create('numbers', { _id: 'a', account: large, low: -large, top: 2n ** 64n - 1n, list: [large], small: 7n });
    const found = await db.get('numbers', 'a');
    assert.deepEqual([found.account, found.low, found.top, found.list, found.small], [large, -large, 2n ** 64n - 1n, [large], 7]);
    await db.collection('numbers').replaceOne({ _id: 'a' }, { ...found, account: found.account + 1n });
    const again = await db.get('numbers', 'a');
    assert.deepEqual([again.account, again.low, again.top, again.list], [large + 1n, -large, 2n ** 64n - 1n, [large]]);
  });

  it('are found by a filter that has all their digits, and not by their neighbour', async () => {
    await db.batchWrite('accounts', [{ _id: 'a', n: large }, { _id: 'b', n: large + 1n }, { _id: 'c', n: large + 2n }]);
    const ids = async (filter) => (await db.query('accounts', filter)).map(({ _id }) => _id);
    assert.deepEqual(await ids({ n: large }), ['a']);
    assert.deepEqual(await ids({ n: { $gt: large } }), ['b', 'c']);
    assert.deepEqual(await ids({ n: { $in: [large, large + 2n] } }), ['a', 'c']);
  });

  it('can be written as JSON', async () => {
    await db.create('json', { _id: 'a', n: large });
    const { n } = await db.get('json', 'a');
    assert.throws(() => JSON.stringify({ n }), TypeError);
    assert.equal(JSON.stringify({ n, list: [1, n] }, bigintsAsText), '{"n":"9007199254740993","list":[1,"9007199254740993"]}');
  });
});

describe('a write of many documents', () => {
  const fill = (name, count) => db.batchWrite(name, Array.from({ length: count }, (_, n) => ({ _id: String(n), n })));

  it('removes all where it was asked to, and says how many', async () => {
    await fill('all', 10);
    assert.deepEqual(await db.collection('all').deleteMany({ n: { $lt: 4 } }), { deletedCount: 4 });
    assert.deepEqual(await db.collection('all').deleteMany({}), { deletedCount: 6 });
    await fill('all', 3);
    await assert.rejects(db.collection('all').deleteMany(), { code: 'VALIDATION', message: /filter of deleteMany is missing/ });
    assert.equal(await db.count('all'), 3);
  });

  it('is no failure where others remove the same documents', async () => {
    await fill('shared', 5_000);
    const counts = await Promise.all([1, 2, 3].map(() => db.collection('shared').deleteMany({})));
    assert.equal(counts.reduce((sum, { deletedCount }) => sum + deletedCount, 0), 5_000);
  });

  it('tells what else goes wrong', async () => {
    await fill('refused', 3);
    await assert.rejects(db.collection('refused').updateMany({}, { vector: [1, 2], $x: 1 }), ValidationError);
    await assert.rejects(db.collection('refused').updateMany({}, { _id: 'other' }), ValidationError);
  });
});

describe('a document of another kind', () => {
  it('is put whole in the place of one', async () => {
    const users = db.collection('kinds');
    await users.insertOne({ _id: 'a', old: true });
    await users.replaceOne({ _id: 'a' }, new Map([['n', 1]]));
    assert.equal((await db.get('kinds', 'a')).n, 1);
    await users.replaceOne({ _id: 'a' }, { toJSON: () => ({ n: 2 }) }, { upsert: true });
    assert.equal((await db.get('kinds', 'a')).n, 2);
    await users.updateOne({ _id: 'a' }, new Map([['m', 3]]));
    const { n, m, old } = await db.get('kinds', 'a');
    assert.deepEqual([n, m, old], [2, 3, undefined]);
  });
});
