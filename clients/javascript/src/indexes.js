'use strict';

/** The creation of an index, which waits for its build. */

const { UnknownOutcomeError } = require('./errors');
const { checkMap } = require('./names');
const { refuseOptions } = require('./arguments');
const { checkObject } = require('./request');
const { Type } = require('./wire/protocol');

/** How long the node may wait for a build before it reports the progress. The node's own limit is shorter. */
const WAIT_MS = 0x7fff_ffff;
const INDEX_OPTIONS = [
  'name',
  'unique',
  'sparse',
  'filters',
  'partialFilterExpression',
  'expireAfterSeconds',
  'vector',
  'text',
  'collation',
  'wait',
];

/**
 * Creates an index, or returns it if the same index exists.
 *
 * Resolves when the index is built, however long that takes. The node continues to build after the
 * `timeoutMS` of the call, which is an error, and with `wait: false`, which returns the `state` 'building'.
 * @returns {Promise<object>} the index as in `listIndexes`
 */
async function createIndex(sender, collection, keys, given) {
  const { name, unique, sparse, expireAfterSeconds, vector, text, collation, wait = true, ...rest } = checkObject(given);
  const { filters: ownFilters, partialFilterExpression, ...options } = rest;
  if (ownFilters) refuseOptions('createIndex', { partialFilterExpression }, ['partialFilterExpression'], 'it has filters');
  const filters = ownFilters ?? partialFilterExpression;
  if (typeof keys !== 'string' && !Array.isArray(keys)) checkMap(keys, 'The keys of an index');
  if (filters !== undefined) checkMap(filters, 'The filter of an index');
  if (vector !== undefined && typeof vector !== 'boolean') checkMap(vector, 'The vector of an index');
  if (text !== undefined && typeof text !== 'boolean') checkMap(text, 'The text options of an index');
  if (text && typeof keys === 'string') keys = [keys];
  for (;;) {
    const index = await sender.write('createIndex', Type.CREATE_INDEX, collection, options, INDEX_OPTIONS, (writer, operation) => {
      writer.keys(keys).name(name).unique(unique).sparse(sparse).collation(collation);
      if (filters !== undefined) writer.filters(filters);
      writer.expireAfter(expireAfterSeconds).wait(wait ? undefined : false);
      // An empty map is a vector index with the defaults of the node.
      writer.vector(vector === true ? {} : vector || undefined);
      writer.text(text === true ? {} : text || undefined);
      operation.partMS = WAIT_MS;
    });
    if (index.state !== 'building' || !wait) return index;
    if (options.timeoutMS > 0) {
      throw new UnknownOutcomeError(`The index ${index.name} was not built in time; the node continues`, { timeout: true });
    }
  }
}

module.exports = { createIndex };
