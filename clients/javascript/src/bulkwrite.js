'use strict';

/**
 * `bulkWrite` of a collection. Consecutive inserts share a request, and every other operation is a
 * change by filter of its own: only those responses tell what matched and what changed.
 */

const { NexaError, ValidationError, BulkWriteError } = require('./errors');
const { checkMap } = require('./names');
const { checkTarget, checkUpdate, updatesOf, replacementOf } = require('./filter');
const { noOptions, checkOptions } = require('./request');
const { failureOf, partialFailure } = require('./batch');

const FIELDS = new Map([
  ['insertOne', ['document']],
  ['updateOne', ['filter', 'update', 'upsert', 'hint', 'collation', 'sort', 'anyOrder']],
  ['updateMany', ['filter', 'update', 'upsert', 'hint', 'collation']],
  ['replaceOne', ['filter', 'replacement', 'upsert', 'hint', 'collation', 'sort', 'anyOrder']],
  ['deleteOne', ['filter', 'hint', 'collation', 'anyOrder']],
  ['deleteMany', ['filter', 'hint', 'collation']],
]);
/** Errors that concern one operation, after which an unordered list continues. */
const OPERATION_ERRORS = new Set([
  'BAD_FILTER',
  'BAD_REQUEST',
  'BAD_UPDATE',
  'CONFLICT',
  'DUPLICATE',
  'NO_SUCH_INDEX',
  'TOO_LARGE',
]);
const INSERT_COUNT_MAX = 1000;

/** Checks an operation. @returns {{name: string, document?: object, filter?: object, change?: object | null, own?: object}} */
function toWrite(operation, options) {
  const [[name, argument] = [], ...more] = Object.entries(checkMap(operation, 'An operation of bulkWrite'));
  if (more.length > 0 || !FIELDS.has(name)) {
    const known = [...FIELDS.keys()].join(', ');
    throw new ValidationError(`bulkWrite supports ${known}, one in each entry: ${Object.keys(operation).join(', ')}`);
  }
  checkOptions(argument, noOptions, FIELDS.get(name));
  const { document, filter, update, replacement, ...own } = argument;
  if (name === 'insertOne') return { name, document: checkMap(document, 'The document of insertOne') };
  const write = { name, filter: checkTarget(filter, name, options), change: null, own };
  // `{_id: undefined}` with ignoreUndefined must not become the first document.
  if (Object.hasOwn(filter, '_id') && (filter._id ?? '') === '') {
    throw new ValidationError(`${name} in bulkWrite has no value for _id`);
  }
  if (name === 'replaceOne') write.change = { data: replacementOf(replacement, name) };
  if (name.startsWith('update')) write.change = { updates: checkUpdate(updatesOf(update), options.ignoreUndefined === true) };
  return write;
}

/**
 * Sends the writes in order. Failed operations cause a `BulkWriteError`. An error that ends the
 * whole list is thrown as it is, with `index` and `result`.
 */
async function writeEach(client, byFilter, collection, writes, ordered, options) {
  const result = { ids: [], count: 0, insertedCount: 0, matchedCount: 0, modifiedCount: 0, deletedCount: 0, upsertedIds: {} };
  const errors = [];
  const finish = () => Object.assign(result, { upsertedCount: Object.keys(result.upsertedIds).length });
  const add = ({ change }, matched, modified) => {
    if (change === null) result.deletedCount += matched;
    else [result.matchedCount, result.modifiedCount] = [result.matchedCount + matched, result.modifiedCount + modified];
  };
  const addInserts = ({ ids, count }) => {
    result.ids.push(...ids);
    result.count += count;
    result.insertedCount += count;
  };
  for (let index = 0, end = 1; index < writes.length && !(ordered && errors.length > 0); index = end++) {
    const write = writes[index];
    try {
      if (write.name === 'insertOne') {
        while (writes[end]?.name === 'insertOne' && end - index < INSERT_COUNT_MAX) end++;
        const documents = writes.slice(index, end).map(({ document }) => document);
        const mode = byFilter.isTransaction ? { atomic: true } : { atomic: false, ordered };
        addInserts(await client.batchWrite(collection, documents, { ...options, ...mode }));
        continue;
      }
      const request = [write.name, collection, write.filter, write.change, { ...options, ...write.own }];
      const done = await (write.name.endsWith('Many') ? byFilter.changeAll(...request) : byFilter.changeOne(...request));
      add(write, done.deleted ?? done.matched, done.modified);
      const upserted = done.upsertedId ?? done.upserted_id;
      if (upserted !== undefined) result.upsertedIds[index] = upserted;
      result.count++;
    } catch (error) {
      if (byFilter.isTransaction || !(error instanceof NexaError)) throw error;
      if (error.changedCount > 0) add(write, error.changedCount, error.modifiedCount);
      if (error instanceof BulkWriteError) {
        addInserts(error.result);
        for (const failure of error.errors) errors.push({ ...failure, index: index + failure.index });
      } else if (write.name !== 'insertOne' && OPERATION_ERRORS.has(error.code)) {
        errors.push(failureOf(index, error));
      } else {
        if (index > 0) error.outcome = 'unknown';
        throw Object.assign(error, { index, errors, result: finish() });
      }
    }
  }
  if (errors.length === 0) return finish();
  throw partialFailure(errors, finish(), result.count > 0);
}

module.exports = { toWrite, writeEach };
