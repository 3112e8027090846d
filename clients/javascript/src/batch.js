'use strict';

/** Converts the operations of a batch to the fields of the protocol, and its failures to errors. */

const { checkMap, checkKey } = require('./names');
const { checkOptions, checkRevision } = require('./request');
const { checkFilter, checkUpdate } = require('./filter');
const { ValidationError, BulkWriteError, errorFromAnswer } = require('./errors');

const FIELDS = new Set(['op', 'collection', 'key', 'data', 'updates', 'upsert', 'filters', 'ifMatch']);

/** Converts `{op: 'create' | 'put' | 'update' | 'delete', ...}`. Updates and deletes need a key. */
function toOperation(operation, ignoreUndefined) {
  checkOptions(checkMap(operation, 'An operation'), FIELDS, []);
  const { ifMatch: _, ...rest } = operation;
  // A put with an undefined key would create another document instead of replacing one.
  const isKeyLost = rest.op === 'put' && 'key' in rest && !ignoreUndefined && rest.data?._id === undefined;
  if (rest.key !== undefined || rest.op === 'update' || rest.op === 'delete' || isKeyLost) rest.key = checkKey(rest.key);
  if (rest.op === 'update') checkUpdate(rest.updates, ignoreUndefined);
  if ('filters' in rest && !(ignoreUndefined && rest.filters === undefined)) {
    checkFilter(rest.filters, ignoreUndefined, "The guard 'filters' of an operation");
  }
  const revision = checkRevision(operation, ignoreUndefined);
  if (revision !== undefined) rest.if_match = revision;
  if (rest.op === 'create' && (revision !== undefined || rest.filters !== undefined)) {
    throw new ValidationError('A create operation takes no filters or ifMatch: there is no document to check');
  }
  return rest;
}

/** An entry of `BulkWriteError.errors`. @param {number} index @param {NexaError} cause */
function failureOf(index, cause) {
  return { index, code: cause.code, message: cause.message, outcome: cause.outcome, cause };
}

/** The failed items in the response to a batch that is not atomic. */
function failuresOf(answer) {
  return (answer.errors ?? []).map(({ index, ...refusal }) => failureOf(index, errorFromAnswer(refusal)));
}

/**
 * The error of a call of which some items failed.
 * @param {object[]} errors of `failureOf` @param {object} result @param {boolean} hasWritten
 */
function partialFailure(errors, result, hasWritten) {
  const [{ index, message, cause }] = errors;
  const outcome = hasWritten || errors.some((error) => error.outcome !== 'none') ? 'unknown' : 'none';
  const others = errors.length > 1 ? `, and at least ${errors.length - 1} more` : '';
  return new BulkWriteError(`Item ${index} failed${others}: ${message}`, { errors, result, cause, outcome });
}

/** Returns the response to a batch, or throws if an item has failed. */
function checkBatch(answer) {
  const errors = failuresOf(answer);
  if (errors.length > 0) throw partialFailure(errors, answer, answer.count > 0);
  return answer;
}

module.exports = { toOperation, failureOf, failuresOf, partialFailure, checkBatch };
