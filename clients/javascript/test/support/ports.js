'use strict';

/**
 * Ports that stay free while their server is down. NEXA_TEST_PORTS=FIRST-LAST names a private block
 * below the ephemeral range. Test files run in several processes, so each locks a slice of the
 * block by listening on its first port until it exits.
 */

const net = require('node:net');

const SLICE = 20;
const block = process.env.NEXA_TEST_PORTS?.split('-').map(Number);
let slice;
let turn = 0;

/** Resolves to a server on the port, or to null if the port is in use. */
function listen(port) {
  return new Promise((resolve) => {
    const server = net.createServer((socket) => socket.destroy());
    server.once('error', () => resolve(null)).listen(port, '127.0.0.1', () => resolve(server));
  });
}

const close = (server) => new Promise((resolve) => server.close(resolve));

async function lockSlice() {
  for (let first = block[0]; first + SLICE - 1 <= block[1]; first += SLICE) {
    if ((await listen(first))?.unref()) return first;
  }
  throw new Error('other test processes hold all of NEXA_TEST_PORTS');
}

/** The next free port of this process; without a block 0, which lets the kernel choose. */
async function nextPort() {
  if (!block) return 0;
  const first = await (slice ??= lockSlice());
  for (let tried = 1; tried < SLICE; tried++) {
    const port = first + 1 + (turn++ % (SLICE - 1));
    const probe = await listen(port);
    if (probe) return close(probe).then(() => port);
  }
  throw new Error(`the ${SLICE} ports from ${first} are in use`);
}

/** Ports for nodes that name each other before they start. */
async function freePorts(count) {
  const servers = await Promise.all(Array.from({ length: count }, () => nextPort().then(listen)));
  const ports = servers.map((server) => server.address().port);
  await Promise.all(servers.map(close));
  return ports;
}

module.exports = { freePorts, nextPort };
