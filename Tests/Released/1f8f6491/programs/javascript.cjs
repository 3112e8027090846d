// Search, types, validators and transactions on the JavaScript client: javascript.cjs PORT.
// The node has no users. The program throws where a result is wrong.
'use strict';

const assert = require('node:assert/strict');
const { NexaClient, Decimal128, DuplicateKeyError, ObjectId, UUID } = require('nexaclient');

const ids = (results) => results.map(({ id }) => id);

async function search(db) {
  const wares = db.collection('wares');
  await wares.insertMany([
    { _id: 'mug', title: 'Red mug', vector: [1, 0], loc: [12.5, 41.9] },
    { _id: 'pot', title: 'Teapot for mugs and cups', vector: [0, 1], loc: [14.5, 40.7] },
  ]);
  await wares.createIndex({ title: 'text' });
  await wares.createIndex({ loc: '2dsphere' });
  const hits = await wares.textSearch('mugs', { highlight: true });
  assert.deepEqual([ids(hits), hits[0].highlights[0].ranges], [['mug', 'pot'], [[4, 7]]]);
  assert.deepEqual(ids(await wares.hybridSearch('teapot', [0, 1], { limit: 1 })), ['pot']);
  const near = { loc: { $near: { $geometry: { type: 'Point', coordinates: [14, 41] } } } };
  assert.deepEqual(ids(await wares.find(near).toArray()), ['pot', 'mug']);
}

async function collations(db) {
  const members = db.collection('members'), collation = { locale: 'en', strength: 2 };
  await members.createIndex('email', { unique: true, collation });
  await members.insertOne({ email: 'Ann@x' });
  await assert.rejects(members.insertOne({ email: 'ann@X' }), DuplicateKeyError);
  assert.equal(await members.countDocuments({ email: 'ANN@X' }, { collation }), 1);
}

async function types(db) {
  const typed = db.collection('typed');
  const keys = [7, '7', new UUID(new Uint8Array(16)), new ObjectId('07'.repeat(12))];
  await typed.insertMany(keys.map((_id) => ({ _id, price: new Decimal128('19.90'), note: 'Gift' })));
  assert.deepEqual(ids(await typed.find({ note: /^g/i }, { sort: '_id' }).toArray()), keys);
  const { price } = await db.update('typed', 7, { $inc: { price: new Decimal128('2.5') } });
  assert.equal(String(price), '22.40');
}

async function collections(db) {
  await db.createCollection('draft', { validator: { $jsonSchema: { required: ['n'] } } });
  const draft = db.collection('draft'), final = db.collection('final');
  await assert.rejects(draft.insertOne({}), { code: 'BAD_REQUEST' });
  const result = await draft.bulkWrite([
    { insertOne: { document: { n: 1 } } },
    { updateMany: { filter: { n: 1 }, update: { $inc: { n: 4 } } } },
  ]);
  assert.deepEqual([result.insertedCount, result.modifiedCount], [1, 1]);
  await draft.createIndex('at', { expireAfterSeconds: 60 });
  await draft.alterIndex('at_1', { expireAfterSeconds: 90 });
  await draft.alter({ validationLevel: 'moderate' });
  await draft.rename('final');
  assert.equal((await final.describe()).validation_level, 'moderate');
  assert.equal(await final.materialize([{ $match: { n: 5 } }, { $out: 'copy' }]), 1);
}

async function transactions(db) {
  const order = async (tx) => {
    const { left } = await tx.update('stock', 'tea', { $inc: { left: -1 } });
    await tx.create('orders', { _id: 'only' });
    return left;
  };
  await db.create('stock', { _id: 'tea', left: 5 });
  assert.equal(await db.transaction(order), 4);
  await assert.rejects(db.transaction(order), DuplicateKeyError);
  assert.equal((await db.get('stock', 'tea')).left, 4);
}

async function main() {
  const db = await new NexaClient({ host: '127.0.0.1', port: Number(process.argv[2]) }).connect();
  for (const part of [search, collations, types, collections, transactions]) await part(db);
  await db.disconnect();
}

main();
