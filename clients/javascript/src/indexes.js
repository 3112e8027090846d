'use strict';

/** The indexes of a collection, and query plans. */

const { UnknownOutcomeError, ValidationError } = require('./errors');
const { checkMap, checkText } = require('./names');
const { refuseOptions } = require('./arguments');
const { checkObject } = require('./request');
const { toSort } = require('./sort');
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

class Indexes {
  #read;
  #write;

  /** @param {Function} read @param {Function} write the client's functions for sending requests */
  constructor(read, write) {
    this.#read = read;
    this.#write = write;
  }

  /**
   * Creates an index, or returns it if the same index exists.
   *
   * Resolves when the index is built, however long that takes. The node continues to build after the
   * `timeoutMS` of the call, which is an error, and with `wait: false`, which returns the `state` 'building'.
   * @returns {Promise<object>} the index as in `list`
   */
  async create(collection, keys, given) {
    const { name, unique, sparse, expireAfterSeconds, vector, text, collation, wait = true, ...rest } = checkObject(given);
    const { filters: ownFilters, partialFilterExpression, ...options } = rest;
    if (ownFilters) refuseOptions('createIndex', { partialFilterExpression }, ['partialFilterExpression'], 'it has filters');
    const filters = ownFilters ?? partialFilterExpression;
    if (typeof keys !== 'string' && !Array.isArray(keys)) checkMap(keys, 'The keys of an index');
    if (filters !== undefined) checkMap(filters, 'The filter of an index');
    if (vector !== undefined && typeof vector !== 'boolean') checkMap(vector, 'The vector of an index');
    if (text !== undefined && typeof text !== 'boolean') checkMap(text, 'The text options of an index');
    if (text) keys = textKeys(keys);
    for (;;) {
      const index = await this.#write('createIndex', Type.CREATE_INDEX, collection, options, INDEX_OPTIONS, (writer, operation) => {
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

  alter(collection, name, options) {
    return this.#write('alterIndex', Type.ALTER_INDEX, collection, options, ['expireAfterSeconds'], (writer) => {
      writer.name(checkText(name, 'name')).expireAfter(options.expireAfterSeconds);
    });
  }

  drop(collection, name, options) {
    return this.#write('dropIndex', Type.DROP_INDEX, collection, options, [], (writer) => {
      writer.name(checkText(name, 'name'));
    });
  }

  /** @returns {Promise<object[]>} */
  list(collection, options) {
    return this.#read('listIndexes', Type.LIST_INDEXES, collection, options, [], () => {}, (answer) => answer.indexes);
  }

  /** Runs a query and returns its plan and cost instead of the documents. */
  async explain(collection, filter, given) {
    const { sort, projection, limit, skip, hint, collation, ...options } = checkObject(given);
    const known = ['sort', 'projection', 'limit', 'skip', 'hint', 'collation'];
    return this.#read('explain', Type.EXPLAIN, collection, options, known, (writer) => {
      writer.filters(filter).sort(toSort(sort)).projection(projection);
      writer.limit(limit).skip(skip).hint(hint).collation(collation);
    });
  }
}

/** A node without text indexes ignores the option `text`, but refuses `{title: 'text'}`. */
function textKeys(keys) {
  if (typeof keys === 'string') return { [keys]: 'text' };
  return Array.isArray(keys) ? Object.fromEntries(keys.map((key) => typeof key === 'string' ? [key, 'text'] : key)) : keys;
}

/** Checks the stages of an aggregation. */
function checkPipeline(pipeline) {
  if (!Array.isArray(pipeline)) {
    throw new ValidationError('A pipeline must be an array of stages', { details: { field: 'pipeline' } });
  }
  return pipeline;
}

module.exports = { Indexes, checkPipeline };
