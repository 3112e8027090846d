'use strict';

/** The values of MongoDB's package bson: that of Debian's node-mongodb, or the one at NEXA_TEST_BSON. */

const { it } = require('node:test');
const assert = require('node:assert/strict');
const { runInNewContext } = require('node:vm');
const { NexaClient, Decimal128, Extension, ObjectId, UUID, encode, decode } = require('..');
const { startNode } = require('./support/node');

const bson = require(process.env.NEXA_TEST_BSON ?? '/usr/share/nodejs/mongodb/node_modules/bson');

const OID = '57e193d7a9cc81b4027498b5';
const UID = 'c8edabc3f7384ca3b68dab92a91478a3';
const bytes = (hex) => Buffer.from(hex, 'hex');
/** An instance of a class of another version. */
const instance = (_bsontype, members) => Object.assign(Object.create({ _bsontype }), members);

/** Each value of bson, and its equivalent. */
const KEYS = [
  [new bson.ObjectId(OID), new ObjectId(OID)],
  [bson.Decimal128.fromString('0.1'), new Decimal128('0.1')],
  [bson.Long.fromString('-9007199254740993'), -9007199254740993n],
  [bson.Long.fromNumber(5), 5],
  [new bson.Int32(7), 7],
  [new bson.Double(1.5), 1.5],
  [new bson.Binary(bytes('0102')), bytes('0102')],
  [new bson.Binary(bytes(UID), 4), new UUID(UID)],
  [new bson.Binary(bytes(UID), 3), new Extension(100, bytes(`03${UID}`))],
];
const VALUES = [
  ...KEYS,
  [new bson.Binary(), bytes('')],
  [new bson.BSONRegExp('^a', 'mi'), /^a/im],
  [new bson.BSONRegExp('a b', 'x'), new Extension(99, Buffer.from('a b\0x'))],
  [new bson.DBRef('users', new bson.ObjectId(OID)), { $ref: 'users', $id: new ObjectId(OID) }],
  [new bson.DBRef('users', 1, 'shop'), { $ref: 'users', $id: 1, $db: 'shop' }],
  [instance('DBRef', { collection: 'users', oid: 1, fields: { n: 2 } }), { $ref: 'users', $id: 1, n: 2 }],
  [instance('ObjectId', { toHexString: () => OID }), new ObjectId(OID)],
  [instance('UUID', { id: bytes(UID) }), new UUID(UID)],
];

it('a value of bson is encoded as its equivalent', () => {
  for (const [foreign, own] of VALUES) assert.deepEqual(decode(encode({ v: [foreign] })), { v: [own] });
  assert.equal(encode(new bson.Double(1)).toString('hex'), 'cb3ff0000000000000');
});

it('a type that the node lacks is refused by its name and path', () => {
  const lacking = {
    Timestamp: bson.Timestamp.fromBits(1, 2),
    Code: new bson.Code('f()'),
    Symbol: new (bson.BSONSymbol ?? bson.Symbol)('s'),
    MinKey: new bson.MinKey(),
    MaxKey: new bson.MaxKey(),
    Future: instance('Future', { n: 1 }),
  };
  for (const [name, value] of Object.entries(lacking)) {
    assert.throws(() => encode({ a: [value] }), { code: 'VALIDATION', message: new RegExp(`${name} is not supported.*'a\\.0'`) });
  }
});

it('a plain object does not pose as a value of bson', () => {
  const text = '{"_bsontype": "Int32", "value": 1}';
  for (const value of [JSON.parse(text), runInNewContext(`(${text})`)]) assert.deepEqual(decode(encode(value)), JSON.parse(text));
});

it('the classes of the client accept and equal those of bson', () => {
  const foreign = new bson.ObjectId(OID);
  assert.ok(ObjectId.isValid(foreign) && new ObjectId(OID).equals(foreign) && !new ObjectId().equals(foreign));
  assert.deepEqual(new ObjectId(foreign), new ObjectId(OID));
});

it('as a key and in a filter, a value of bson finds the document of its equivalent', async (t) => {
  const node = await startNode('--durability', 'os');
  const db = new NexaClient(`nexadb://${node.address}`);
  t.after(() => db.disconnect().then(node.kill));
  const rows = db.collection('rows');
  await rows.insertMany(KEYS.map(([, own]) => ({ _id: own, v: own, n: 0 })));
  const bulk = rows.bulk();
  for (const [foreign, own] of KEYS) {
    assert.deepEqual((await db.get('rows', foreign))._id, own);
    assert.deepEqual((await rows.findOne({ v: { $in: [foreign] } }))._id, own);
    const { _rev } = await rows.findOne({ _id: foreign }, { withRevision: true });
    await rows.updateOne({ _id: foreign }, { $inc: { n: 1 } }, { ifMatch: _rev });
    await rows.updateOne({ _id: foreign }, { $inc: { n: 1 } }, { upsert: true });
    await bulk.update(foreign, { $inc: { n: 1 } });
  }
  await bulk.close();
  assert.deepEqual((await rows.find().toArray()).map(({ n }) => n), KEYS.map(() => 3));

  await rows.insertOne({ name: 'Mug', owner: { $ref: 'users', $id: 1 } });
  assert.equal(await rows.countDocuments({ name: new bson.BSONRegExp('^m', 'i'), owner: new bson.DBRef('users', 1) }), 1);
  await assert.rejects(rows.deleteMany({ _id: { $gt: new bson.MinKey() } }), { message: /MinKey/ });
  await assert.rejects(db.get('rows', new bson.MaxKey()), { message: /MaxKey/ });
  await assert.rejects(rows.deleteMany(KEYS[0][0]), { message: /must be a map: ObjectId/i });
});
