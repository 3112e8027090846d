// Valid uses of the types. The file is checked by tsc and deno, but never run.

import NexaClient, { Collection, DuplicateKeyError, ObjectId, Timestamp, type ChangeEvent, type ClientOptions, type Filter, type WatchOptions, type WithId } from 'nexaclient';

interface User {
  name: string;
  age: number;
  email?: string;
  tags: string[];
  address: { city: string; zip?: string };
  visits: { at: Date; pages: number }[];
  vector?: Float32Array;
}

async function main(): Promise<void> {
  const db = new NexaClient({ host: 'localhost', port: 6970 });
  await db.connect();
  const other = new NexaClient('nexadb://a,b/shop', { readPreference: 'nearest', w: 'majority' });
  await other.disconnect({ graceMS: 10 });

  const loose = await db.create('users', { name: 'John', anything: [1, { b: null }] });
  loose.anything.b;
  const id: string = loose.id;

  const users: Collection<User> = db.collection<User>('users');
  await users.insertOne({ name: 'Anna', age: 31, tags: [], address: { city: 'Rome' }, visits: [] });
  await users.insertOne({ _id: 'anna', name: 'Anna', age: 31, tags: [], address: { city: 'Rome' }, visits: [] }, { w: 2, durability: 'os' });
  const anna: WithId<User> | null = await users.findOne({ _id: id });
  if (anna !== null) anna.age.toFixed() + anna._created_at.length;

  const filter: Filter<User> = {
    age: { $gte: 18, $lt: 65 }, name: 'Anna', email: null, tags: 'a', 'address.city': { $in: ['Rome', 'Oslo'] }, 'visits.pages': { $gt: 1 }, 'visits.0.pages': 3,
    $or: [{ name: { $ne: 'Bob' } }, { 'address.zip': { $exists: false } }, { age: { $not: { $gt: 3 } } }], _created_at: { $gte: '2026' },
  };
  const more: Filter<User> = {
    tags: { $all: ['a', 'b'], $size: 2, $elemMatch: { $regex: '^a', $options: 'i' } }, age: { $mod: [2, 0], $type: ['int', 'long'] },
    visits: { $elemMatch: { pages: { $gt: 3 } } },
  };
  await users.countDocuments(more);
  for await (const user of users.find(filter, { batchSize: 100, sort: { age: -1, 'address.city': 1 }, projection: ['name', 'address.city'] }).limit(10)) user.name.trim();
  const list: User[] = await users.find().sort('-age').toArray({ limit: 5 });
  const count: number = await users.countDocuments(filter);
  await users.updateOne({ _id: id }, { age: 32 }, { upsert: true });
  await users.updateOne(filter, { $set: { age: 32, tags: ['x'] } });
  await users.updateOne(filter, { $inc: { age: 1, 'visits.0.pages': 2, 'visits.$[].pages': 1 }, $push: { tags: 'x', visits: { $each: [{ at: new Date(), pages: 1 }], $slice: -5 } }, $set: { 'address.city': 'Oslo' }, $unset: { email: 1 } });
  await db.update<User>('users', id, { $addToSet: { tags: { $each: ['y'] } }, $max: { age: 3 } });
  const { matchedCount, modifiedCount = 0 } = await users.updateMany(filter, { $inc: { age: 1 } }, { startAfter: 'anna' });
  (matchedCount - modifiedCount).toFixed();
  (await users.findOneAndUpdate(filter, { $inc: { age: 1 } }, { returnDocument: 'after', sort: '-age', upsert: true }))?.age.toFixed();
  (await users.findOneAndDelete({ tags: 'a' }, { projection: ['name'] }))?.name.trim();
  const [city, tag]: [string | null | undefined, string | undefined] = [(await users.distinct('address.city'))[0], (await users.distinct('tags', filter))[0]];
  city?.trim() + (tag?.trim() ?? '');
  const { documents, next } = await users.page({}, { size: 10, sort: 'age' });
  for await (const page of users.pages({}, { token: next })) page.documents[0]?.age.toFixed();
  documents[0]?.age.toFixed();
  (await db.collection('any').distinct('a.b'))[0].anything;
  const index = await users.createIndex({ email: 1 }, { unique: true, filters: { age: { $gt: 3 } }, expireAfterSeconds: 60 });
  index.state === 'ready' && (await users.listIndexes())[0]?.keys[0]?.[0].trim();
  (await users.explain({ age: 3 }, { hint: index.name, sort: '-age' })).documents_examined.toFixed();
  for await (const { total } of users.aggregate<{ total: number }>([{ $group: { _id: null, total: { $sum: '$age' } } }])) total.toFixed();
  await users.countDocuments({ age: 3 }, { hint: 'none' }) + (await db.dropIndex('users', index.name)).name;
  await users.bulkWrite([{ updateMany: { filter: { name: 'x' }, update: [{ $set: { age: { $add: ['$age', 1] } } }] } }]);
  await users.findOne({}, { projection: { tags: { $slice: [1, 2] } } });
  await users.findOne({ tags: 'a' }, { projection: { 'tags.$': 1 } });
  await users.bulkWrite([{ insertOne: { document: list[0]! } }, { updateOne: { filter: { _id: id }, update: { age: count } } }, { deleteOne: { filter: { _id: 'x' } } }]);
  await db.batchWrite([{ op: 'create', collection: 'a', data: {} }, { op: 'delete', collection: 'b', key: 'k' }], { atomic: false });
  const hits = await users.vectorSearch(new Float32Array(3), { limit: 3, filters: { age: { $gt: 3 } } });
  hits[0]?.document.name.length;
  await users.createIndex('vector', { vector: { metric: 'cosine', dimensions: 3 } });
  const [near] = await users.vectorSearch(null, { like: id, effort: 'fast', minScore: 0.5, skip: 1 });
  const [[first] = []] = await users.vectorSearchMany([[1, 2, 3]], { effort: 5, exact: false, projection: ['name'] });
  near?.document.name.length === first?.document.name.length && (await users.explainVectorSearch([1, 2, 3], { check: true })).plan;
  (await db.get<User>('users', id, { withRevision: true }))?._rev.toFixed();

  const bulk = users.bulk({ batchSize: 10, onError: ({ index, code }) => console.log(index, code) });
  await bulk.insert({ name: 'x', age: 1, tags: [], address: { city: 'y' }, visits: [] });
  (await bulk.close()).checkpoint.toFixed();
  const channel = await users.channel('web', { deadLetters: 'rejects', inFlight: 2, w: 'majority' });
  channel.update('x', { $inc: { age: 1 } });
  channel.update('x', { $inc: { logins: 1 } }, { collection: 'totals', upsert: true });
  await channel.advance(channel.offset ?? '0');
  (await users.listChannels())[0]?.source_offset?.length;

  const changes = users.watch({ operations: ['insert'], resumeAfter: new Uint8Array(3) });
  await changes.ready();
  for await (const change of changes) {
    const event: ChangeEvent<User> = change;
    event.fullDocument?.name.trim();
    break;
  }
  const shared: WatchOptions = { operations: ['insert'] };
  users.watch(shared);
  db.watch<User>('users', shared);
  (await db.watch('users', { filters: { age: 3 } }).next())?.fullDocument?.anything;
  await users.alter({ beforeImages: true });
  const adults = users.watch({ filters: { age: { $gte: 18 } }, projection: ['name'], live: true, consumer: 'mail' });
  (await adults.next())?.fullDocumentBeforeChange?.name.trim();
  await adults.ack();
  (await db.listConsumers())[0]?.retention_used.toFixed();
  other.position = db.position;
  await db.alterUser('ann', { role: 'write', databases: { shop: 'read' }, newPassword: 'another', newAPIKey: true });

  try {
    await db.query<User>('users', { age: 3 }, { signal: new AbortController().signal, sort: [['age', 1]] });
  } catch (error) {
    if (error instanceof DuplicateKeyError) error.id.trim();
  }
}

void main;

// Guards, and undefined conditions on request.
{
  const products = new NexaClient({ ignoreUndefined: true }).collection<{ stock: number }>('products');
  await products.bulkWrite([{ updateOne: { filter: { _id: 'mug', stock: { $gte: 1 } }, update: { $inc: { stock: -1 } } } }]);
  await products.bulk().add({ op: 'delete', key: 'mug', filters: { stock: 0 } });
  await products.findOne({ stock: undefined }, { ignoreUndefined: true });
}

// Text and hybrid search.
{
  const wares = new NexaClient().collection<{ title: string; stock: number }>('wares');
  await wares.createIndex(['title'], { text: { language: 'german', weights: { title: 3 } } });
  await wares.createIndex({ title: 'text' });
  await wares.countDocuments({ $text: { $search: 'mug' } });
  const [hit] = await wares.textSearch('mug', { match: 'all', filters: { stock: { $gt: 0 } }, highlight: true });
  hit?.highlights?.map(({ text, ranges }) => ranges.map(([start, end]) => text.slice(start, end)));
  const [fused] = await wares.hybridSearch('mug', [1, 0], { weights: { text: 2 }, rankConstant: 10 });
  fused?.vector?.rank.toFixed();
}

// Transactions.
{
  const left: number = await new NexaClient().transaction(async (tx) => {
    const stock = tx.collection<{ left: number }>('stock');
    await stock.updateOne({ _id: 'tea' }, { $inc: { left: -1 } });
    // @ts-expect-error: indexes cannot be part of a transaction
    await stock.createIndex('left');
    return (await tx.get<{ left: number }>('stock', 'tea'))?.left ?? 0;
  }, { w: 'majority', maxAttempts: 3 });
  left.toFixed();
}

export async function keys(db: NexaClient): Promise<void> {
  const numbered = db.collection<{ _id: number; name: string }>('numbered');
  const inserted: number = (await numbered.insertOne({ _id: 7, name: 'Ann' })).insertedId;
  const found: number | undefined = (await numbered.findOne({ _id: { $gte: inserted } }))?._id;
  const upserted: number | null = (await numbered.updateOne({ _id: 8 }, { name: 'Bo' }, { upsert: true })).upsertedId;
  const generated: string = (await db.collection('loose').insertOne({})).insertedId;
  await db.create('loose', { _id: 7 });
  await db.getMany('loose', [found ?? 0, upserted ?? 0, generated]);

  const daily = db.collection<{ _id: { day: Date; shop: string }; sum: number }>('daily');
  const { insertedId: _id } = await daily.insertOne({ _id: { day: new Date(), shop: 'a' }, sum: 1 });
  const day: Date | undefined = (await daily.findOne({ _id }))?._id.day;
  await daily.updateMany({ '_id.shop': 'a' }, { $inc: { sum: 1 } }, { startAfter: _id });
  await db.getMany('daily', [{ _id }, day ?? true, 1.5, new Uint8Array(1)]);
}

// Geospatial queries.
{
  const places = new NexaClient().collection<{ kind: string; loc: [number, number] }>('places');
  await places.createIndex({ kind: 1, loc: '2dsphere' });
  await places.find({ loc: { $near: { $geometry: { type: 'Point', coordinates: [12.5, 41.9] }, $maxDistance: 500 } } }).toArray();
  await places.countDocuments({ loc: { $geoWithin: { $centerSphere: [[12.5, 41.9], 0.01] } } });
}

// The calls of MongoDB's driver.
{
  const users = new NexaClient().db('shop').collection<User>('users');
  const indexes: string[] = await users.createIndexes([{ key: { email: 1 }, unique: true }]);
  const names = users.find({}, { sort: ['age', 'desc'] }).sort('age', -1).hint(indexes[0] ?? 'none').map((user) => user.name);
  if (await names.hasNext()) await names.forEach((name) => name.length > 0);
}

// `id` is an ordinary field, times can be supplied, and a dotted name is a path.
{
  const db = new NexaClient();
  const key: string = (await db.create<{ name: string }>('users', { name: 'Ann', _created_at: new Date() })).id;
  const own: number = (await db.create<{ id: number }>('orders', { id: 7 })).id;
  await db.collection<{ id: number }>('orders').updateOne({ id: own, _created_at: { $lt: new Timestamp(1, 1) } }, { $inc: { id: 1 } });
  await db.update<User>('users', key, { 'address.city': 'Rome', email: undefined });
  await db.collection<{ _id: number; n: number }>('numbered').replaceOne({ n: 1 }, { n: 2 });
}

// A verbatim client generates ObjectIds, and takes those of the package bson.
export async function verbatim(options: ClientOptions, foreign: { _bsontype: 'ObjectId' }): Promise<NexaClient> {
  const db = new NexaClient('nexadb://localhost', { verbatim: true });
  const rows = db.db('shop').collection<{ n: number }>('rows');
  const _id: ObjectId = (await rows.insertOne({ n: 1 })).insertedId;
  (await rows.findOne({ _id: { $in: [_id, foreign] } }))?._id.getTimestamp();
  (await db.transaction((tx) => tx.create<{ n: number }>('rows', { n: 1 })))._id.getTimestamp();
  await new NexaClient<true>('nexadb://localhost/?verbatim=true').collection<{ _id: ObjectId }>('rows').insertOne({});
  (await db.get('rows', foreign))?.anything;
  await db.collection<{ n: number }>('rows').insertMany([{ n: 1 }], { ordered: false });
  return new NexaClient(options);
}

export async function administration(client: NexaClient) {
  await client.alterDatabase('shop', { max_streams: 10 });
  await client.renameDatabase('shop', 'store', { swap: true });
  await client.createUser('ann', 'secret', { role: 'write_data', limits: { max_connections: 5 }, apiKeyTTLSeconds: 60 });
  (await client.advanceConsumer('mailer', { toEnd: true })).resume_token.byteLength;
  (await client.collection<{ _id: number }>('c').splitPoints(4))[0]?.toFixed();
  client.watch('c', { eventFilters: { 'documentKey._id': 'k' } });
}
