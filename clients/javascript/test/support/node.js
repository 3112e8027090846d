'use strict';

/** Nodes and clusters of Tests/e2e/rig/launcher.py, which kills them when this process exits. */

const { spawn } = require('node:child_process');
const path = require('node:path');
const { createInterface } = require('node:readline');

const root = path.resolve(__dirname, '../../../..');
/** Python with the packages for the tests, which test.sh installs. */
const python = path.join(root, '.venv-clients-javascript/bin/python');

let launcher;
const pending = [];

/** Sends a request to the launcher, and resolves to its results. */
async function launch(...request) {
  if (!launcher) {
    launcher = spawn(path.join(root, 'Tests/e2e/launcher.sh'), { stdio: ['pipe', 'pipe', 'inherit'] });
    launcher.unref();
    createInterface({ input: launcher.stdout })
      .on('line', (line) => pending.shift()(line))
      .on('close', () => pending.splice(0).forEach((resolve) => resolve('error\tthe launcher exited')));
  }
  // Only a pending request keeps this process alive.
  launcher.stdout.ref();
  launcher.stdin.write(`${request.join('\t')}\n`);
  const [status, ...results] = (await new Promise((resolve) => pending.push(resolve))).split('\t');
  if (pending.length === 0) launcher.stdout.unref();
  if (status !== 'ok') throw new Error(results[0]);
  return results;
}

class Node {
  constructor(address, directory) {
    Object.assign(this, { address, directory, port: Number(address.split(':')[1]) });
    for (const command of ['stop', 'kill', 'freeze', 'thaw']) this[command] = () => launch(command, address);
  }

  async start(...flags) {
    await launch('start', this.address, ...flags);
    return this;
  }
}

const createNode = async () => new Node(...await launch('node'));
const startNode = async (...flags) => (await createNode()).start(...flags);

/** Three members, of which the first is the leader. `settle` resolves to the current leader. */
async function startCluster() {
  const hosts = await launch('cluster');
  const nodes = hosts.map((address, i) => Object.assign(new Node(address), { name: `n${i + 1}` }));
  return {
    hosts,
    nodes,
    settle: async () => nodes[hosts.indexOf((await launch('settle', ...hosts))[0])],
    switchover: () => launch('switchover', ...hosts),
    kill: () => Promise.all(nodes.map((node) => node.kill())),
  };
}

module.exports = { launch, createNode, startNode, startCluster, root, python };
