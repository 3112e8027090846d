'use strict';

/** `id`, times, and verbatim documents. */

const { it, before, after } = require('node:test');
const assert = require('node:assert/strict');
const { inspect } = require('node:util');
const { NexaClient, ObjectId, Timestamp, encode, decode } = require('..');
const { startNode } = require('./support/node');
const { closing } = require('./support/scene');

let node;
let db;
before(async () => {
  node = await startNode('--durability', 'os');
  db = new NexaClient(`nexadb://${node.address}`);
});
after(async () => {
  await db?.disconnect();
  await node?.kill();
});

const hex = (value) => encode(value).toString('hex');

it('the result of create has its key as id, which no copy stores', async () => {
  const user = await db.create('users', { name: 'John', 7: 'seven' });
  assert.equal(user.id, user._id);
  assert.deepEqual(Object.keys(user), ['7', '_id', '_created_at', '_updated_at', 'name']);
  for (const copy of [user, { ...user }, JSON.parse(JSON.stringify(user))]) {
    await db.collection('users').replaceOne({ _id: user.id }, copy);
    assert.equal('id' in await db.get('users', user.id), false);
  }
  user.id = 5;
  await db.collection('users').replaceOne({ _id: user._id }, user);
  assert.equal((await db.get('users', user._id)).id, 5);
});

it('the id in front of a large or compressed result of create is no field either', async () => {
  const client = new NexaClient(`nexadb://${node.address}/?compress=lz4`);
  closing({ stop: () => client.disconnect() });
  const wide = Object.fromEntries(Array.from({ length: 20 }, (_, n) => [`f${n}`, 'x'.repeat(500)]));
  for (const created of [await client.create('wide', wide), await client.transaction((tx) => tx.create('wide', wide))]) {
    assert.deepEqual(Object.keys(created), ['_id', '_created_at', '_updated_at', ...Object.keys(wide)]);
    assert.equal(created.id, created._id);
  }
});

it("a document's own id stays in the result of create", async () => {
  for (const id of [null, 0, 'other']) assert.equal({ ...await db.create('own', { id }) }.id, id);
});

it('_created_at is the same instant in every time zone', async () => {
  const { _created_at } = await db.create('orders', { _created_at: new Date(1551427200123) });
  assert.equal(_created_at, '2019-03-01T08:00:00.123000Z');
  assert.match((await db.create('orders', {}))._created_at, /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z$/);
});

it('the time of $currentDate is a Date that finds its document', async () => {
  const jobs = db.collection('jobs');
  const options = { upsert: true, returnDocument: 'after' };
  for (let _id = 0; _id < 5; _id++) {
    const { locked } = await jobs.findOneAndUpdate({ _id }, { $currentDate: { locked: true } }, options);
    assert.ok(locked instanceof Date);
    assert.equal(await jobs.countDocuments({ _id, locked }), 1);
  }
});

it('a timestamp with nanoseconds behaves as a Date', () => {
  const time = decode(Buffer.from('d7ff1d6f345400000005', 'hex'));
  assert.deepEqual([+time, time.seconds, time.nanoseconds], [5123, 5, 123_456_789]);
  assert.equal(JSON.stringify(time), '"1970-01-01T00:00:05.123Z"');
  assert.equal(inspect(time), '1970-01-01T00:00:05.123456789Z');
  assert.deepEqual([time.toDate(), new time.constructor(+time)], [new Date(5123), new Date(5123)]);
  assert.notDeepEqual(time, new Timestamp(5, 123_456_788));
  assert.equal(hex(time), 'd7ff1d6f345400000005');
  assert.equal(+new Timestamp(-1, 999_999_999), -1);

  time.setUTCSeconds(7, 0);
  assert.equal(hex(time), 'd6ff00000007');
  time.setTime(NaN);
  assert.throws(() => encode(time), { message: /invalid Date/ });
});

it('a timestamp beyond the range of Date keeps its numbers', () => {
  const time = new Timestamp(2 ** 50, 1);
  assert.equal(hex(time), 'c70cff000000010004000000000000');
  assert.equal(JSON.stringify(time), '{"seconds":1125899906842624,"nanoseconds":1}');
  assert.throws(() => new Timestamp(2n ** 63n), RangeError);
});

it('the values of another copy of the package keep their types', () => {
  for (const file of Object.keys(require.cache)) if (file.includes('/src/msgpack/')) delete require.cache[file];
  const other = { ...require('../src/msgpack/typed'), ...require('../src/msgpack/timestamp') };
  assert.notEqual(other.ObjectId, ObjectId);
  const id = new other.ObjectId();
  assert.deepEqual(decode(encode([id, new other.Timestamp(5, 1)])), [new ObjectId(String(id)), new Timestamp(5, 1)]);
});

it('a Map omits undefined, as an object does', () => {
  assert.deepEqual(decode(encode(new Map([['a', undefined], ['b', null]]))), { b: null });
});

it('a verbatim client reads what it wrote, also in change events', async () => {
  const address = `nexadb://${node.address}`;
  for (const client of [new NexaClient(address, { verbatim: true }), new NexaClient(`${address}/?verbatim=true`)]) {
    closing({ stop: () => client.disconnect() });
    const rows = client.collection('rows');
    const stream = await rows.watch().ready();
    const { insertedId: _id } = await rows.insertOne({ n: 2 });
    assert.ok(_id instanceof ObjectId);
    assert.deepEqual(await rows.findOne({ _id }), { _id, n: 2 });
    assert.deepEqual((await stream.next()).fullDocument, { _id, n: 2 });
    assert.equal(typeof (await db.get('rows', _id))._created_at, 'string');
  }
});

it('insertMany with ordered: false stores the documents that it can', async () => {
  const items = db.collection('items');
  const documents = [{ _id: 1 }, { _id: 1 }, { _id: 2 }];
  await assert.rejects(items.insertMany(documents), { code: 'DUPLICATE' });
  assert.equal(await items.countDocuments(), 0);
  const { code, errors } = await items.insertMany(documents, { ordered: false }).catch((error) => error);
  assert.deepEqual([code, errors.map(({ index }) => index)], ['BULK_WRITE', [1]]);
  assert.deepEqual(await items.distinct('_id'), [1, 2]);
});
