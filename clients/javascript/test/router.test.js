'use strict';

/** Positions and the router's bounds after MOVED. harness.test.js runs the tests of moves that all clients share. */

const { describe, it } = require('node:test');
const assert = require('node:assert/strict');
const { MovedError } = require('..');
const { clientOf, ok, scripted } = require('./support/scene');
const { Router } = require('../src/router');
const { Dispatcher } = require('../src/dispatcher');
const { defaults } = require('../src/options');
const { Type } = require('../src/wire/protocol');

const BUDGET_MS = 60_000;

describe('redirects', () => {
  const redirect = (peer, more) => (request, node) =>
    node.error(request, 'MOVED', { database: 'default', cluster: [peer().address], generation: 1, ...more });

  it('are remembered, and raise only the position of their cluster', async () => {
    const owner = await scripted(ok);
    const moved = redirect(() => owner, { epoch: 3, lsn: 40 });
    const old = await scripted((request, node) =>
      (request.value.database || request.type === Type.PING ? ok : moved)(request, node)
    );
    const db = clientOf(old, BUDGET_MS);
    for (const database of [undefined, undefined, 'other']) await db.get('c', 'k', { database });
    const positions = (node) => node.requests.map(({ value }) => value.after);
    assert.deepEqual([positions(old), positions(owner), db.position], [[undefined, undefined], [[3, 40], [3, 40]], [3, 40]]);
    await db.disconnect();
    assert.deepEqual((await db.connect()).position, [3, 40]);
  });

  it('of another database leave the position of the client, which cannot start a stream there', async () => {
    const writing = (position) => (request, node) => node.success(request, { _id: 'k' }, { position });
    const owner = await scripted(writing([9, 90]));
    const moved = redirect(() => owner, { database: 'far' });
    const db = clientOf(
      await scripted((request, node) => (request.value.database ? moved : writing([1, 5]))(request, node)),
      BUDGET_MS,
    );
    for (const database of [undefined, 'far']) await db.create('c', {}, { database });
    assert.deepEqual(db.position, [1, 5]);
    await assert.rejects(db.watch('c', { database: 'far', startAfter: db.position }).ready(), MovedError);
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
