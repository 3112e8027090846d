// Indexes, operators and aggregation on the JavaScript client: javascript.cjs PORT.
// The node has no users. The program throws where a result is wrong.
'use strict';

const assert = require('node:assert/strict');
const NexaClient = require('nexaclient');

async function indexes(db) {
  const people = db.collection('people');
  await people.insertMany(Array.from({ length: 40 }, (_, n) => ({ n, group: n % 4, tags: [n % 3, 10] })));
  assert.equal((await people.createIndex('n', { unique: true })).state, 'ready');
  assert.equal((await people.createIndex({ group: 1, n: -1 })).name, 'group_1_n_-1');
  await people.createIndex({ tags: 1 }, { name: 'tags', partialFilterExpression: { group: 1 } });
  await assert.rejects(people.insertOne({ n: 3 }), NexaClient.DuplicateKeyError);
  assert.equal(await people.countDocuments({ group: 1, tags: 0 }, { hint: 'tags' }), 3);
  assert.equal((await people.explain({ n: 7 })).plan.index, 'n_1');
  assert.deepEqual(await people.distinct('tags'), [0, 1, 2, 10]);
  const first = await people.page({ group: 0 }, { size: 6, sort: 'n' });
  const second = await people.page({ group: 0 }, { size: 6, sort: 'n', token: first.next });
  assert.deepEqual([second.documents.map(({ n }) => n), second.next], [[24, 28, 32, 36], null]);
  await people.dropIndex('tags');
  assert.deepEqual((await people.listIndexes()).map(({ name }) => name).sort(), ['group_1_n_-1', 'n_1']);
  const pipeline = [{ $match: { n: { $lt: 8 } } }, { $group: { _id: '$group', sum: { $sum: '$n' } } }, { $sort: { sum: -1 } }, { $limit: 2 }];
  assert.deepEqual(await people.aggregate(pipeline).toArray(), [{ _id: 3, sum: 10 }, { _id: 2, sum: 8 }]);
}

async function expiry(db) {
  const sessions = db.collection('sessions');
  await sessions.createIndex('seen', { expireAfterSeconds: 3600 });
  await sessions.insertMany([{ _id: 'new', seen: new Date() }, { _id: 'old', seen: new Date(0) }]);
  assert.deepEqual((await sessions.find({}).toArray()).map(({ id }) => id), ['new']);
}

async function operators(db) {
  const jobs = db.collection('jobs');
  await jobs.insertMany([0, 1, 2, 3, 4].map((rank) => ({ _id: `j${rank}`, state: 'new', rank })));
  assert.deepEqual((await db.update('jobs', 'j0', { $push: { log: 'a' } })).log, ['a']);
  await assert.rejects(db.update('jobs', 'j0', { $inc: { state: 1 } }), { code: 'BAD_UPDATE' });
  const job = await jobs.findOneAndUpdate({ state: 'new' }, { $set: { state: 'taken' } }, { sort: { rank: -1 }, returnDocument: 'after' });
  assert.deepEqual([job.id, job.state], ['j4', 'taken']);
  const { matchedCount, modifiedCount } = await jobs.updateMany({ state: 'new' }, { $max: { rank: 2 } });
  assert.deepEqual([matchedCount, modifiedCount], [4, 2]);
  assert.equal((await jobs.updateOne({ _id: 'total' }, { $inc: { n: 1 } }, { upsert: true })).upsertedId, 'total');
  assert.equal((await jobs.findOneAndDelete({ n: 1 })).id, 'total');
  assert.equal((await jobs.deleteMany({ state: 'new' })).deletedCount, 4);
}

async function vectors(db) {
  await db.batchWrite('points', [{ _id: 'x', vector: [1, 0] }, { _id: 'y', vector: [0, 1] }, { _id: 'z', vector: [3, 4] }]);
  assert.equal((await db.createIndex('points', 'vector', { vector: { metric: 'cosine' } })).vector.dimensions, 2);
  const ids = (hits) => hits.map(({ id }) => id);
  assert.deepEqual(ids(await db.vectorSearch('points', [1, 0], { effort: 'thorough', minScore: 0.5 })), ['x', 'z']);
  assert.deepEqual(ids(await db.vectorSearch('points', null, { like: 'y', limit: 1 })), ['z']);
  assert.deepEqual((await db.vectorSearchMany('points', [[0, 2], [2, 0]], { limit: 1 })).map(ids), [['y'], ['x']]);
  assert.equal((await db.explainVectorSearch('points', [1, 0], { check: true })).recall, 1);
}

async function main() {
  const db = await new NexaClient({ host: '127.0.0.1', port: Number(process.argv[2]) }).connect();
  for (const part of [indexes, expiry, operators, vectors]) await part(db);
  await db.disconnect();
}

main();
