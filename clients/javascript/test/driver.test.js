'use strict';

/** The calls that have the names and forms of MongoDB's driver. */

const { it, before, after } = require('node:test');
const assert = require('node:assert/strict');
const { execFileSync } = require('node:child_process');
const { once } = require('node:events');
const { Worker, getEnvironmentData } = require('node:worker_threads');
const { NexaClient, ObjectId, UUID, ValidationError } = require('..');
const { STATE_KEY } = require('../src/msgpack/objectid');
const { startNode } = require('./support/node');

const HEX = '57e193d7a9cc81b4027498b5';
const CLIENT = JSON.stringify(require.resolve('..'));
let node, client, rows;

before(async () => {
  node = await startNode('--durability', 'os');
  client = new NexaClient(`nexadb://${node.address}`, { timeoutMS: 120_000 });
  rows = client.db().collection('rows');
  await rows.insertMany([2, 3, 1].map((n) => ({ n, odd: n % 2 })));
});
after(async () => {
  await client.close();
  await node.kill();
});

const numbers = (cursor) => cursor.map(({ n }) => n).toArray();

it('every form of a sort has its direction', async () => {
  for (const [order, directions] of [[[1, 2, 3], [1, 'asc', 'ascending']], [[3, 2, 1], [-1, '-1', 'desc', 'DESCENDING']]]) {
    for (const direction of directions) {
      assert.deepEqual(await numbers(rows.find().sort('n', direction)), order);
      for (const sort of [{ n: direction }, ['n', direction], [['n', direction]], new Map([['n', direction]])]) {
        assert.deepEqual(await numbers(rows.find().sort(sort)), order);
        assert.equal((await rows.findOne({}, { sort })).n, order[0]);
        assert.equal((await rows.page({}, { sort })).documents[0].n, order[0]);
        assert.equal((await rows.findOneAndUpdate({}, { $inc: { n: 0 } }, { sort })).n, order[0]);
      }
    }
  }
  assert.deepEqual(await numbers(rows.find().sort(['odd', 'n'])), [2, 1, 3]);
  assert.deepEqual(await numbers(rows.find().sort(['odd', '-n'])), [2, 3, 1]);
  await assert.rejects(rows.find().sort({ n: 'down' }).toArray(), ValidationError);
});

it('hasNext leaves the document for next, across chunks', async () => {
  const cursor = rows.find().sort('n').batchSize(1);
  const seen = [];
  while (await cursor.hasNext() && await cursor.hasNext()) seen.push((await cursor.next()).n);
  assert.deepEqual(seen, [1, 2, 3]);
  const other = rows.find().sort('n').map(({ n }) => n);
  assert.deepEqual(await Promise.all([other.hasNext(), other.next(), other.hasNext(), other.next()]), [true, 1, true, 2]);
  await other.close();
  assert.equal(await other.hasNext(), false);
  assert.equal(await rows.find({ n: 0 }).hasNext(), false);
  await assert.rejects(rows.find().hint('missing').hasNext(), /index 'missing'/);
});

it('forEach awaits its function, and stops at false', async () => {
  const seen = [];
  const cursor = rows.find().sort('n');
  await cursor.forEach(async ({ n }) => seen.push(await n) < 2);
  assert.deepEqual([seen, cursor.isClosed], [[1, 2], true]);
  await assert.rejects(rows.find().forEach(() => Promise.reject(new Error('stop'))), /stop/);
});

it('map composes, may return null, and closes the cursor if it throws', async () => {
  const mapped = rows.find().sort('n').map(({ n }) => n - 1).map((n) => (n === 1 ? null : n));
  assert.deepEqual(await mapped.toArray(), [0, null, 2]);
  const failing = rows.find().map(() => assert.fail('stop'));
  await assert.rejects(failing.next(), /stop/);
  assert.ok(failing.isClosed);
});

it('db() keeps its calls in one database', async () => {
  const shop = client.db('shop');
  await (await shop.createCollection('drafts')).insertOne({ _id: 'a' });
  const items = await shop.renameCollection('drafts', 'items');
  assert.deepEqual([client.db().databaseName, shop.databaseName, items.collectionName], ['default', 'shop', 'items']);
  await client.transaction((tx) => tx.db('shop').collection('items').insertOne({}));
  assert.equal(await client.count('items', {}, { database: 'shop' }), 2);
  assert.equal(await items.estimatedDocumentCount(), 2);
  assert.deepEqual(await shop.listCollections().toArray(), [{ name: 'items', type: 'collection' }]);
  assert.equal(await shop.listCollections({ name: 'rows' }).hasNext(), false);
  await assert.rejects(shop.listCollections().limit(1).toArray(), /takes no limit/);
  assert.throws(() => shop.listCollections({ type: 'view' }), ValidationError);
  assert.deepEqual((await shop.collections()).map(({ name }) => name), ['items']);
  assert.equal((await shop.stats()).documents_count, 2);
  assert.deepEqual([await shop.dropCollection('items'), await shop.dropCollection('items')], [true, false]);
  assert.deepEqual([await shop.dropDatabase(), await shop.dropDatabase()], [true, false]);
  assert.deepEqual(await shop.collections(), []);
  assert.equal(await rows.countDocuments(), 3);
});

it('createIndexes returns the names, and dropIndexes removes all', async () => {
  const users = client.collection('users');
  await assert.rejects(users.createIndexes([{ key: { a: 1 } }, { b: 1 }]), /key/);
  const names = await users.createIndexes([{ key: { email: 1 }, unique: true }, { key: { age: -1 }, name: 'oldest' }]);
  assert.deepEqual(names, ['email_1', 'oldest']);
  await assert.rejects(users.insertMany([{ email: 'a' }, { email: 'a' }]), { code: 'DUPLICATE' });
  assert.deepEqual([await users.indexExists(names), await users.indexExists(['oldest', 'a_1'])], [true, false]);
  await users.dropIndexes();
  assert.deepEqual(await users.listIndexes(), []);
});

it('ObjectId has the conversions of the driver', () => {
  const id = ObjectId.createFromHexString(HEX);
  for (const valid of [HEX, HEX.toUpperCase(), id, id.data]) assert.ok(ObjectId.isValid(valid) && new ObjectId(valid).equals(id));
  for (const invalid of [undefined, null, 7, '', 'twelve bytes', `${HEX.slice(1)}g`, {}, new UUID()]) {
    assert.equal(ObjectId.isValid(invalid), false);
  }
  assert.deepEqual([id.toHexString(), id.toString('base64')], [HEX, Buffer.from(HEX, 'hex').toString('base64')]);
  assert.equal(String(ObjectId.createFromTime(0x57e193d7)), '57e193d70000000000000000');
  assert.throws(() => ObjectId.createFromTime(Date.now()), RangeError);
});

function assertAscending(ids) {
  assert.deepEqual(ids, [...new Set(ids)].sort());
}

const generate = (count) => Array.from({ length: count }, () => String(new ObjectId()));

it('ObjectIds ascend when the clock is set back and when the counter wraps', (t) => {
  const start = Math.floor(Date.now() / 1000) * 1000;
  const ids = generate(1000);
  assert.ok(new ObjectId(ids[0]).getTimestamp() >= start);
  t.mock.method(Date, 'now', () => start - 3_600_000);
  ids.push(...generate(10));
  new BigUint64Array(getEnvironmentData(STATE_KEY), 0, 1)[0] |= 0xff_ffffn;
  ids.push(...generate(10));
  assert.ok(ids.at(-10).endsWith('000000'));
  assertAscending(ids);
});

it('ObjectIds ascend across worker threads, and differ between processes', async () => {
  const program = `const ids = Array.from({ length: 5000 }, () => String(new (require(${CLIENT}).ObjectId)()));`;
  const [first] = generate(1);
  const run = () =>
    once(new Worker(`${program} require('node:worker_threads').parentPort.postMessage(ids)`, { eval: true }), 'message');
  const [[one], [other]] = await Promise.all([run(), run()]);
  const [last] = generate(1);
  for (const ids of [one, other, [...one, ...other].sort()]) assertAscending([first, ...ids, last]);
  const foreign = execFileSync(process.execPath, ['-p', `${program} ids[0]`], { encoding: 'utf8' });
  assert.notEqual(foreign.slice(8, 18), first.slice(8, 18));
});
