'use strict';

/** The oldest release of a node that the client talks to. */

const { it } = require('node:test');
const assert = require('node:assert/strict');
const { clientOf, ok, scripted, until } = require('./support/scene');

it('nodes from the oldest release on are used', async () => {
  for (const version of ['1.1.0', '1.10.2', '1.2.0-rc1', '2.0.0']) {
    assert.equal((await clientOf(await scripted(ok, { version }), 20_000).get('c', 'k'))._id, 'k');
  }
});

it('an older node gets no request, and the error names both versions', async () => {
  for (const version of ['1.0.9', '0.3.0', '1', 'new', undefined]) {
    const node = await scripted(ok, { version });
    const db = clientOf(node, 20_000);
    db.create('c', {}).catch((error) => assert.equal(error.code, 'CLOSED'));
    await until(() => db.hosts[0].error !== null);
    const message = new RegExp(`has version '${version ?? ''}', and this client needs 1.1.0 or newer: upgrade the nodes first`);
    await assert.rejects(db.get('c', 'k', { timeoutMS: 1 }), { code: 'SERVER_SELECTION', message });
    assert.deepEqual(node.requests, []);
  }
});
