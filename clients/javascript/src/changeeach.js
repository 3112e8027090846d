'use strict';

/**
 * Continues an `updateMany` that the node has stopped at a document to which the update cannot be
 * applied. The remaining documents are changed by key, so that a failure affects only its own.
 */

const { NexaError, BulkWriteError } = require('./errors');
const { rangesAfter } = require('./names');
const { partialFailure } = require('./batch');

/** The errors that are kept for the `BulkWriteError`. */
const ERRORS_KEPT = 1000;

/**
 * Updates the matches that an earlier attempt did not reach. The filter is each write's guard,
 * because a document can stop matching after it was found.
 * @param {{changedCount?: number, modifiedCount?: number, startAfter?: Key}} before that attempt's progress
 * @returns {Promise<{matched: number, modified: number, upsertedId: null}>} the counts of both attempts
 */
async function changeEach(client, collection, filter, updates, options, before) {
  const { changedCount = 0, modifiedCount = 0, startAfter = options.startAfter } = before;
  const { timeoutMS, signal, database, hint: _, upsert: _upsert, startAfter: _startAfter, ...common } = options;
  const { traceparent } = common;
  const errors = [];
  let failed = 0;
  const onError = (error) => {
    if (error.code !== 'CONFLICT' && failed++ < ERRORS_KEPT) errors.push(error);
  };
  const rests = startAfter === undefined ? [filter] : rangesAfter(startAfter).map((_id) => ({ $and: [{ _id }, filter] }));
  const writer = client.bulk(collection, { ...common, database, timeoutMS, onError });
  try {
    for (const rest of rests) {
      const found = client.find(collection, rest, { timeoutMS, signal, database, traceparent, projection: ['_id'] });
      for await (const { _id } of found) await writer.update({ _id }, updates, { filters: filter });
    }
  } catch (error) {
    // Sends no more changes, but waits for those in flight and counts them.
    const { acknowledged } = await writer.abandon();
    if (changedCount + acknowledged > 0 && error instanceof NexaError) {
      error.message += `; ${changedCount + acknowledged} documents were changed before that`;
      Object.assign(error, {
        outcome: 'unknown',
        changedCount: changedCount + acknowledged,
        modifiedCount: modifiedCount + acknowledged,
      });
    }
    throw error;
  }
  const { acknowledged, checkpoint } = await writer.close().catch((error) => {
    if (error instanceof BulkWriteError) return error.result;
    throw error;
  });
  const matched = changedCount + acknowledged;
  if (failed > 0) throw partialFailure(errors, { acknowledged: matched, failed, checkpoint, errors }, matched > 0);
  return { matched, modified: modifiedCount + acknowledged, upsertedId: null };
}

module.exports = { changeEach };
