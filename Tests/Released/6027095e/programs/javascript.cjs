// Covered queries and exact write-backs on the JavaScript client: javascript.cjs PORT.
// The node has no users. The program throws where a result is wrong.
'use strict';

const assert = require('node:assert/strict');
const { NexaClient } = require('nexaclient');

async function covered(db) {
  const sales = db.collection('sales');
  await sales.insertMany([1, 2, 3, 4].map((n) => ({ _id: n, store: n % 2, cents: n * 1.5, note: 'x' })));
  await sales.createIndex({ store: 1, cents: -1 }, { name: 'covering' });
  const options = { projection: { cents: 1 }, sort: { cents: -1 }, hint: 'covering' };
  assert.deepEqual((await sales.find({ store: 1 }, options).toArray()).map(({ cents }) => cents), [4.5, 1.5]);
  const explained = await sales.explain({ store: 1 }, options);
  assert.deepEqual([explained.plan.covered, explained.documents_examined], [true, 0]);
}

// JavaScript has one type of number, but a document that was read remembers its whole doubles.
async function writeBack(db) {
  const prices = db.collection('prices');
  await db.create('prices', { _id: 'tea', price: 1.5 });
  await db.update('prices', 'tea', { $mul: { price: 2 } });
  await prices.replaceOne({ _id: 'tea' }, await db.get('prices', 'tea'));
  assert.equal(await prices.countDocuments({ price: { $eq: 3, $type: 'double' } }), 1);
}

async function main() {
  const db = await new NexaClient(`nexadb://127.0.0.1:${process.argv[2]}/?readConcern=local`).connect();
  for (const part of [covered, writeBack]) await part(db);
  await db.disconnect();
}

main();
