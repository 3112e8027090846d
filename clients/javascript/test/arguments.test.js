'use strict';

/** Missing and invalid arguments: the error names the argument, and nothing is sent. This matters most for calls that delete. */

const { describe, it } = require('node:test');
const assert = require('node:assert/strict');
const dns = require('node:dns');
const { NexaClient, ConfigurationError, ValidationError } = require('..');
const { scripted, clientOf, ok } = require('./support/scene');

/** The values of an argument from a variable that is not set. */
const unset = [['undefined', undefined], ['null', null], ['empty', '']];

describe('a call whose argument is missing sends nothing and names the argument', () => {
  const calls = {
    'delete of a key': [(db, missing) => db.delete('users', missing), 'key'],
    'delete in a collection': [(db, missing) => db.delete(missing, 'k'), 'collection'],
    'update of a key': [(db, missing) => db.update('users', missing, { a: 1 }), 'key'],
    'get of a key': [(db, missing) => db.get('users', missing), 'key'],
    'getMany of keys': [(db, missing) => db.getMany('users', ['a', missing]), 'key'],
    dropCollection: [(db, missing) => db.dropCollection(missing), 'collection'],
    dropDatabase: [(db, missing) => db.dropDatabase(missing), 'database'],
    createDatabase: [(db, missing) => db.createDatabase(missing), 'database'],
    createCollection: [(db, missing) => db.createCollection(missing), 'collection'],
    dropConsumer: [(db, missing) => db.dropConsumer(missing), 'consumer'],
    createConsumer: [(db, missing) => db.createConsumer(missing), 'consumer'],
    deleteUser: [(db, missing) => db.deleteUser(missing), 'username'],
    'changePassword of nobody': [(db, missing) => db.changePassword(missing, 'secret'), 'username'],
    'changePassword to nothing': [(db, missing) => db.changePassword('anna', missing), 'newPassword'],
    'createUser without a password': [(db, missing) => db.createUser('anna', missing), 'password'],
    'a delete in a batch': [(db, missing) => db.batchWrite('users', [{ op: 'delete', key: missing }], { operations: true }), 'key'],
    'an update in a batch': [
      (db, missing) => db.batchWrite([{ op: 'update', collection: 'users', key: missing, updates: {} }]),
      'key',
    ],
    'a delete in bulkWrite': [
      (db, missing) => db.collection('users').bulkWrite([{ deleteOne: { filter: { _id: missing } } }]),
      '_id',
    ],
    'a delete of the bulk writer': [async (db, missing) => db.bulk('users').delete(missing), 'key'],
    'deleteOne by _id': [(db, missing) => db.collection('users').deleteOne({ _id: missing }), '_id'],
    'findOne by _id': [(db, missing) => db.collection('users').findOne({ _id: missing }), '_id'],
  };
  for (const [name, [call, argument]] of Object.entries(calls)) {
    it(name, async () => {
      const node = await scripted(ok);
      const db = clientOf(node, 20_000);
      for (const [, value] of unset) {
        // null is a valid value of a field, but not of a key.
        if (value === null && argument === '_id') continue;
        await assert.rejects(async () => call(db, value), (error) => {
          assert.ok(error instanceof ValidationError, error.stack);
          assert.match(error.message, new RegExp(`\\b${argument}\\b|\\bkey\\b`));
          return true;
        });
      }
      assert.equal(node.accepted, 0);
    });
  }
});

describe('a filter that would lose a condition', () => {
  const undefinedConditions = {
    'is undefined': undefined,
    'is null': null,
    'has an undefined condition': { owner: undefined },
    'has one beside another': { done: true, owner: undefined },
    'has one in an operator': { age: { $gt: undefined } },
    'has one in a list': { owner: { $in: ['anna', undefined] } },
    'has one in $or': { $or: [{ done: true }, { owner: undefined }] },
    'has one in a Map': new Map([['owner', undefined]]),
    'is an object that shows nothing': new URLSearchParams('owner=anna'),
    'is a promise': Promise.resolve({ owner: 'anna' }),
    'is text': 'anna',
  };
  const writes = {
    deleteMany: (users, filter) => users.deleteMany(filter),
    deleteOne: (users, filter) => users.deleteOne(filter),
    updateMany: (users, filter) => users.updateMany(filter, { a: 1 }),
    updateOne: (users, filter) => users.updateOne(filter, { a: 1 }),
    replaceOne: (users, filter) => users.replaceOne(filter, { a: 1 }),
  };
  for (const [name, write] of Object.entries(writes)) {
    it(`is refused by ${name}`, async () => {
      const node = await scripted(ok);
      const users = clientOf(node, 20_000).collection('users');
      for (const [what, filter] of Object.entries(undefinedConditions)) {
        await assert.rejects(write(users, filter), ValidationError, `a filter that ${what}`);
      }
      assert.equal(node.accepted, 0);
    });
  }

  it('is told by the path of the condition', async () => {
    const users = new NexaClient().collection('users');
    await assert.rejects(users.deleteMany({ done: true, $or: [{ age: { $gt: undefined } }] }), { message: /'\$or\.0\.age\.\$gt'/ });
    await assert.rejects(users.deleteMany(undefined), { message: /deleteMany .* undefined/ });
  });
});

describe('a document that is missing', () => {
  it('never replaces one by nothing', async () => {
    const node = await scripted(ok);
    const users = clientOf(node, 20_000).collection('users');
    for (const [, value] of unset) {
      await assert.rejects(users.replaceOne({ _id: 'a' }, value, { upsert: true }), ValidationError);
      await assert.rejects(users.bulkWrite([{ replaceOne: { filter: { _id: 'a' }, replacement: value } }]), ValidationError);
      await assert.rejects(users.updateOne({ _id: 'a' }, value), ValidationError);
      await assert.rejects(users.updateOne({ _id: 'a' }, { $set: value }), ValidationError);
    }
    assert.equal(node.accepted, 0);
  });
});

describe('the condition of a write', () => {
  it('is never dropped', async () => {
    const node = await scripted(ok);
    const db = clientOf(node, 20_000);
    for (const ifMatch of [null, '7', 1.5, -1, NaN]) {
      await assert.rejects(db.delete('users', 'a', { ifMatch }), { message: /ifMatch/ });
      await assert.rejects(db.update('users', 'a', { n: 1 }, { ifMatch }), { message: /ifMatch/ });
      await assert.rejects(db.batchWrite('users', [{ op: 'delete', key: 'a', ifMatch }], { operations: true }), {
        message: /ifMatch/,
      });
    }
    assert.equal(node.accepted, 0);
  });

  it('goes with the operations of a bulk writer', async () => {
    const node = await scripted((request, scripted) => scripted.success(request, { ids: ['a'], count: 1 }));
    const bulk = clientOf(node, 20_000).bulk('users');
    await bulk.add({ op: 'delete', key: 'a', ifMatch: 7 });
    await bulk.close();
    assert.deepEqual(node.requests[0].value.operations, [{ op: 'delete', key: 'a', if_match: 7 }]);
  });
});

describe('the database of a collection', () => {
  it('stays the one that was chosen, where an option is undefined', async () => {
    const node = await scripted(ok);
    const old = clientOf(node, 20_000).collection('users', { database: 'archive' });
    await old.drop({ database: undefined });
    await old.deleteOne({ _id: 'a' }, { database: undefined });
    assert.deepEqual(node.requests.map(({ value }) => value.database), ['archive', 'archive']);
    await assert.rejects(old.drop({ database: '' }), { message: /database/ });
    await assert.rejects(old.drop({ database: null }), { message: /database/ });
    assert.equal(node.requests.length, 2);
  });
});

describe('options of a call', () => {
  it('say what is wrong with them', async () => {
    const db = new NexaClient();
    await assert.rejects(db.get('users', 'a', { signal: new AbortController() }), { message: /signal/ });
    await assert.rejects(db.get('users', 'a', { timeoutMS: '500' }), { message: /timeoutMS/ });
    await assert.rejects(db.create('users', {}, { timeoutMS: NaN }), { message: /timeoutMS/ });
    await assert.rejects(db.get('users', 'a', { timeoutMS: -3 }), { code: 'TIMEOUT' });
  });

  it('a time may be a fraction, and no limit is none', async () => {
    const node = await scripted(ok);
    const db = clientOf(node, 20_000);
    await db.get('users', 'a', { timeoutMS: 9_999.5 });
    await db.get('users', 'a', { timeoutMS: Infinity });
    await db.get('users', 'a', { timeoutMS: null, signal: null });
    assert.ok(node.requests.every(({ value }) => value.timeout_ms === undefined || Number.isInteger(value.timeout_ms)));
    assert.equal(node.requests[1].value.timeout_ms, undefined);
  });
});

describe('the host of a client', () => {
  const addressOf = (options) => new NexaClient(options).hosts[0].address;

  it('is a name or an address, with or without brackets', () => {
    assert.equal(addressOf({ host: '::1' }), '[::1]:6970');
    assert.equal(addressOf({ host: '[::1]', port: 7000 }), '[::1]:7000');
    assert.equal(addressOf({ host: 'fe80::1%eth0' }), '[fe80::1%eth0]:6970');
    assert.equal(addressOf({ host: ' localhost\n' }), 'localhost:6970');
    assert.equal(addressOf({ hosts: [{ host: 'bücher.example', port: 1 }] }), 'bücher.example:1');
  });

  it('may have several addresses, of which the node has one', async (t) => {
    const node = await scripted(ok);
    const all = [{ address: '::1', family: 6 }, { address: '127.0.0.1', family: 4 }];
    t.mock.method(dns, 'lookup', (_, options, done) => (options.all ? done(null, all) : done(null, all[0].address, all[0].family)));
    assert.equal((await clientOf({ address: `localhost:${node.port}` }, 20_000).get('c', 'k'))._id, 'k');
  });

  it('says where its port belongs', () => {
    assert.throws(() => new NexaClient({ host: 'localhost:7000' }), (error) => {
      return error instanceof ConfigurationError && /port/.test(error.message);
    });
    assert.throws(() => new NexaClient({ host: 'nexadb://localhost' }), ConfigurationError);
    assert.throws(() => new NexaClient({ host: '' }), ConfigurationError);
  });
});
