'use strict';

/** Databases that move between clusters while a client uses them. */

const { describe, it, before, after } = require('node:test');
const assert = require('node:assert/strict');
const net = require('node:net');
const { MovedError } = require('..');
const { launch, startNode, startCluster } = require('./support/node');
const { closing, clientOf, ok, scripted, until } = require('./support/scene');
const { Router } = require('../src/router');
const { Dispatcher } = require('../src/dispatcher');
const { defaults } = require('../src/options');
const { HEADER_BYTES, Type } = require('../src/wire/protocol');

const BUDGET_MS = 60_000;
const INCREMENT = { $inc: { n: 1 } };

function move(database, from, to) {
  return launch('run', 'move', database, '--host', from.address, '--to', to.address);
}

async function keysOf(stream, count) {
  const keys = [];
  while (keys.length < count) keys.push((await stream.next()).documentKey._id);
  return keys;
}

/** Calls `pass` with each whole frame of a socket. */
function onFrames(socket, pass) {
  let bytes = Buffer.alloc(0);
  socket.on('data', (piece) => {
    bytes = Buffer.concat([bytes, piece]);
    while (bytes.length >= HEADER_BYTES && bytes.length >= HEADER_BYTES + bytes.readUInt32BE(8)) {
      const end = HEADER_BYTES + bytes.readUInt32BE(8);
      pass(bytes.subarray(0, end));
      bytes = bytes.subarray(end);
    }
  });
}

/** Forwards to a node, but drops the first UPDATE's `request` or `response`. */
async function relayTo(node, loss) {
  const relay = { cut: null };
  const server = net.createServer({ noDelay: true }, (near) => {
    const far = net.connect({ host: '127.0.0.1', port: node.port, noDelay: true });
    const drop = () => relay.cut = () => near.destroy();
    let id = null;
    onFrames(near, (frame) => {
      if (frame[5] !== Type.UPDATE || relay.cut !== null) return far.write(frame);
      if (loss === 'request') return drop();
      id = frame.readUInt32BE(HEADER_BYTES);
      return far.write(frame);
    });
    onFrames(far, (frame) => (frame.readUInt32BE(HEADER_BYTES) === id ? drop() : near.write(frame)));
    near.on('error', () => {}).on('close', () => far.destroy());
    far.on('error', () => {}).on('close', () => near.destroy());
  });
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
  closing({ stop: () => server.close() });
  return Object.assign(relay, { address: `127.0.0.1:${server.address().port}` });
}

describe('a moved database', () => {
  let source;
  let target;
  const client = (database, options) => clientOf(source, BUDGET_MS, { database, ...options });
  before(async () => {
    [source, target] = await Promise.all([startNode(), startNode()]);
  });
  after(() => Promise.all([source.kill(), target.kill()]));

  it('serves each kind of operation as the first of a client', async () => {
    const wares = client('kinds').collection('wares');
    await wares.insertMany([0, 1, 2].map((n) => ({ _id: n, n, title: 'mug', vector: new Float32Array([1, n]) })));
    await wares.createIndex('title', { text: {} });
    await move('kinds', source, target);
    const sum = [{ $group: { _id: null, n: { $sum: '$n' } } }];
    const cases = [
      [async (db) => (await db.collection('wares').findOne({ _id: 1 })).n, 1],
      [async (db) => (await db.collection('wares').find({}, { batchSize: 1 }).toArray()).length, 3],
      [async (db) => (await db.collection('wares').aggregate(sum).next()).n, 3],
      [async (db) => (await db.collection('wares').textSearch('mug')).length, 3],
      [async (db) => (await db.collection('wares').vectorSearch([1, 0], { limit: 2 })).length, 2],
      [async (db) => (await db.collections()).some(({ name }) => name === 'wares'), true],
      [async (db) => (await db.collection('wares').updateMany({}, { $inc: { m: 1 } })).modifiedCount, 3],
      [async (db) => (await db.collection('notes').insertOne({})).insertedId !== undefined, true],
      [(db, top) => top.transaction((tx) => tx.db('kinds').collection('wares').countDocuments(), { readOnly: true }), 3],
      [(db, top) => top.transaction((tx) => tx.delete('wares', 9, { database: 'kinds' }), { maxAttempts: 1 }), false],
      [async (db) => {
        const bulk = db.collection('notes').bulk();
        await bulk.put({ _id: 'bulk' });
        await bulk.close();
        return db.collection('notes').countDocuments({ _id: 'bulk' });
      }, 1],
      [async (db) => (await db.collection('wares').watch({ live: true }).next()).documentKey._id, 0],
    ];
    for (const [call, expected] of cases) {
      for (const top of [client('kinds'), client('default')]) {
        assert.deepEqual(await call(top.db('kinds'), top), expected, String(call));
      }
    }
  });

  it('keeps exact results while it moves there and back', async () => {
    const db = client('busy');
    await db.collection('accounts').insertMany([{ _id: 'a', n: 0 }, { _id: 'b', n: 0 }]);
    const stream = await db.watch('feed', { consumer: 'mailer' }).ready();
    const live = await db.watch('feed', { live: true }).ready();
    assert.equal((await live.next()).operationType, 'ready');
    const channel = await db.channel('feed', 'main', { batchSize: 2 });
    const bulk = db.bulk('loaded', { batchSize: 2 });
    const seen = [];
    const reading = (async () => {
      for await (const { documentKey } of stream) {
        seen.push(documentKey._id);
        if (seen.length % 20 === 0) await stream.ack();
      }
    })();
    const steps = [
      async (n) => assert.equal((await db.update('counters', 'c', INCREMENT, { upsert: true })).n, n + 1),
      () =>
        db.transaction(async (tx) => {
          await tx.update('accounts', 'a', { n: (await tx.get('accounts', 'a')).n - 1 });
          await tx.update('accounts', 'b', INCREMENT);
        }),
      (n) => {
        channel.insert({ _id: n });
        return channel.advance(String(n));
      },
      (n) => bulk.put({ _id: n }),
    ];
    const counts = steps.map(() => 0);
    let isOver = false;
    const working = Promise.all(steps.map(async (step, i) => {
      while (!isOver) await step(counts[i]).then(() => counts[i]++);
    }));
    const progress = () => {
      const marks = [...counts];
      return until(() => counts.every((count, i) => count > marks[i] + 12));
    };
    const moving = async () => {
      for (const [from, to] of [[source, target], [target, source]]) await progress().then(() => move('busy', from, to));
      await progress();
    };
    await Promise.race([moving(), working, reading]).finally(() => isOver = true);
    await Promise.all([working, channel.close(), bulk.close()]);
    const [, transfers, records, loaded] = counts;
    assert.deepEqual((await db.getMany('accounts', ['a', 'b'])).map(({ n }) => n), [-transfers, transfers]);
    assert.deepEqual([await db.count('feed'), channel.written, await db.count('loaded')], [records, records, loaded]);
    await until(() => seen.length >= records);
    const keys = Array.from({ length: records }, (_, n) => n);
    assert.deepEqual([seen, await keysOf(live, records)], [keys, keys]);
    await stream.close();
    await reading;
  });

  it('gives a lagging consumer the events of each cluster', async () => {
    const db = client('lagging');
    await db.create('c', { _id: 'before' });
    await db.createConsumer('mailer');
    await db.create('c', { _id: 'a' });
    await move('lagging', source, target);
    await db.create('c', { _id: 'b' });
    const stream = clientOf(target, BUDGET_MS, { database: 'lagging' }).watch('c', { consumer: 'mailer' });
    assert.deepEqual(await keysOf(stream, 1), ['a']);
    await stream.ack();
    await move('lagging', target, source);
    await db.create('c', { _id: 'c' });
    assert.deepEqual(await keysOf(stream, 2), ['b', 'c']);
    assert.deepEqual(await keysOf(db.watch('c', { consumer: 'mailer' }), 2), ['b', 'c']);
  });

  for (const loss of ['request', 'response']) {
    it(`applies a write once whose ${loss} was lost before the move`, async () => {
      const relay = await relayTo(source, loss);
      const db = clientOf(relay, BUDGET_MS, { database: loss });
      await db.create('c', { _id: 'k', n: 0 });
      const write = db.update('c', 'k', INCREMENT);
      await until(() => relay.cut !== null);
      await move(loss, source, target);
      assert.equal((await db.get('c', 'k')).n, loss === 'request' ? 0 : 1);
      relay.cut();
      await write;
      assert.equal((await db.get('c', 'k')).n, 1);
    });
  }

  it('shares no transaction, rename or position with another cluster', async () => {
    // The redirect back will name the source by another address.
    const db = clientOf(await relayTo(source), BUDGET_MS, { database: 'near' });
    await Promise.all(['near', 'far'].map((database) => db.create('c', {}, { database })));
    await move('far', source, target);
    for (const [first, second] of [['near', 'far'], ['far', 'near']]) {
      const spanning = db.transaction(async (tx) => {
        await tx.create('c', {}, { database: first });
        await tx.create('c', {}, { database: second });
      });
      await assert.rejects(spanning, { code: 'UNSUPPORTED', message: new RegExp(`'${first}' and '${second}'`) });
      await assert.rejects(client(first).renameCollection('c', 'd', { toDatabase: second }), MovedError);
      assert.equal(await db.count('c', {}, { database: first }), 1);
    }
    const { position } = db;
    await db.create('c', {}, { database: 'far' });
    assert.deepEqual(db.position, position);
    await assert.rejects(db.watch('c', { database: 'far', startAfter: position }).ready(), MovedError);

    const writeBoth = async (tx) => {
      for (const database of ['far', 'near']) await tx.create('c', {}, { database });
    };
    await move('far', target, source);
    await db.transaction(writeBoth, { maxAttempts: 1 });
    for (const database of ['far', 'near']) await move(database, source, target);
    await db.transaction(writeBoth, { maxAttempts: 1 });
    await client('far').renameCollection('c', 'd', { toDatabase: 'near' });
    assert.deepEqual([await db.count('c'), await db.count('d')], [3, 4]);
  });

  it('is remembered after a redirect from a directory, which has no position', async () => {
    const firsts = [
      (db) => db.create('c', {}),
      (db) => db.createDatabase(db.database),
      (db) => db.transaction((tx) => tx.create('c', {})),
      async (db) => {
        await clientOf(target, BUDGET_MS).createDatabase(db.database);
        await (await db.watch('c').ready()).close();
      },
    ];
    for (const generation of [0, 3]) {
      for (const [index, first] of firsts.entries()) {
        const database = `listed${generation}${index}`;
        let redirects = 0;
        const directory = await scripted((request, node) => {
          if ([Type.PING, Type.STATUS, Type.BEGIN, Type.ABORT].includes(request.type)) return node.success(request, {});
          redirects++;
          return node.error(request, 'MOVED', { database, cluster: [target.address], generation });
        });
        const db = clientOf(directory, BUDGET_MS, { database });
        await first(db);
        await db.create('c', { _id: 'later', n: 1 });
        assert.deepEqual([(await db.get('c', 'later')).n, redirects], [1, 1], String(first));
      }
    }
  });

  it('takes a second database unchecked if its cluster has a directory', async () => {
    const redirecting = (database, to) => (request, node) => {
      if (!Object.values(request.value).includes(database)) return node.success(request, {});
      return node.error(request, 'MOVED', { database, cluster: [to().address], generation: 0 });
    };
    const home = await scripted(redirecting('shop', () => owner));
    const owner = await scripted(redirecting('far', () => home), { directory: true });
    const [db, other] = [0, 1].map(() => clientOf(home, BUDGET_MS));
    const both = (second) => (tx) => Promise.all(['shop', second].map((database) => tx.count('c', {}, { database })));
    await db.renameCollection('c', 'c', { database: 'shop', toDatabase: 'new' });
    await other.transaction(both('new'));
    await assert.rejects(db.renameCollection('c', 'c', { database: 'shop', toDatabase: 'far' }), MovedError);
    await assert.rejects(db.transaction(both('far')), { code: 'UNSUPPORTED', message: /'shop' and 'far'/ });
    const naming = (node) => node.requests.filter(({ value }) => Object.values(value).includes('far')).length;
    assert.deepEqual([naming(home), naming(owner)], [0, 2]);
  });

  it('is asked for at the configured cluster when the remembered one is gone', async () => {
    const third = closing(await startNode());
    const db = client('returned');
    await db.create('c', {});
    await move('returned', source, third);
    const other = client('returned');
    assert.deepEqual([await db.count('c'), await other.count('c')], [1, 1]);
    await move('returned', third, source);
    await third.kill();
    assert.equal(await db.count('c'), 1);
    assert.equal(await other.transaction((tx) => tx.count('c')), 1);
  });

  it('is read with its earlier writes from the followers of the target', async () => {
    const cluster = await startCluster();
    closing({ stop: cluster.kill });
    const db = client('followed', { readPreference: 'secondaryPreferred' });
    await db.collection('c').insertMany(Array.from({ length: 100 }, () => ({})));
    await move('followed', source, cluster.nodes[0]);
    for (let count = 100; count < 120; count++) {
      assert.equal(await db.count('c', {}), count);
      await db.create('c', {});
    }
    assert.equal(await db.count('c', {}, { readPreference: 'secondary' }), 120);
    const { position } = db;
    await db.disconnect();
    assert.deepEqual((await db.connect()).position, position);
  });
});

describe('redirects', () => {
  const redirect = (peer, more) => (request, node) =>
    node.error(request, 'MOVED', { database: 'default', cluster: [peer().address], generation: 1, ...more });

  it('in a circle back off, keep the op_id and end with MOVED', async () => {
    const first = await scripted(redirect(() => second));
    const second = await scripted(redirect(() => first));
    await assert.rejects(clientOf(first, 600).create('c', {}), { name: 'MovedError', outcome: 'none' });
    const ids = [...first.requests, ...second.requests].map(({ value }) => value.op_id.toString('hex'));
    assert.ok(ids.length < 20, `${ids.length} requests`);
    assert.equal(new Set(ids).size, 1);
  });

  it('are remembered, and raise only the position of their cluster', async () => {
    const owner = await scripted(ok);
    const moved = redirect(() => owner, { epoch: 3, lsn: 40 });
    const old = await scripted((request, node) => (request.value.database ? ok : moved)(request, node));
    const db = clientOf(old, BUDGET_MS);
    for (const database of [undefined, undefined, 'other']) await db.get('c', 'k', { database });
    const positions = (node) => node.requests.map(({ value }) => value.after);
    assert.deepEqual([positions(old), positions(owner), db.position], [[undefined, undefined], [[3, 40], [3, 40]], [3, 40]]);
  });

  it('without a usable address are returned', async () => {
    const node = await scripted(redirect(() => ({ address: 'no address' })));
    await assert.rejects(clientOf(node, BUDGET_MS).get('c', 'k'), MovedError);
  });

  it('are remembered for a bounded number of clusters and databases', async () => {
    const home = new Dispatcher([], { ...defaults, greeting: {} });
    // A cluster without a topology opens no connections.
    home.sibling = ([own]) => ({ topology: { find: ({ port }) => port === own.port || undefined, discover() {}, stop() {} } });
    const router = new Router(home);
    for (let port = 1; port <= 300; port++) router.follow({ database: `c${port}`, cluster: [`localhost:${port}`] }, home);
    assert.deepEqual([router.others.size, router.ownerOf('c1') === home, router.ownerOf('c300') === home], [255, true, false]);
    const single = new Router(home);
    for (let n = 0; n <= 100_000; n++) single.follow({ database: `d${n}`, cluster: ['localhost:1'] }, home);
    assert.deepEqual([single.ownerOf('d0') === home, single.ownerOf('d1') === home], [true, false]);
  });
});
