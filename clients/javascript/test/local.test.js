'use strict';

/** `nexaclient/local`: starting a private node, failed starts, and the node's end with its owner. */

const { describe, it } = require('node:test');
const assert = require('node:assert/strict');
const { spawn } = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { setTimeout: sleep } = require('node:timers/promises');
const NexaClient = require('../src');
const { startNode } = require('../src/local');
const { program } = require('./support/child');

const ROOT = path.resolve(__dirname, '../../..');
const LOCAL = JSON.stringify(require.resolve('../src/local'));
const settings = { memory: '64MiB', threads: 1 };
process.env.NEXADB_BIN ??= path.join(ROOT, '.build/release/nexadb');

function scratch(t) {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'local test-'));
  t.after(() => fs.rmSync(folder, { recursive: true, force: true }));
  return folder;
}

function script(file, body = '') {
  fs.mkdirSync(path.dirname(file), { recursive: true });
  fs.writeFileSync(file, `#!/bin/sh\n${body}\n`, { mode: 0o755 });
  return file;
}

async function withCollection(url, use) {
  const db = new NexaClient(url);
  return await use(db.collection('c')).finally(() => db.disconnect());
}

/** Whether a process group has a member that is not a zombie. */
function hasMembers(group) {
  return fs.readdirSync('/proc').filter((name) => /^\d+$/.test(name)).some((pid) => {
    try {
      const [state, , memberOf] = fs.readFileSync(`/proc/${pid}/stat`, 'latin1').split(') ').pop().split(' ');
      return Number(memberOf) === group && state !== 'Z';
    } catch {
      return false;
    }
  });
}

async function endOfGroup(group) {
  const deadline = performance.now() + 45_000;
  while (hasMembers(group)) {
    assert.ok(performance.now() < deadline, 'the node or its watchdog is still running');
    await sleep(20);
  }
}

describe('a local node', () => {
  it('removes its temporary data when it stops', async () => {
    const node = await startNode({ settings: { ...settings, httpPort: 0, slowQueryValues: true } });
    await withCollection(node.url, (c) => c.insertOne({ _id: 'k', name: 'Ada' }));
    assert.match(await (await fetch(`${node.httpUrl}/collections/c/k`)).text(), /"name":"Ada"/);
    assert.ok(fs.existsSync(node.directory));
    await Promise.all([node.stop(), node.stop()]);
    assert.ok(!fs.existsSync(node.directory));
    assert.match(node.log, /memory 64MiB/);
    await endOfGroup(node.pid);
  });

  it("keeps a user's directory, and ignores the environment's settings", async (t) => {
    const directory = path.join(scratch(t), 'data');
    const source = `require(${LOCAL}).startNode(${JSON.stringify({ directory, settings })})
      .then((node) => new (require('nexaclient'))(node.url).collection('c').insertOne({ _id: 'k', n: 1 }))`;
    await program(source, { env: { NEXADB_CONFIG: '/no/such.conf', NEXADB_AUTH: 'on' } });
    // The program's exit has waited for its node, so the directory is free.
    const node = await startNode({ directory, settings });
    await assert.rejects(startNode({ directory, settings }), {
      name: 'LocalNodeError',
      message: /exited with status[^]*local test-/,
    });
    await assert.rejects(startNode({ port: node.port, settings }), /in use/);
    assert.equal((await withCollection(node.url, (c) => c.findOne({ _id: 'k' }))).n, 1);
    await node.stop();
    assert.match(node.log, /stopped/);
  });

  it('names the cause of a failed start', async (t) => {
    const cases = [
      [{ settings: { memory: 'plenty' } }, 'LocalNodeError', /plenty/],
      [{ binary: '/no/nexadb' }, 'LocalNodeError', /binary is '\/no\/nexadb'/],
      [{ binary: script(path.join(scratch(t), 'silent'), 'exec sleep 600'), timeoutMS: 100 }, 'LocalNodeError', /within 100 ms/],
      [{ memory: '1GiB' }, 'ConfigurationError', /unknown option 'memory'/],
      [{ settings: { dataDir: 'data' } }, 'ConfigurationError', /'directory'/],
      [{ settings: { httpConsole: false } }, 'ConfigurationError', /'httpConsole'/],
      [{ directory: '' }, 'ConfigurationError', /'directory'/],
      [{ port: '1' }, 'ConfigurationError', /'port'/],
      [{ timeoutMS: 0 }, 'ConfigurationError', /'timeoutMS'/],
      ['./data', 'ConfigurationError', /'options'/],
    ];
    for (const [options, name, message] of cases) await assert.rejects(startNode(options), { name, message });
  });

  it('finds the binary in its package, or else on the PATH', async (t) => {
    const folder = fs.realpathSync(scratch(t));
    const source = `process.chdir(${JSON.stringify(folder)}); console.log(require(${LOCAL}).findBinary())`;
    const find = async () => (await program(source, { env: { NEXADB_BIN: '', PATH: folder } })).out.trim();
    await assert.rejects(find(), /npm install/);
    for (const place of ['nexadb', 'node_modules/nexadb-server/bin/nexadb']) {
      const binary = script(path.join(folder, place));
      assert.equal(await find(), binary);
    }
  });

  const start = `require(${LOCAL}).startNode(${JSON.stringify({ settings })})`;
  const inWorker = JSON.stringify(`${start}.then((node) => require('fs').writeFileSync('started', JSON.stringify(node)))`);
  const starts = {
    'the main thread': `${start}.then((node) => console.log(JSON.stringify(node)))`,
    'a worker that has ended': `new (require('worker_threads').Worker)(${inWorker}, { eval: true })
      .on('exit', () => console.log(require('fs').readFileSync('started', 'utf8')))`,
  };
  for (const [origin, source] of Object.entries(starts)) {
    for (const ending of ['exit', 'SIGKILL']) {
      it(`from ${origin} ends at its owner's ${ending}`, { timeout: 120_000 }, async (t) => {
        const folder = scratch(t);
        const options = { cwd: folder, env: { ...process.env, TMPDIR: folder }, stdio: ['pipe', 'pipe', 'inherit'] };
        const owner = spawn(process.execPath, ['--eval', `process.stdin.resume(); ${source}`], options);
        t.after(() => owner.kill('SIGKILL'));
        const node = JSON.parse((await once(owner.stdout, 'data'))[0]);
        await withCollection(node.url, (c) => c.insertOne({ n: 1 }));
        assert.ok(hasMembers(node.pid) && fs.existsSync(node.directory));
        if (ending === 'exit') owner.stdin.end();
        else owner.kill(ending);
        await endOfGroup(node.pid);
        assert.deepEqual(fs.readdirSync(folder).filter((name) => name !== 'started'), []);
      });
    }
  }

  it("passes the manual's test", async (t) => {
    const folder = scratch(t);
    fs.mkdirSync(path.join(folder, 'node_modules'));
    fs.symlinkSync(path.resolve(__dirname, '..'), path.join(folder, 'node_modules/nexaclient'));
    const [, example] = /^```mjs\n([^]*?)^```/m.exec(fs.readFileSync(path.join(ROOT, 'docs/using/testing.md'), 'utf8'));
    fs.writeFileSync(path.join(folder, 'example.mjs'), example);
    const source = `import(${JSON.stringify(path.join(folder, 'example.mjs'))})`;
    assert.match((await program(source, { env: { NODE_TEST_CONTEXT: undefined } })).out, /pass 1\n/);
  });
});
