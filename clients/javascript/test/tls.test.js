'use strict';

/** TLS with a node, and with a server of Node.js in front of one: which certificates the client accepts and which it refuses. */

const { describe, it, before, after } = require('node:test');
const assert = require('node:assert/strict');
const { execFileSync } = require('node:child_process');
const { mkdtempSync, readFileSync, rmSync } = require('node:fs');
const net = require('node:net');
const { tmpdir } = require('node:os');
const path = require('node:path');
const tls = require('node:tls');
const { NexaClient, ServerSelectionError, ConfigurationError } = require('..');
const { program } = require('./support/child');
const { startNode } = require('./support/node');

/** A server that decrypts TLS and forwards the bytes to the node. */
async function front(node, options) {
  const server = tls.createServer(options, (socket) => {
    const inner = net.connect(node.port, '127.0.0.1');
    for (const [one, other] of [[socket, inner], [inner, socket]]) {
      one.on('error', () => other.destroy());
      one.pipe(other);
    }
  });
  server.on('tlsClientError', () => {});
  await new Promise((resolve) => {
    server.listen(0, '127.0.0.1', resolve);
  });
  return { port: server.address().port, address: `127.0.0.1:${server.address().port}`, stop: () => server.close() };
}

describe('TLS', () => {
  let node;
  let proxy;
  let old;
  const files = {};
  before(async () => {
    node = await startNode();
    for (const name of ['cert', 'key', 'other', 'otherKey']) files[name] = path.join(node.directory, `${name}.pem`);
    for (const [key, certificate] of [[files.key, files.cert], [files.otherKey, files.other]]) {
      execFileSync('openssl', [
        'req',
        '-x509',
        '-newkey',
        'ec',
        '-pkeyopt',
        'ec_paramgen_curve:prime256v1',
        '-nodes',
        '-keyout',
        key,
        '-out',
        certificate,
        '-days',
        '2',
        '-subj',
        '/CN=localhost',
        '-addext',
        'subjectAltName=DNS:localhost,IP:127.0.0.1',
      ], { stdio: 'ignore' });
    }
    const keys = { cert: readFileSync(files.cert), key: readFileSync(files.key) };
    proxy = await front(node, { ...keys, minVersion: 'TLSv1.3' });
    old = await front(node, { ...keys, maxVersion: 'TLSv1.2' });
  });
  after(async () => {
    proxy?.stop();
    old?.stop();
    await node?.kill();
  });

  it('carries everything, to a node whose certificate is vouched for', async () => {
    const db = new NexaClient(`nexadbs://${proxy.address}/?tlsCAFile=${encodeURIComponent(files.cert)}`);
    try {
      await db.create('c', { _id: 'k', text: 'x'.repeat(100_000) });
      assert.equal((await db.get('c', 'k')).text.length, 100_000);
      assert.equal((await Promise.all(Array.from({ length: 5 }, () => db.get('c', 'k')))).length, 5);
    } finally {
      await db.disconnect();
    }
  });

  it('is what a node with a certificate speaks, and checks in turn who comes', async () => {
    const more = ['--tls-cert', files.cert, '--tls-key', files.key];
    const trusting = await startNode(...more);
    const strict = await startNode(...more, '--tls-ca', files.other);
    try {
      const ca = `tlsCAFile=${encodeURIComponent(files.cert)}`;
      const db = new NexaClient(`nexadbs://${trusting.address}/?${ca}`);
      await db.create('c', { _id: 'k', text: 'x'.repeat(300_000) });
      assert.equal((await db.get('c', 'k')).text.length, 300_000);
      await db.disconnect();
      const stranger = new NexaClient(`nexadbs://${strict.address}/?${ca}`, { serverSelectionTimeoutMS: 1500 });
      await assert.rejects(stranger.ping(), ServerSelectionError);
      await stranger.disconnect();
      const own = `tlsCertFile=${encodeURIComponent(files.other)}&tlsKeyFile=${encodeURIComponent(files.otherKey)}`;
      const known = new NexaClient(`nexadbs://${strict.address}/?${ca}&${own}`);
      await known.ping();
      await known.disconnect();
    } finally {
      await Promise.all([trusting.kill(), strict.kill()]);
    }
  });

  it('says why it does not trust a node', async () => {
    for (const tlsCAFile of [files.other, undefined]) {
      const db = new NexaClient({ host: '127.0.0.1', port: proxy.port, tls: true, tlsCAFile, serverSelectionTimeoutMS: 1500 });
      await assert.rejects(
        db.ping(),
        (error) => error instanceof ServerSelectionError && /self.signed|certificate/i.test(error.message),
      );
      await db.disconnect();
    }
  });

  it('trusts anybody only where it is told so, with a warning', async () => {
    const db = new NexaClient(`nexadbs://${proxy.address}/?tlsInsecure=true`);
    assert.equal(db.warnings.length, 1);
    await db.ping();
    await db.disconnect();
  });

  it('is not fallen back from', async () => {
    const db = new NexaClient({ host: '127.0.0.1', port: proxy.port, serverSelectionTimeoutMS: 1500 });
    await assert.rejects(db.ping(), ServerSelectionError);
    await db.disconnect();
  });

  it('is version 1.3 or nothing', async () => {
    const db = new NexaClient(`nexadbs://${old.address}/?tlsInsecure=true`, { serverSelectionTimeoutMS: 1500 });
    await assert.rejects(db.ping(), ServerSelectionError);
    await db.disconnect();
  });

  it('is turned on by each of its options, which contradict tls: false', async () => {
    const own = { tlsCertFile: files.other, tlsKeyFile: files.otherKey };
    for (const options of [{ tlsCAFile: files.cert }, own, { tlsServerName: 'localhost' }, { tlsInsecure: true }]) {
      const refusal = { code: 'CONFIGURATION', message: new RegExp(Object.keys(options)[0]) };
      assert.equal(new NexaClient(options).options.tls, true);
      assert.throws(() => new NexaClient({ ...options, tls: false }), refusal);
      assert.throws(() => new NexaClient('nexadb://localhost/?tls=false', options), refusal);
    }
    assert.throws(() => new NexaClient('nexadbs://localhost', { tls: false }), ConfigurationError);
    assert.equal(new NexaClient({ tlsInsecure: false }).options.tls, false);
    const db = new NexaClient(`nexadb://${proxy.address}`, { tlsCAFile: files.cert });
    await db.ping().finally(() => db.disconnect());
  });

  it('says which file it cannot read', () => {
    assert.throws(
      () => new NexaClient('nexadbs://localhost/?tlsCAFile=/nowhere/ca.pem'),
      (error) => error instanceof ConfigurationError && error.message.includes('/nowhere/ca.pem'),
    );
  });
});

it("the security level of Node's cipher list is raised, but never lowered", async (t) => {
  const directory = mkdtempSync(path.join(tmpdir(), 'nexa-'));
  t.after(() => rmSync(directory, { recursive: true }));
  function load(bits, level) {
    const [tlsKeyFile, tlsCertFile] = ['key', 'cert'].map((name) => path.join(directory, name));
    const request = ['req', '-x509', '-nodes', '-subj', '/CN=app', '-newkey', `rsa:${bits}`];
    execFileSync('openssl', [...request, '-keyout', tlsKeyFile, '-out', tlsCertFile], { stdio: 'ignore' });
    const env = { NODE_OPTIONS: `--tls-cipher-list=DEFAULT:@SECLEVEL=${level}` };
    return program(`new (require('nexaclient'))(${JSON.stringify({ tlsKeyFile, tlsCertFile })})`, { env });
  }
  await load(2048, 1);
  await assert.rejects(load(1024, 1), /key too small/);
  await assert.rejects(load(2048, 3), /key too small/);
});
