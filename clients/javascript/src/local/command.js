'use strict';

/** The binary, flags and environment of a local node. */

const fs = require('node:fs');
const path = require('node:path');
const { inspect } = require('node:util');
const { NexaError, ConfigurationError } = require('../errors');

const HOST = '127.0.0.1';
const FIXED = new Map([
  ['data-dir', "use the option 'directory'"],
  ['port', "use the option 'port'"],
  ['host', `it listens on ${HOST}`],
]);

/** A local node could not be found, started or stopped. */
class LocalNodeError extends NexaError {
  static code = 'LOCAL_NODE';
}

function isExecutable(file) {
  try {
    fs.accessSync(file, fs.constants.X_OK);
    return fs.statSync(file).isFile();
  } catch {
    return false;
  }
}

/** Resolves a command as a shell does: on the PATH, unless it contains a slash. */
function which(command) {
  const folders = command.includes('/') ? ['.'] : (process.env.PATH ?? '').split(path.delimiter).filter(Boolean);
  return folders.map((folder) => path.resolve(folder, command)).find(isExecutable);
}

/** Also searches from the application, because a linked client is outside its node_modules. */
function packagedBinary() {
  try {
    const paths = [__dirname, path.dirname(path.resolve(process.argv[1] ?? '.')), process.cwd()];
    return which(require.resolve('nexadb-server/bin/nexadb', { paths }));
  } catch (error) {
    if (error.code === 'MODULE_NOT_FOUND') return undefined;
    throw error;
  }
}

/** Returns `binary`, or else the first of: NEXADB_BIN, the package nexadb-server, the PATH. */
function findBinary(binary) {
  const [origin, named] = binary === undefined ? ['NEXADB_BIN', process.env.NEXADB_BIN || undefined] : ['binary', binary];
  const found = named === undefined ? packagedBinary() ?? which('nexadb') : typeof named === 'string' && which(named);
  if (found) return found;
  if (named !== undefined) throw new LocalNodeError(`${origin} is ${inspect(named)}, which is not an executable file`);
  throw new LocalNodeError(
    "the nexadb binary was not found: install the server's package (npm install ./nexadb-server-*.tgz), " +
      'put nexadb on the PATH, or set NEXADB_BIN',
  );
}

/** `maxFrame: '1MiB'` becomes `--max-frame=1MiB`. The node validates names and values. */
function flagsOf(settings) {
  return Object.entries(settings).filter(([, value]) => value !== undefined).map(([key, value]) => {
    const name = key.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
    if (FIXED.has(name)) throw new ConfigurationError(`'${key}' is not a setting of a local node: ${FIXED.get(name)}`);
    if (value === true) return `--${name}`;
    if (typeof value === 'string' || typeof value === 'number') return `--${name}=${value}`;
    throw new ConfigurationError(`'${key}' must be a string, a number or true, not ${inspect(value)}`);
  });
}

/** This process's variables, without those that configure a node or address systemd. */
function environment() {
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(NEXADB_|NOTIFY_SOCKET$)/.test(name)));
}

module.exports = { HOST, LocalNodeError, findBinary, flagsOf, environment };
