'use strict';

/** `nexaclient/local`: a private node that ends with the process that started it. */

const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');
const { inspect } = require('node:util');
const { ConfigurationError } = require('../errors');
const { HOST, LocalNodeError, findBinary, flagsOf } = require('./command');
const { NodeProcess } = require('./process');

function check(isValid, name, expected, value) {
  if (!isValid) throw new ConfigurationError(`'${name}' must be ${expected}, not ${inspect(value)}`);
}

function isPlainObject(value) {
  return Object.prototype.toString.call(value) === '[object Object]';
}

/** Starts a node on 127.0.0.1, and resolves when it accepts connections. */
async function startNode(options = {}) {
  check(isPlainObject(options), 'options', 'an object', options);
  const { directory, port = 0, binary, timeoutMS = 60_000, settings = {}, ...others } = options;
  const [unknown] = Object.keys(others);
  if (unknown) throw new ConfigurationError(`unknown option '${unknown}': use directory, port, binary, timeoutMS or settings`);
  check(directory === undefined || (typeof directory === 'string' && directory !== ''), 'directory', 'a path', directory);
  check(Number.isInteger(port) && port >= 0 && port <= 65535, 'port', 'an integer from 0 to 65535', port);
  check(typeof timeoutMS === 'number' && timeoutMS > 0, 'timeoutMS', 'a positive number', timeoutMS);
  check(isPlainObject(settings), 'settings', 'an object', settings);

  // The last occurrence of a flag wins.
  const command = [findBinary(binary), 'serve', `--host=${HOST}`, `--port=${port}`, '--admin-port=off', ...flagsOf(settings)];
  const data = path.resolve(directory ?? fs.mkdtempSync(path.join(os.tmpdir(), 'nexadb-')));
  const temporary = directory === undefined ? data : undefined;
  try {
    const child = new NodeProcess([...command, `--data-dir=${data}`], temporary);
    return localNode(child, data, await child.waitUntilListening(timeoutMS));
  } catch (error) {
    if (temporary) fs.rmSync(temporary, { recursive: true, force: true });
    throw error;
  }
}

function localNode(child, directory, startLine) {
  const port = Number(/ listening on [\d.]+:(\d+)/.exec(startLine)[1]);
  let stopping;
  return {
    url: `nexadb://${HOST}:${port}`,
    httpUrl: /, HTTP on (https?:\/\/[^\s,/]+)/.exec(startLine)?.[1],
    port,
    directory,
    pid: child.pid,
    get log() {
      return child.log;
    },
    stop: () => stopping ??= child.stop(),
  };
}

module.exports = { startNode, findBinary, LocalNodeError };
