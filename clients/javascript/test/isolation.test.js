'use strict';

/** An invalid argument, an aborted call or a slow name affects no other call. */

const { describe, it, before, after } = require('node:test');
const assert = require('node:assert/strict');
const { execFileSync } = require('node:child_process');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { setImmediate: turn } = require('node:timers/promises');
const { NexaClient } = require('..');
const { Connection } = require('../src/connection');
const { startNode, root } = require('./support/node');
const { program } = require('./support/child');

let node;
let db;
before(async () => {
  node = await startNode('--durability', 'os');
  db = new NexaClient(`nexadb://${node.address}`);
  await db.batchWrite('c', ['a', 'b', 'c', 'd'].map((_id) => ({ _id })));
});
after(() => db.disconnect());

const throwing = {
  get n() {
    throw new RangeError('no value');
  },
};

describe('an invalid argument', () => {
  it('leaves the requests around it intact', async () => {
    const cursor = db.find('c').batchSize(1);
    await cursor.next();
    const results = await Promise.allSettled([
      db.get('c', 'a'),
      db.batchWrite('c', [{ _id: 'e' }, { _id: 'f', nested: throwing }]),
      db.get('c', 'a', { signal: { addEventListener() {} } }),
      db.get('c', 'b'),
    ]);
    assert.deepEqual(results.map(({ value, reason }) => value?._id ?? reason.name), ['a', 'RangeError', 'ValidationError', 'b']);
    assert.equal((await cursor.toArray()).length, 3);
  });

  it('is skipped by a bulk writer', async () => {
    const writer = db.bulk('bulk');
    await writer.insert({ _id: 'a' });
    assert.throws(() => writer.insert({ _id: 'b', nested: throwing }), RangeError);
    await writer.insert({ _id: 'c' });
    assert.equal((await writer.close()).acknowledged, 2);
  });

  it('is not kept as the position or sent as the login', () => {
    for (const position of [[1], [1, -2], new Array(2)]) assert.throws(() => db.position = position, { code: 'VALIDATION' });
    assert.throws(() => new NexaClient({ username: 'anna', password: '\ud800' }), { name: 'ConfigurationError' });
  });

  it('leaves no part of a frame in the output', () => {
    const connection = new Connection({ host: '127.0.0.1', port: node.port }, {}, () => {});
    assert.throws(() => connection.send({}, 0x30, 0, (encoder) => encoder.writeValue({ a: 1, b: Symbol() })));
    assert.equal(connection.outbox.byteCount, 0);
  });

  it('that the node cannot parse fails only its own transaction', async () => {
    const unparsable = { m: new Map([[1, 2]]) };
    let runs = 0;
    await db.transaction(async (tx) => {
      await tx.create('parsed', { _id: 'k' });
      if (++runs === 1) await assert.rejects(db.create('parsed', unparsable), { code: 'BAD_PAYLOAD' });
    });
    assert.equal(await db.count('parsed'), 1);
    runs = 0;
    await assert.rejects(db.transaction((tx) => tx.create('parsed', { run: ++runs, ...unparsable })), { code: 'BAD_PAYLOAD' });
    assert.equal(runs, 1);
  });
});

describe('a value that uses the client while it is encoded', () => {
  const calling = (call) => Object.create({ toJSON: () => (call(), 'text') });

  it('is stored, and so is the other request', async () => {
    let inner;
    const outer = db.create('outer', { _id: 'k', v: calling(() => inner = db.create('inner', { _id: 'i' })) });
    assert.deepEqual([(await outer).v, (await inner)._id], ['text', 'i']);
  });

  it('is stored by a bulk writer', async () => {
    const writer = db.bulk('nested');
    await writer.insert({ _id: 'outer', v: calling(() => writer.insert({ _id: 'inner' })) });
    assert.equal((await writer.close()).acknowledged, 2);
  });
});

describe('a signal that aborts in any turn', () => {
  const calls = {
    get: (client, signal) => client.get('c', 'b', { signal }),
    find: (client, signal) => client.find('c', {}, { batchSize: 1, signal }).toArray(),
    transaction: (client, signal) => client.transaction((tx) => tx.update('t', 'k', { n: 1 }, { upsert: true }), { signal }),
    watch: (client, signal) => client.watch('c', { signal }).ready().then((stream) => stream.close()),
  };
  for (const [name, call] of Object.entries(calls)) {
    it(`of ${name} leaves the client usable`, async () => {
      for (let turns = 0, isDone = false; !isDone; turns += 1 + (turns >> 2)) {
        const client = new NexaClient(`nexadb://${node.address}`);
        const controller = new AbortController();
        const outcome = call(client, controller.signal).then(() => null, (error) => error);
        for (let i = 0; i < turns; i++) await turn();
        controller.abort();
        const error = await outcome;
        isDone = error === null;
        if (!isDone) assert.match(error.name, /^(Abort|UnknownOutcome)Error$/);
        assert.equal((await client.get('c', 'a'))._id, 'a');
        await client.disconnect();
      }
    });
  }
});

describe('a name whose lookup hangs', () => {
  it('delays no other, which is followed to its new address', async (t) => {
    const names = fs.mkdtempSync(path.join(os.tmpdir(), 'nexa-names-'));
    t.after(() => fs.rmSync(names, { recursive: true }));
    const library = path.join(names, 'resolver.so');
    try {
      execFileSync('cc', ['-shared', '-fPIC', '-o', library, path.join(root, 'clients/conformance/resolver.c'), '-ldl']);
    } catch (error) {
      if (error.code === 'ENOENT') return t.skip('cc is missing');
      throw error;
    }
    const { out } = await program(
      `
      import NexaClient from 'nexaclient';
      import fs from 'node:fs';
      process.chdir(process.env.NEXA_TEST_NAMES);
      fs.writeFileSync('db.test', '127.0.0.2');
      const db = new NexaClient('nexadb://stuck.test:${node.port},db.test:${node.port}?connectTimeoutMS=250');
      console.log(await db.get('c', 'a', { timeoutMS: 1000 }).catch((error) => error.name));
      fs.writeFileSync('db.test', '127.0.0.1');
      console.log((await db.get('c', 'a'))._id, fs.readFileSync('stuck.test.lookups').length);
      await db.disconnect();
      fs.writeFileSync('stuck.test', '127.0.0.1');
    `,
      { isModule: true, env: { LD_PRELOAD: library, NEXA_TEST_NAMES: names } },
    );
    assert.equal(out, 'ServerSelectionError\na 1\n');
  });
});
