'use strict';

/** Decimals, UUIDs, ObjectIds and regular expressions. */

const { it } = require('node:test');
const assert = require('node:assert/strict');
const { NexaClient, Decimal128, Extension, ObjectId, UUID, ValidationError, encode, decode } = require('..');
const { startNode } = require('./support/node');

const OID = '57e193d7a9cc81b4027498b5';
const UID = 'c8edabc3-f738-4ca3-b68d-ab92a91478a3';

it('a decoded value is encoded with the same float types and field order', () => {
  const whole = 'cb3ff0000000000000';
  const single = 'ca3dcccccd';
  // { b: 1.0, 7: [1, 1.0, 0.1f], 2: 0.1f, __proto__: 1.0 }
  const proto = `a9${Buffer.from('__proto__').toString('hex')}${whole}`;
  const stored = `84a162${whole}a1379301${whole}${single}a132${single}${proto}`;
  const value = decode(Buffer.from(stored, 'hex'));
  assert.deepEqual(value, { b: 1, 7: [1, 1, Math.fround(0.1)], 2: Math.fround(0.1), ['__proto__']: 1 });
  assert.equal(encode(value).toString('hex'), stored);

  value.b = 2;
  value[7][2] = 'x';
  value[0] = 1;
  delete value[2];
  assert.equal(encode(value).toString('hex'), `84a16202a1379301${whole}a178${proto}a13001`);
});

it('a decimal has the bits of decimal128, and keeps its text', () => {
  const cases = {
    '12.50': '303c00000000000000000000000004e2',
    '-0': 'b0400000000000000000000000000000',
    '0.001': '303a0000000000000000000000000001',
    '1E-6176': '00000000000000000000000000000001',
    '9.999999999999999999999999999999999E+6144': '5fffed09bead87c0378d8e63ffffffff',
    '-Infinity': 'f8000000000000000000000000000000',
    'NaN': '7c000000000000000000000000000000',
  };
  for (const [text, bits] of Object.entries(cases)) {
    const bytes = encode(new Decimal128(text));
    assert.equal(bytes.toString('hex'), 'c7146264313238' + Buffer.from(bits, 'hex').reverse().toString('hex'));
    assert.equal(String(decode(bytes)), text);
  }
  for (const text of ['', '.', '1,5', '1'.repeat(35), '1E+6145', '1E-6177']) assert.throws(() => new Decimal128(text), RangeError);
  assert.throws(() => new Decimal128(0.1), TypeError);
});

it('identifiers and patterns come back as they were', () => {
  const values = [
    new ObjectId(OID),
    new UUID(UID),
    /^a/im,
    new Extension(98, Buffer.alloc(16)),
    new Extension(99, Buffer.from('a\0x')),
  ];
  assert.deepEqual(decode(encode(values)), values);
  assert.equal(JSON.stringify(values.slice(0, 2)), `["${OID}","${UID}"]`);
  assert.deepEqual(new ObjectId(OID).getTimestamp(), new Date('2016-09-20T19:53:59Z'));
  assert.throws(() => new ObjectId('57'), RangeError);
});

it('the node understands them', async (t) => {
  const node = await startNode('--durability', 'os');
  const db = new NexaClient({ host: '127.0.0.1', port: node.port });
  t.after(async () => {
    await db.disconnect();
    await node.kill();
  });
  const things = db.collection('things');
  const fields = { ref: new ObjectId(), key: new UUID() };
  await things.insertMany(['Mug', 'mat', 'Pan'].map((name) => ({ name, price: new Decimal128('0.10'), ...fields })));
  const pipeline = [{ $match: { name: /^m/gi, ...fields } }, { $group: { _id: '$ref', sum: { $sum: '$price' } } }];
  assert.deepEqual(await things.aggregate(pipeline).toArray(), [{ _id: fields.ref, sum: new Decimal128('0.20') }]);
  await assert.rejects(async () => things.deleteMany(/m/), ValidationError);
});
