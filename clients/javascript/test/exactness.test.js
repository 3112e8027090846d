'use strict';

/** No condition is lost, no option is ignored, and a value that cannot be stored is refused with its path. */

const { describe, it } = require('node:test');
const assert = require('node:assert/strict');
const { NexaClient, Extension, encode, decode } = require('..');
const { scripted, clientOf, ok } = require('./support/scene');

class Login {
  #token = 'secret';
  get token() {
    return this.#token;
  }
}

describe('a filter', () => {
  const lossy = [
    [{ token: undefined }, 'token'],
    [{ $or: [{ a: 1 }, { age: { $gt: undefined } }] }, '$or.1.age.$gt'],
    [{ token: { $in: ['a', undefined] } }, 'token.$in.1'],
    [new Map([['token', undefined]]), 'token'],
    [{ token: { toJSON: undefined } }, 'token.toJSON'],
    [{ token: () => 'a' }, 'token'],
    [{ token: Symbol('a') }, 'token'],
    [{ token: /a/y }, 'token'],
    [{ $and: [new Login()] }, '$and.0'],
    [{ [Symbol('or')]: [{ a: 1 }] }, 'Symbol(or)'],
  ];
  const calls = {
    findOne: (users, filter, options) => users.findOne(filter, options),
    find: (users, filter, options) => users.find(filter, options).toArray(),
    countDocuments: (users, filter, options) => users.countDocuments(filter, options),
    distinct: (users, filter, options) => users.distinct('a', filter, options),
    page: (users, filter, options) => users.page(filter, options),
    explain: (users, filter, options) => users.explain(filter, options),
    aggregate: (users, filter, options) => users.aggregate([{ $match: filter }], options).toArray(),
    vectorSearch: (users, filters, options) => users.vectorSearch([1], { filters, ...options }),
    createIndex: (users, filters, options) => users.createIndex('a', { filters, ...options }),
    deleteMany: (users, filter, options) => users.deleteMany(filter, options),
    findOneAndDelete: (users, filter, options) => users.findOneAndDelete(filter, options),
    $pull: (users, filter, options) => users.updateOne({ _id: 'a' }, { $pull: { items: filter } }, options),
    $arrayFilters: (users, filter, options) => users.updateMany({}, { $set: { 'a.$[x]': 1 }, $arrayFilters: [filter] }, options),
    guard: async (users, filters, options) => {
      const bulk = users.bulk(options);
      await bulk.delete('a', { filters });
      await bulk.close();
    },
  };
  for (const [name, call] of Object.entries(calls)) {
    it(`of ${name} loses a condition only with ignoreUndefined`, async () => {
      const node = await scripted((request, node) => node.reply(request, 0x82, { code: 'INTERNAL', error: 'arrived' }));
      const users = clientOf(node, 20_000).collection('users');
      for (const [filter, path] of lossy) {
        await assert.rejects(call(users, filter), (error) => error.code === 'VALIDATION' && error.message.includes(`${path}'`));
      }
      assert.equal(node.accepted, 0);
      await assert.rejects(call(users, { kept: 1, token: undefined }, { ignoreUndefined: true }), { message: /arrived/ });
      const sent = JSON.stringify(node.requests[0].value);
      assert.ok(sent.includes('{"kept":1}'), sent);
    });
  }

  it('of a write is not widened by the option of the client', async () => {
    const node = await scripted((request, node) => node.success(request, { count: 7 }));
    const users = clientOf(node, 20_000, { ignoreUndefined: true }).collection('users');
    assert.equal(await users.countDocuments({ token: undefined }), 7);
    await assert.rejects(users.countDocuments({ token: undefined }, { ignoreUndefined: false }), { message: /'token'/ });
    await assert.rejects(users.deleteMany({ token: undefined }), { message: /'token'/ });
    assert.equal(node.requests.length, 1);
  });

  it('that contains itself is refused', async () => {
    const loop = {};
    loop.$or = [loop, loop];
    await assert.rejects(clientOf(await scripted(ok), 20_000).count('users', loop), { message: /contains itself/ });
  });
});

describe('the conditions of a write', () => {
  it('are refused if they are undefined', async () => {
    const node = await scripted(ok);
    const db = clientOf(node, 20_000);
    const batch = (operation) => db.batchWrite('users', [operation], { operations: true });
    await assert.rejects(db.update('users', 'a', { n: 1 }, { ifMatch: undefined }), { message: /ifMatch .* withRevision/ });
    await assert.rejects(db.delete('users', 'a', { ifMatch: undefined }), { message: /ifMatch/ });
    await assert.rejects(batch({ op: 'delete', key: 'a', ifMatch: undefined }), { message: /ifMatch/ });
    await assert.rejects(batch({ op: 'delete', key: 'a', ifMatch: undefined }), { message: /ifMatch/ });
    await assert.rejects(batch({ op: 'delete', key: 'a', filters: undefined }), { message: /filters/ });
    await assert.rejects(batch({ op: 'put', key: undefined, data: {} }), { message: /key/ });
    await assert.rejects(batch({ op: 'create', data: {}, filters: { a: 1 } }), { message: /filters/ });
    assert.equal(node.accepted, 0);
  });
});

describe('an unknown option', () => {
  it('is refused with the nearest known one', async () => {
    const node = await scripted(ok);
    const db = clientOf(node, 20_000);
    const users = db.collection('users');
    const mistakes = [
      [() => new NexaClient({ passwort: 'x' }), 'password'],
      [() => new NexaClient({ hosts: [{ host: 'a', prot: 1 }] }), 'port'],
      [() => new NexaClient(undefined, { timeoutMs: 1 }), 'timeoutMS'],
      [() => db.collection('users', { databse: 'x' }), 'database'],
      [() => db.disconnect({ grace: 1 }), 'graceMS'],
      [() => users.findOne({ _id: 'a' }, { projektion: [] }), 'projection'],
      [() => users.find().toArray({ limt: 1 }), 'limit'],
      [() => users.page({}, { tokn: null }), 'token'],
      [() => users.updateOne({ a: 1 }, { a: 2 }, { upsret: true }), 'upsert'],
      [() => users.createIndex('a', { uniqe: true }), 'unique'],
      [() => users.bulk({ orderd: true }), 'ordered'],
      [() => users.bulk().update('a', {}, { upsret: true }), 'upsert'],
      [() => users.bulk().add({ op: 'delete', key: 'a', filter: {} }), 'filters'],
      [() => users.bulkWrite([{ updateOne: { filter: { _id: 'a' }, update: {}, upsret: true } }]), 'upsert'],
    ];
    for (const [call, name] of mistakes) {
      await assert.rejects(async () => call(), { message: new RegExp(`did you mean ${name}\\?`) });
    }
    await assert.rejects(users.bulkWrite([], { atomic: true }), { message: /Unknown option atomic/ });
    await assert.rejects(users.deleteOne({ _id: 'a' }, true), { message: /options must be an object/ });
    assert.equal(node.accepted, 0);
  });
});

describe('a value', () => {
  it('that would change is refused with its path', () => {
    const values = [
      new Blob(['a']),
      new URLSearchParams('a=1'),
      new WeakMap(),
      new Set([1]),
      [1].values(),
      new Login(),
      new Int32Array(1),
      new Float64Array(1),
      new Date(NaN),
      new String('a'),
      new Extension(1, 'text'),
      Promise.resolve(),
      2n ** 64n,
      '\ud800',
    ];
    for (const value of values) {
      assert.throws(() => encode({ a: [0, new Map([['b', value]])] }), { code: 'VALIDATION', message: /\(at 'a\.1\.b'\)$/ });
    }
    assert.throws(() => encode({ a: new Array(2) }), { message: /hole .* 'a\.0'/ });
  });

  it('of a class without state is an empty map', () => {
    assert.deepEqual(decode(encode({ a: new (class Empty {})() })), { a: {} });
  });
});
