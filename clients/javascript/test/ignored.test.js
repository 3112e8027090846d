'use strict';

/**
 * No call accepts and ignores an argument: each one changes the requests or the result, or is
 * refused. The calls come from the exports, and the options from types/, so a new method
 * fails here until it has an example.
 */

const { it } = require('node:test');
const assert = require('node:assert/strict');
const { readdirSync, readFileSync } = require('node:fs');
const { inspect } = require('node:util');
const nexaclient = require('..');
const { Type } = require('../src/wire/protocol');
const { scripted, clientOf } = require('./support/scene');

const { NexaClient, NexaError, ObjectId, UUID, Decimal128, Timestamp } = nexaclient;
const HEX = '57e193d7a9cc81b4027498b5';
const UID = 'c8edabc3-f738-4ca3-b68d-ab92a91478a3';
/** The place of the options in an example. */
const O = Symbol('options');
const [KEY, FILTER, VECTOR] = [{ _id: 'k' }, { n: 1 }, [1, 0]];

/** Examples with all arguments. `names: [a, b]` has an example for each path through the methods. */
const COLLECTION_AND_CLIENT = {
  'find explain': [[FILTER, O]],
  'vectorSearch explainVectorSearch': [[VECTOR, O]],
  vectorSearchMany: [[[VECTOR], O]],
  'textSearch explainTextSearch': [['mug', O]],
  'hybridSearch explainHybridSearch': [['mug', VECTOR, O]],
  'createIndex alterIndex dropIndex channel dropChannel': [['n', O]],
  splitPoints: [[2, O]],
  'aggregate materialize': [[[], O]],
  'watch bulk listIndexes listChannels': [[O]],
};
const EXAMPLES = {
  NexaClient: {
    ...Object.fromEntries(Object.entries(COLLECTION_AND_CLIENT).map(([names, [one]]) => [names, [['c', ...one]]])),
    'connect ping status listDatabases listCollections databaseStats listUsers listConsumers': [[O]],
    'listOperations slowQueries collectionLoad compact disconnect close': [[O]],
    'createCollection alterCollection describeCollection dropCollection collectionStats collection': [['c', O]],
    'createDatabase dropDatabase alterUser deleteUser createConsumer advanceConsumer dropConsumer': [['c', O]],
    'get delete renameCollection renameDatabase createUser changePassword': [['c', 'k', O]],
    'create query count alterDatabase': [['c', FILTER, O]],
    getMany: [['c', ['k'], O]],
    update: [['c', 'k', FILTER, O]],
    batchWrite: [['c', [FILTER], O], [[{ op: 'delete', collection: 'c', key: 'k' }], O]],
    transaction: [[(tx) => tx.create('c', {}), O]],
    killOperation: [[{ id: 1, node: 'the leader' }, O]],
    db: [['other']],
  },
  Db: {
    'collections dropDatabase stats watch': [[O]],
    'collection createCollection dropCollection': [['c', O]],
    listCollections: [[{}, O]],
    renameCollection: [['c', 'd', O]],
  },
  Collection: {
    ...COLLECTION_AND_CLIENT,
    'findOne deleteOne findOneAndDelete': [[KEY, O], [FILTER, O]],
    'updateOne findOneAndUpdate findOneAndReplace': [[KEY, FILTER, O], [FILTER, FILTER, O]],
    replaceOne: [[KEY, FILTER, O], [FILTER, KEY, O]],
    'countDocuments page pages insertOne deleteMany': [[FILTER, O]],
    updateMany: [[FILTER, FILTER, O]],
    distinct: [['n', FILTER, O]],
    insertMany: [[[FILTER], O]],
    bulkWrite: [[[{ insertOne: { document: {} } }, { deleteOne: { filter: FILTER } }], O]],
    createIndexes: [[[{ key: FILTER }], O]],
    'indexExists rename': [['n', O]],
    'estimatedDocumentCount dropIndexes describe alter drop stats': [[O]],
  },
  Cursor: {
    'next hasNext close': [[]],
    sort: [['n', -1], [FILTER]],
    'limit skip batchSize': [[1]],
    'project collation': [[FILTER]],
    hint: [['none']],
    'map forEach': [[String]],
    toArray: [[O]],
  },
  BulkWriter: {
    'flush close abandon': [[]],
    'insert put': [[KEY]],
    add: [[{ op: 'delete', key: 'k' }]],
    update: [['k', FILTER, O]],
    delete: [['k', O]],
  },
  ChannelWriter: {
    'flush close': [[]],
    'insert put': [[KEY, O]],
    update: [['k', FILTER, O]],
    delete: [['k', O]],
    reject: [['record', 'reason']],
    advance: [['1']],
  },
  ChangeStream: { 'ready next tryNext ack close': [[]] },
  ObjectId: {
    'getTimestamp toHexString': [[]],
    'equals isValid createFromHexString constructor': [[HEX]],
    createFromTime: [[1]],
    toString: [[], ['hex']],
  },
  UUID: { 'equals constructor': [[UID]], toString: [[], ['hex']] },
  Decimal128: { 'equals constructor': [['1']], toString: [[]] },
  Extension: { constructor: [[1, Buffer.of(1)]] },
  Timestamp: { constructor: [[1, 1]], toDate: [[]] },
  functions: {
    parseAddress: [['nexadb://localhost']],
    encode: [[1]],
    decode: [[Buffer.from('cf0000000000000001', 'hex'), O]],
    bigintsAsText: [['n', 1n]],
    vectorFromBytes: [[Buffer.alloc(4)]],
  },
};

/** Values that differ from the default; `true` for the other options. */
const SAMPLES = {
  ...Object.fromEntries(['atomic', 'ordered', 'wait', 'includeVector', 'nameOnly'].map((name) => [name, false])),
  ...{ limit: 0, timeoutMS: -1, maxAttempts: 0, wtimeoutMS: 5, maxStalenessSeconds: 5, ifMatch: 5, bigints: 'bigint' },
  ...{ database: 'elsewhere', readPreference: 'primary', readConcern: 'local', filters: FILTER, partialFilterExpression: FILTER },
  eventFilters: FILTER,
  token: Buffer.of(1),
  signal: AbortSignal.abort(),
  traceparent: '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01',
};
/** Options that act only in a situation that the examples lack, or whose sample is the default of a call. */
const SITUATIONAL = [
  [/./, 'ignoreUndefined'],
  [/disconnect|NexaClient.close/, 'graceMS'],
  [/\.bulk$/, 'flushMS', 'onError', 'ordered'],
  [/\.watch$/, 'resumeTimeoutMS', 'readPreference'],
  [/\.transaction$/, 'readPreference'],
  [/\.bulkWrite$/, 'byFilter'],
];
const TYPE_FILES = readdirSync(`${__dirname}/../types`).filter((name) => name !== 'local.d.ts');
const TYPES = TYPE_FILES.map((name) => readFileSync(`${__dirname}/../types/${name}`, 'utf8')).join('');
const OPTIONS = new Set(['surplus', ...[...TYPES.matchAll(/(?<![$\w])(\w+)\?:/g)].map(([, name]) => name)]);

function respond(request, node) {
  const { type, value } = request;
  const isList = [Type.QUERY, Type.AGGREGATE, Type.MULTI_READ, Type.VECTOR_SEARCH, Type.TEXT_SEARCH, Type.HYBRID_SEARCH];
  if (isList.includes(type) && !value.page) return node.success(request, [KEY]);
  const counts = { count: 1, matched: 1, modified: 1, deleted: 1, done: true, ids: ['k'] };
  const lists = { documents: [KEY], indexes: [{ name: 'n' }], collections: ['c'], operations: [], channels: [] };
  const others = { databases: [], consumers: [], points: [], users: {}, dropped: true, killed: true };
  node.success(request, { ...KEY, ...counts, ...lists, ...others, resume_token: Buffer.of(1), sequence: 1, source_offset: '1' });
}

/** Uses a result as a program would, which sends the requests of lazy objects. */
async function consume(result) {
  if (result instanceof nexaclient.ChangeStream) return await result.ready().then(() => result.close());
  if (result instanceof nexaclient.BulkWriter) return await result.insert(KEY).then(() => result.close());
  if (result instanceof nexaclient.ChannelWriter) return await result.advance('1').then(() => result.close());
  if (result instanceof nexaclient.Collection) return await result.countDocuments();
  if (result?.[Symbol.asyncIterator] === undefined) return result;
  const items = [];
  for await (const item of result) items.push(item);
  return items;
}

/** Returns a function that makes a call and describes all that it did. */
async function observer(className, method) {
  const nodes = [await scripted(respond, { role_in_cluster: 'leader' }), await scripted(respond, { role_in_cluster: 'follower' })];
  for (const node of nodes) node.countsStatus = true;
  const db = clientOf(nodes, 0, { readPreference: 'secondary', serverSelectionTimeoutMS: 60_000, heartbeatMS: 600_000 });
  const receivers = {
    NexaClient: async () => (db.isConnected ? db : await db.connect()),
    Db: () => db.db('other'),
    Collection: () => db.collection('c'),
    Cursor: () => db.find('c'),
    BulkWriter: () => db.bulk('c'),
    ChannelWriter: () => db.channel('c', 'n', { deadLetters: 'd' }),
    ChangeStream: () => db.watch('c', { consumer: 'n' }).ready().then((stream) => stream.close().then(() => stream)),
    ObjectId: () => (method in ObjectId.prototype ? new ObjectId(HEX) : ObjectId),
    UUID: () => new UUID(UID),
    Decimal128: () => new Decimal128('1'),
    Timestamp: () => new Timestamp(1),
    functions: () => nexaclient,
  };
  await db.ping();
  await db.ping({ readPreference: 'primary' });
  return async (given) => {
    const receiver = method === 'constructor' ? null : await receivers[className]();
    for (const node of nodes) node.requests.length = 0;
    const values = given.map((value) => (value?.node === 'the leader' ? { ...value, node: nodes[0].address } : value));
    try {
      const result = await consume(await (receiver === null ? new nexaclient[className](...values) : receiver[method](...values)));
      if (className === 'BulkWriter') await receiver.close();
      if (className === 'ChannelWriter' && method !== 'close') await consume(receiver);
      if (className === 'Cursor') await receiver.close();
      const sent = nodes.map(({ requests }) => requests.filter(({ type }) => type !== Type.CANCEL).map(withoutIDs));
      return { text: inspect([sent, result], { depth: null }) };
    } catch (error) {
      if (!(error instanceof NexaError)) throw error;
      return { error };
    }
  };
}

function withoutIDs({ type, value: { op_id: _, txn: _txn, ...fields } }) {
  return [type, fields];
}

/** The public methods of an exported class. JSON.stringify passes an argument to `toJSON`. */
function methodsOf(Class) {
  const owners = Class === NexaClient ? [] : [Class];
  for (let owner = Class.prototype; owner !== Object.prototype; owner = Object.getPrototypeOf(owner)) {
    if (owner.constructor.name !== 'EventEmitter' && owner !== Date.prototype) owners.push(owner);
  }
  const isPrivate = Class === NexaClient || new RegExp(`class ${Class.name}\\b.*\\n  private constructor`).test(TYPES);
  const descriptors = owners.flatMap((owner) => Object.entries(Object.getOwnPropertyDescriptors(owner)));
  const names = descriptors.filter(([, { value }]) => typeof value === 'function').map(([name]) => name);
  return [...new Set(names)].filter((name) => name !== 'toJSON' && !(isPrivate && name === 'constructor'));
}

const CALLS = Object.entries(nexaclient).filter(([, value]) => !(value.prototype instanceof Error)).flatMap(([name, value]) =>
  /^class\b/.test(String(value)) ? methodsOf(value).map((method) => [name, method]) : [['functions', name]]
);

for (const [className, method] of CALLS) {
  const call = `${className}.${method}`;
  it(`${call} ignores no argument`, async () => {
    const examples = Object.entries(EXAMPLES[className] ?? {}).find(([names]) => names.split(' ').includes(method))?.[1];
    assert.ok(examples, 'add an example');
    const observe = await observer(className, method);
    const ignored = [];
    for (const example of examples) {
      // The second form of this call implies the option.
      const implied = example === examples[1] && method === 'batchWrite' ? 'operations' : undefined;
      const filled = (options) => example.map((value) => (value === O ? options : value));
      const plain = await observe(filled({}));
      assert.equal(plain.error, undefined);
      const variants = [-1, () => {}, { surplus: 1 }].map((surplus) => [...filled({}), surplus]);
      if (example.includes(O)) {
        const exempt = SITUATIONAL.filter(([calls]) => calls.test(call)).flat();
        const names = [...OPTIONS].filter((name) => !exempt.includes(name) && name !== implied);
        variants.push(filled(7), filled(() => {}), ...names.map((name) => filled({ [name]: SAMPLES[name] ?? true })));
      }
      for (const variant of variants) {
        const seen = await observe(variant);
        if (seen.text === plain.text) ignored.push(inspect(variant, { breakLength: Infinity }));
      }
    }
    assert.deepEqual(ignored, []);
  });
}

it('the constructor refuses an argument that another one overrides or makes inapplicable', () => {
  const uri = 'nexadb://localhost';
  const cases = [
    [[uri, {}, () => {}], /surplus argument.*callbacks/],
    [[uri, () => {}], /must be an object/],
    [[6970], /takes an address/],
    [[uri, { uri }], /option uri/],
    [[{ hosts: ['localhost'], port: 1 }], /hosts .* port/],
    [[{ password: 'secret' }], /option password/],
  ];
  for (const [given, message] of cases) assert.throws(() => new NexaClient(...given), { message });
  assert.equal(new NexaClient(new URL('nexadb://localhost:7000/shop')).hosts[0].address, 'localhost:7000');
  assert.ok(new NexaClient('nexadbs://ann@localhost', { password: 'secret', tlsInsecure: true }));
});

it('an option that another one overrides or makes inapplicable is refused, and nothing is sent', async () => {
  const node = await scripted(respond);
  const db = clientOf(node, 60_000);
  const items = db.collection('c');
  const cases = [
    [() => db.batchWrite('c', [{}], { ordered: false }), /cannot take ordered/],
    [() => items.createIndex('n', { filters: FILTER, partialFilterExpression: KEY }), /partialFilterExpression/],
    [() => items.bulk({ ordered: true, concurrency: 4 }), /concurrency/],
    [() => items.watch({ resumeAfter: Buffer.of(1), startAfter: [1, 1] }), /startAfter/],
    [() => items.bulkWrite([], { byFilter: false }), /byFilter/],
    [() => items.updateOne(FILTER, FILTER, { returnDocument: 'after' }), /updateOne cannot take returnDocument/],
    [() => items.findOne(FILTER, { readPreference: 'Primary' }), /readPreference must be one of/],
    [() => items.findOne(FILTER, { maxStalenessSeconds: 'few' }), /maxStalenessSeconds/],
    [() => items.insertOne({}, { wtimeoutMS: -1 }), /wtimeoutMS/],
    [() => items.findOne(FILTER, { limit: 5 }), /cannot take limit/],
    [() => db.transaction(() => {}, { readPreference: 'secondary' }), /cannot take readPreference/],
    [() => items.find().sort('n', 'down'), /direction/],
    [() => db.listUsers({ database: 'shop' }), /cannot take database/],
    [() => db.transaction(() => {}, { readOnly: true, w: 1 }), /transaction cannot take w/],
  ];
  for (const [call, message] of cases) await assert.rejects(async () => call(), { code: 'VALIDATION', message }, String(call));
  assert.equal(node.accepted, 0);
});

it('a surplus argument rejects a call that returns a promise, and fails its transaction', async () => {
  const db = clientOf(await scripted(respond), 60_000);
  const refusal = { code: 'VALIDATION', message: /surplus argument/ };
  await assert.rejects(db.collection('c').findOne(FILTER, {}, { projection: { password: 0 } }), refusal);
  assert.throws(() => db.collection('c').find(FILTER, {}, { limit: 1 }), refusal);
  const body = (tx) => assert.rejects(tx.collection('c').insertOne({}, {}, 1), refusal);
  await assert.rejects(db.transaction(body), { code: 'TRANSACTION_ABORTED' });
});

it('the arguments that an array or a signal passes to its callback are accepted', async () => {
  assert.deepEqual([HEX, 'x'].map(ObjectId.isValid), [true, false]);
  assert.deepEqual([1, 2].map(nexaclient.encode).map(nexaclient.decode), [1, 2]);
  await new NexaClient().close('SIGTERM', 15);
});
