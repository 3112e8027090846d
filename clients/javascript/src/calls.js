'use strict';

/** What the generated methods of `Administration` need beyond a read or a write: one node, a named database, or two databases. */

const { formatHost, readHost } = require('./address');
const { refuseOptions } = require('./arguments');
const { MovedError, ValidationError } = require('./errors');
const { encode, decode } = require('./msgpack');
const { checkMap, checkName, checkText } = require('./names');
const { checkObject, checkOptions } = require('./request');
const { Type } = require('./wire/protocol');

/** How often a request that names two databases follows the first. */
const MOVES_MAX = 8;
const nodeOptions = new Set(['signal', 'timeoutMS', 'traceparent']);

/**
 * Sends a request to `options.node`, by default the leader, and returns the response with the address of its `node`.
 * @param {object} sender @param {string} name @param {number} type @param {object} options @param {string[]} more
 * @param {(builder: object) => void} fill @param {(answer: object, node: string) => unknown} [result]
 */
async function askNode(sender, name, type, options, more, fill, result = (answer, node) => ({ ...answer, node })) {
  checkOptions(options, nodeOptions, ['node', ...more]);
  const operation = nodeOperation(sender, name, type, options, fill);
  operation.result = (answer) => result(answer, operation.host.address);
  const dispatcher = sender.open();
  // A deposed leader would serve the request, so its role is confirmed first.
  if (operation.node === null && dispatcher.topology.primary?.role === 'leader') {
    const { signal, timeoutMS } = operation;
    const startedAt = performance.now();
    const status = nodeOperation(sender, name, Type.STATUS, { signal, timeoutMS }, () => {});
    const { role_in_cluster: role = 'leader', replication } = await dispatcher.run(status);
    if (role !== 'leader') status.host.deposed(replication?.leader || null);
    if (timeoutMS > 0) operation.timeoutMS = Math.max(1, Math.ceil(startedAt + timeoutMS - performance.now()));
  }
  return await dispatcher.run(operation);
}

function nodeOperation(sender, name, type, options, fill) {
  const operation = sender.readOperation(name, type, options.collection, options, fill);
  operation.readPreference = 'primary';
  if (options.collection === undefined && options.database === undefined) operation.database = null;
  if (options.node !== undefined) operation.node = formatHost(readHost(checkText(options.node, 'node')));
  return operation;
}

/** The result of `listOperations`. Each entry has its node, so that `killOperation` finds it. */
function withNodes(answer, node) {
  return { ...answer, operations: answer.operations.map((entry) => ({ ...entry, node })) };
}

/** The options of a call whose first argument is its database. @param {string} name @param {unknown} database */
function inDatabase(name, database, options) {
  if (checkObject(options).database !== database) refuseOptions(name, options, ['database'], 'its first argument names it');
  return { ...options, database: checkName(database, 'database') };
}

/**
 * `sender.write` for a request that may name a `second` database. Without a directory, only the
 * configured cluster redirects every name; another would create that database.
 */
async function writeAcross(sender, second, name, type, collection, options, more, fill) {
  const { database = sender.database, signal, timeoutMS } = checkObject(options);
  if (second === undefined || second === database) return await sender.write(name, type, collection, options, more, fill);
  const home = sender.open();
  for (let count = 1;; count++) {
    if (home.ownerOf(database) !== home && !await areTogether(sender, [database, second], { signal, timeoutMS })) {
      throw new MovedError(`The databases '${database}' and '${second}' are on different clusters`, { details: { database } });
    }
    try {
      return await sender.write(name, type, collection, options, more, (writer, operation) => {
        fill(writer);
        operation.followsMoves = false;
      });
    } catch (error) {
      if (error.code !== 'MOVED' || error.details.database !== database || count >= MOVES_MAX) throw error;
    }
  }
}

/** Asks whether one cluster has both databases, or has a directory and checks that itself. A refusal also comes from the owner. */
async function areTogether(sender, [first, second], options) {
  const home = sender.open();
  const locate = async (database) => {
    const all = { ...options, database, readPreference: 'primaryPreferred' };
    await sender.read('listCollections', Type.LIST_COLLECTIONS, undefined, all, [], () => {}).catch((error) => {
      if (error.code !== 'NO_SUCH_DATABASE' && error.code !== 'FORBIDDEN') throw error;
    });
    return home.ownerOf(database);
  };
  const one = await locate(first);
  if (one.topology.hasDirectory) return true;
  const other = await locate(second);
  if (one === other || other !== home) return one === other;
  // A redirect may have named the configured cluster by other addresses.
  one.forget(first);
  return await locate(first) === home;
}

/** A node of release 1.1.0 takes an empty map for all databases, and encoding omits undefined entries. */
function checkGrants(databases) {
  if (databases === undefined || databases === null) return databases;
  if (Object.keys(decode(encode(checkMap(databases, 'The option databases')))).length > 0) return databases;
  throw new ValidationError('databases must name at least one database', { details: { field: 'databases' } });
}

module.exports = { askNode, withNodes, inDatabase, writeAcross, areTogether, checkGrants };
