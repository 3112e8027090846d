'use strict';

/** A client with default options while the members, the leader or the access rules change. */

const { describe, it } = require('node:test');
const assert = require('node:assert/strict');
const { setTimeout: sleep } = require('node:timers/promises');
const { NexaClient } = require('..');
const { launch, createNode, startNode, startCluster } = require('./support/node');
const { closing, ok, scripted, until } = require('./support/scene');
const { Type } = require('../src/wire/protocol');

function client(node, options = {}) {
  const db = new NexaClient({ hosts: [node.address], ...options });
  closing({ stop: () => db.disconnect({ graceMS: 0 }) });
  return db;
}

async function threeNodes() {
  const cluster = await startCluster();
  closing({ stop: cluster.kill });
  return cluster;
}

async function eventually(attempt) {
  const deadline = Date.now() + 30_000;
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if (Date.now() > deadline) throw error;
      await sleep(20);
    }
  }
}

describe('a client with default options', () => {
  it('keeps a counter exact through five failovers', async () => {
    const cluster = await threeNodes();
    const db = client(cluster.nodes[0], { hosts: cluster.hosts, serverSelectionTimeoutMS: 60_000, timeoutMS: 60_000 });
    let count = 0;
    let isOver = false;
    const writers = Promise.all(Array.from({ length: 4 }, async () => {
      while (!isOver) {
        await db.update('c', 'n', { $inc: { n: 1 } }, { upsert: true });
        count += 1;
        await sleep(2);
      }
    }));
    writers.catch(() => {});
    try {
      for (let failover = 0; failover < 5; failover++) {
        const leader = await cluster.settle();
        await leader.kill();
        // More than the responses that can still be on their way.
        const wanted = count + 10;
        await Promise.race([writers, eventually(() => assert.ok(count >= wanted))]);
        await leader.start();
      }
    } finally {
      isOver = true;
    }
    await writers;
    assert.equal((await db.get('c', 'n')).n, count);
  });

  it('learns members that are added while it is idle', async () => {
    const nodes = await Promise.all([createNode(), createNode(), createNode()]);
    for (const node of nodes) closing({ stop: node.kill });
    const first = nodes[0].address;
    // Without heartbeats, only the polling of a cluster with one member can find the others.
    const db = client(await nodes[0].start('--node-name', 'n1', '--members', `n1=${first}`), { heartbeatMS: 3_600_000 });
    await db.create('c', {});
    for (const i of [1, 2]) {
      await nodes[i].start('--node-name', `n${i + 1}`, '--follow', first);
      await launch('run', 'cluster', 'add', first, '--name', `n${i + 1}`, '--address', nodes[i].address);
    }
    await until(() => db.hosts.length > 1);
    await db.create('c', {}, { w: 3 });
    await nodes[0].kill();
    await db.create('c', {});
    assert.equal(await db.count('c'), 3);
  });

  it('retries a write that waits on a deposed leader, and waits for its write concern again', async () => {
    const [old, heir, absent] = (await threeNodes()).nodes;
    await absent.kill();
    const db = client(old);
    const observer = client(heir, { readPreference: 'nearest', discover: false });
    let isSettled = false;
    const write = db.create('c', {}, { w: 3 }).finally(() => {
      isSettled = true;
    });
    write.catch(() => {});
    await eventually(async () => assert.equal(await observer.count('c'), 1));
    await launch('run', 'switchover', old.address, '--to', heir.name);
    // This write is behind the retry on the connection to the new leader.
    await until(() => db.hosts.some(({ address, role }) => address === heir.address && role === 'leader'));
    await observer.create('other', {}, { w: 2 });
    assert.ok(!isSettled, 'the write ended although only two nodes have it');
    await absent.start();
    const { id } = await write;
    assert.deepEqual((await db.find('c').toArray()).map((document) => document._id), [id]);
  });

  it('logs in on every node when the first user appears, and still finds the next leader', async () => {
    const greeting = { role_in_cluster: 'leader' };
    const first = await scripted(
      (request, self) => request.type === Type.STATUS ? self.success(request, greeting) : ok(request, self),
      greeting,
    );
    const stale = new Set();
    const second = await scripted((request, self) => {
      if (stale.has(request.socket)) return self.error(request, 'UNAUTHENTICATED');
      return request.type === Type.STATUS ? self.success(request, self.greeting) : ok(request, self);
    }, { role_in_cluster: 'follower' });
    const db = client(first, { hosts: [first.address, second.address], username: 'ann', password: 'secret' });
    await db.ping();
    await until(() => db.hosts.every(({ role }) => role !== 'unknown'));
    for (const socket of second.sockets) stale.add(socket);
    second.greeting = { role_in_cluster: 'leader', epoch: 2 };
    first.greeting = greeting;
    greeting.role_in_cluster = 'follower';
    first.cut();
    await db.create('c', {});
    assert.equal(second.requests.at(-1).type, Type.CREATE);
  });

  it('logs in on every connection of a pool', async () => {
    const node = await startNode();
    closing({ stop: node.kill });
    const db = client(node, { username: 'ann', password: 'secret', poolSize: 4 });
    await db.create('c', { _id: 'k' });
    const anonymous = client(node);
    await eventually(async () => assert.equal((await anonymous.status()).connections, 5));
    await anonymous.createUser('ann', 'secret', { role: 'admin' });
    assert.equal((await db.get('c', 'k'))._id, 'k');
  });

  it('moves a change stream away from a frozen leader before its heartbeats are missed', async () => {
    const [old] = (await threeNodes()).nodes;
    const db = client(old);
    // This signal ends the stream before the 20 s after which it leaves any silent node.
    const stream = await db.watch('c', { signal: AbortSignal.timeout(19_000) }).ready();
    await until(() => db.hosts.length === 3);
    await old.freeze();
    await db.create('c', { _id: 'k' });
    assert.equal((await stream.next()).documentKey._id, 'k');
  });

  it('does not fail a read because a failover rolled back what an earlier read saw', async () => {
    const answer = (request, self) => {
      if (request.type === Type.STATUS) return self.success(request, {});
      if (request.value.after?.[1] === 9) return self.error(request, 'TOKEN_LOST');
      return self.success(request, { _id: 'k' }, { position: [1, request.value.key === 'uncommitted' ? 9 : 5] });
    };
    const leader = await scripted(answer, { role_in_cluster: 'leader' });
    const follower = await scripted(answer, { role_in_cluster: 'follower' });
    const db = client(leader, { hosts: [leader.address, follower.address] });
    await db.create('c', {});
    await db.get('c', 'uncommitted');
    await db.get('c', 'k', { readPreference: 'secondary' });
    assert.deepEqual(follower.requests.map(({ value }) => value.after), [[1, 9], [1, 5]]);
    db.position = [1, 9];
    await assert.rejects(db.get('c', 'k', { readPreference: 'secondary' }), { code: 'TOKEN_LOST' });
  });

  it('keeps the position of a newer write when TOKEN_LOST arrives late', async () => {
    let release = null;
    const answer = (request, self) => {
      if (request.type === Type.STATUS) return self.success(request, {});
      if (request.value.key !== 'late') return self.success(request, { _id: 'k' }, { position: release ? [2, 4] : [1, 5] });
      release = () => self.error(request, 'TOKEN_LOST');
    };
    const leader = await scripted(answer, { role_in_cluster: 'leader' });
    const follower = await scripted(answer, { role_in_cluster: 'follower' });
    const db = client(leader, { hosts: [leader.address, follower.address] });
    await db.create('c', {});
    const late = assert.rejects(db.get('c', 'late', { readPreference: 'secondary' }), { code: 'TOKEN_LOST' });
    await until(() => release !== null);
    await db.create('c', {});
    release();
    await late;
    await db.get('c', 'k', { readPreference: 'secondary' });
    assert.deepEqual(follower.requests.map(({ value }) => value.after), [[1, 5], [2, 4]]);
  });

  it('retries a read that meets a corrupt table only in a cluster', async () => {
    const once = () => {
      let count = 0;
      return (request, self) => {
        if (request.type === Type.STATUS) return self.success(request, {});
        return count++ === 0 ? self.error(request, 'CORRUPTION') : ok(request, self);
      };
    };
    assert.equal((await client(await scripted(once(), { role_in_cluster: 'leader' })).get('c', 'k'))._id, 'k');
    await assert.rejects(client(await scripted(once())).get('c', 'k'), { code: 'CORRUPTION' });
  });

  it('reports a write concern that was not reached in time', async () => {
    const node = await scripted((request, self) => self.error(request, 'WRITE_CONCERN_TIMEOUT'));
    await assert.rejects(client(node).create('c', {}), { code: 'WRITE_CONCERN_TIMEOUT' });
    assert.equal(node.requests.length, 1);
  });

  for (const w of [undefined, 1, 'majority']) {
    it(`sends w exactly when the program names it: ${w}`, async () => {
      const node = await scripted((request, self) => self.success(request, { _id: 'k', ids: ['k'], count: 1 }));
      for (const [db, options] of [[client(node, { w }), {}], [client(node), { w }]]) {
        await db.create('c', {}, options);
        const writer = db.bulk('c', options);
        await writer.insert({});
        await writer.close();
      }
      assert.deepEqual(node.requests.map(({ value }) => value.w), [w, w, w, w]);
    });
  }
});
