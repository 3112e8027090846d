'use strict';

/**
 * Resolves host names. Node runs lookups on half of its thread pool, by default two at a time, and
 * cannot cancel them. So all connections share the lookup that is in flight for their name:
 * otherwise the attempts to reach one slow name would block every other. No result is cached.
 */

const dns = require('node:dns');

/** @type {Map<string, Function[]>} */
const waiting = new Map();

/**
 * `dns.lookup`, for the option `lookup` of a socket.
 * @param {string} host @param {import('node:dns').LookupOptions} options @param {Function} callback
 * @returns {void}
 */
function lookup(host, options, callback) {
  const key = JSON.stringify([host, options]);
  if (waiting.has(key)) {
    waiting.get(key).push(callback);
    return;
  }
  const callbacks = [callback];
  waiting.set(key, callbacks);
  try {
    dns.lookup(host, options, (...result) => {
      waiting.delete(key);
      for (const each of callbacks) each(...result);
    });
  } catch (error) {
    waiting.delete(key);
    throw error;
  }
}

module.exports = { lookup };
