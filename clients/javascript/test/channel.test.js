'use strict';

/** Ingest channels with a real node: clients/conformance/channels.json, and what only this client has. */

const { it, before, after } = require('node:test');
const assert = require('node:assert/strict');
const { spawn } = require('node:child_process');
const { createInterface } = require('node:readline');
const nexaclient = require('..');
const { startNode, root } = require('./support/node');
const { closing, clientOf, until } = require('./support/scene');
const CASES = require('../../conformance/channels.json');

const PATIENCE_MS = 60_000;
let node;
before(async () => node = await startNode());
after(() => node.kill());

/** Returns the function that runs each kind of step. */
async function stepsFor(fault, database) {
  const proxy = spawn('python3', ['-I', '-S', `${root}/clients/conformance/channel_proxy.py`, fault, node.port]);
  closing({ stop: () => proxy.stdin.end() });
  const lines = createInterface({ input: proxy.stdout })[Symbol.asyncIterator]();
  const db = clientOf({ address: `127.0.0.1:${(await lines.next()).value}` }, PATIENCE_MS, { database, poolSize: 3 });
  const events = db.collection('events');
  let channel;
  return {
    open: async (options) => channel = await events.channel('main', { flushMS: 2 * PATIENCE_MS, ...options }),
    insert: ({ data, collection }) => channel.insert(data, { collection }),
    put: ({ key, data }) => channel.put({ _id: key, ...data }),
    update: ({ key, updates, ...options }) => channel.update(key, updates, options),
    delete: ({ key }) => channel.delete(key),
    reject: ({ record, reason }) => channel.reject(record, reason),
    advance: ({ offset, repeat = 1 }) => channel.advance(offset.repeat(repeat)),
    fill({ count, bytes }) {
      for (let i = 0; i < count; i++) channel.insert({ text: 'x'.repeat(bytes) });
    },
    async load({ first, last }) {
      for (let n = first; n <= last; n++) {
        channel.insert({ n });
        channel.update('all', { $inc: { sum: n } }, { collection: 'totals', upsert: true });
        await channel.advance(String(n));
      }
    },
    flush: () => channel.flush(),
    close: () => channel.close(),
    steal: () => events.channel('main'),
    drop: () => events.dropChannel('main'),
    list: async () => (await events.listChannels()).map(({ name, source_offset }) => `${name} ${source_offset}`),
    state: () => [channel.offset, channel.written, channel.rejected],
    count: ({ collection, filters }) => db.count(collection, filters),
    async batches() {
      proxy.stdin.write('\n');
      return (await lines.next()).value;
    },
  };
}

for (const [index, { name, fault, steps }] of CASES.entries()) {
  it(name, async () => {
    const run = await stepsFor(fault, `case${index}`);
    for (const step of steps) {
      const { op, expect, error, ...given } = step;
      if (error === undefined) {
        const result = await run[op](given);
        if (expect !== undefined) assert.deepEqual(result, expect, `${JSON.stringify(step)}: ${JSON.stringify(result)}`);
      } else {
        await assert.rejects(async () => await run[op](given), { name: `${error.kind}Error`, message: new RegExp(error.mentions) });
      }
    }
  });
}

it('a batch is sent after flushMS, without the items of the open record', async () => {
  const events = clientOf(node, PATIENCE_MS).collection('lingering');
  const channel = await events.channel('main', { flushMS: 1 });
  channel.insert({ n: 1 });
  await channel.advance('1');
  channel.insert({ n: 2 });
  await until(() => channel.offset === '1');
  assert.equal(await events.countDocuments(), 1);
});

it('a record that cannot be encoded can be rejected', async () => {
  const db = clientOf(node, PATIENCE_MS);
  const channel = await db.channel('unencodable', 'main', { deadLetters: 'rejects' });
  assert.throws(() => channel.insert({ n: Symbol() }), nexaclient.ValidationError);
  assert.throws(() => channel.advance('\ud800'), nexaclient.ValidationError);
  channel.reject(Buffer.of(0xff), 'a symbol');
  await channel.advance('1');
  await channel.close();
  assert.deepEqual((await db.query('rejects')).map(({ record }) => [...record]), [[0xff]]);
  assert.deepEqual([channel.written, channel.rejected], [0, 1]);
});

it('an invalid option or a transaction opens no channel', async () => {
  const db = clientOf(node, PATIENCE_MS);
  const owner = await db.channel('guarded', 'main');
  for (const options of [{ batchSize: 0 }, { inFlight: 1.5 }, { deadLetters: '' }, { concurrency: 2 }]) {
    await assert.rejects(db.channel('guarded', 'main', options), new RegExp(Object.keys(options)[0]));
  }
  await assert.rejects(db.transaction((tx) => tx.collection('guarded').channel('main')), { code: 'UNSUPPORTED' });
  await owner.advance('1');
  await owner.close();
  assert.equal(owner.offset, '1');
});
