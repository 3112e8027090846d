'use strict';

/** The JavaScript driver; ../native.py describes the steps. */

const { inspect } = require('node:util');
const { NexaClient, Decimal128, Extension, ObjectId, Timestamp, UUID } = require('../../../clients/javascript');

const bytes = (hex) => Buffer.from(hex, 'hex');
const show = (value) => inspect(value, { depth: null, breakLength: Infinity });

const BUILDERS = {
  null: () => null,
  boolean: (text) => text === 'true',
  integer: (text) => Number.isSafeInteger(Number(text)) ? Number(text) : BigInt(text),
  double: (hex) => bytes(hex).readDoubleBE(),
  float32: (hex) => bytes(hex).readFloatBE(),
  string: (hex) => bytes(hex).toString(),
  binary: bytes,
  timestamp(seconds, nanoseconds) {
    const date = new Date(seconds * 1000 + nanoseconds / 1e6);
    return nanoseconds % 1e6 || Number.isNaN(date.getTime()) ? new Timestamp(Number(seconds), Number(nanoseconds)) : date;
  },
  decimal: (text) => new Decimal128(text),
  uuid: (hex) => new UUID(hex),
  objectId: (hex) => new ObjectId(hex),
  regex: (pattern, options) => new RegExp(pattern, options),
  extension: (type, hex) => new Extension(Number(type), bytes(hex)),
  array: (...items) => items.map(build),
  object: (...parts) => Object.fromEntries(parts.flatMap((name, at) => at % 2 ? [] : [[name, build(parts[at + 1])]])),
};

function build([type, ...parts]) {
  return BUILDERS[type](...parts);
}

async function outcome(step) {
  try {
    return String(await step());
  } catch (error) {
    return error.message;
  }
}

async function drive() {
  const client = new NexaClient(process.env.NEXA_ROUND_TRIP);
  const [samples, stored, written, rewritten, results] = ['samples', 'stored', 'written', 'rewritten', 'results']
    .map((name) => client.collection(name));
  for (const sample of await samples.find().toArray()) {
    const { _id: name, field } = sample, key = build(sample.key), value = build(sample.value);
    const read = await client.get('stored', sample.key[0] === 'object' ? { _id: key } : key);
    const count = (operator) => outcome(() => stored.countDocuments({ name, [field]: { [operator]: read[field] } }));
    await results.insertOne({
      _id: name,
      write: await outcome(() => written.insertOne({ _id: key, name, [field === 'id' ? 'id' : 'value']: value }).then(() => '')),
      built: show(value),
      read: show(read[field]),
      eq: await count('$eq'),
      ne: await count('$ne'),
      'write back': await outcome(() => rewritten.replaceOne({ _id: read._id }, read, { upsert: true }).then(() => '')),
    });
  }
  await client.disconnect();
}

drive();
