'use strict';

/**
 * Requests in which the node itself finds the documents by a filter: UPDATE_BY_FILTER, DELETE_BY_FILTER, DISTINCT and pages.
 *
 * Changing many documents can take several requests. When the time of a request is over, the node returns how far it came, and
 * the next request continues there. Each request is a separate write with its own `timeoutMS`, so the operation finishes even
 * with very many documents. It times out if its position does not advance for that long.
 */

const { encode } = require('./msgpack');
const { ProtocolError, CancelledError, TimeoutError, NexaError } = require('./errors');
const { checkText } = require('./names');
const { checkUpdate } = require('./filter');
const { toSort } = require('./sort');
const { Type } = require('./wire/protocol');

/**
 * The duration of each request if the operation has a `signal`. Requests are short, so that after a cancellation it is known
 * which documents were changed, and the node does not continue.
 */
const PART_MS = 50;
const WHOLE_MS = 0x7fff_ffff;

class ByFilter {
  #sender;

  /** @param {object} sender of the client */
  constructor(sender) {
    this.#sender = sender;
    this.isTransaction = sender.attempt !== null;
  }

  /**
   * Changes the first matching document.
   * @param {{updates: object} | {data: object} | null} change operators or fields, a whole document, or null to delete it
   * @param {object} options `returnDocument`, `sort`, `anyOrder`, `projection`, `upsert`, and the options of all writes
   * @returns {Promise<object>} the response of the node
   */
  changeOne(name, collection, filter, change, options) {
    return this.#change(name, collection, filter, change, options);
  }

  /**
   * Changes all matching documents, in the order of their keys.
   * @returns {Promise<{matched: number, modified: number, upsertedId: Key | null}>}
   */
  async changeAll(name, collection, filter, change, { startAfter, signal, ...options }) {
    const part = { startAfter, partMS: signal && !this.isTransaction ? PART_MS : WHOLE_MS };
    const total = { matched: 0, modified: 0, upsertedId: null };
    const timeoutMS = (options.timeoutMS ?? this.#sender.options.timeoutMS) || Infinity;
    let advancedAt = performance.now();
    const count = (told) => {
      total.matched += told.deleted ?? told.matched ?? told.modified;
      total.modified += told.deleted ?? told.modified;
      if (told.next === undefined) return;
      if (part.startAfter === undefined || !encode(told.next).equals(encode(part.startAfter))) advancedAt = performance.now();
      part.startAfter = told.next;
    };
    for (;;) {
      try {
        if (signal?.aborted) throw new CancelledError(`${name} was cancelled`, { cause: signal.reason });
        // If documents matched in an earlier request, nothing is inserted.
        const upsert = total.matched > 0 ? undefined : options.upsert;
        const answer = await this.#change(name, collection, filter, change, { ...options, upsert }, part);
        count(answer);
        total.upsertedId = answer.upserted_id ?? null;
        if (answer.done) return total;
        if (answer.next === undefined) throw new ProtocolError(`The node stopped ${name} without returning its position`);
        if (performance.now() - advancedAt >= timeoutMS) throw new TimeoutError(`${name} made no progress for ${timeoutMS} ms`);
      } catch (error) {
        if (this.isTransaction) throw error;
        // If the update is invalid for a document, the error contains the number of documents that were changed before.
        if (error.details?.next !== undefined) count(error.details);
        throw midway(error, total, part.startAfter);
      }
    }
  }

  /** The distinct values at a path, sorted. */
  distinct(collection, field, filter, { limit, hint, collation, ...options }) {
    return this.#sender.read('distinct', Type.DISTINCT, collection, options, ['limit', 'hint', 'collation'], (writer) => {
      writer.field(checkText(field, 'field')).filters(filter).limit(limit);
      writer.hint(hint).collation(collation);
    }, (answer) => answer.values);
  }

  /** @returns {Promise<{documents: object[], next: Buffer | null}>} */
  async page(collection, filter, { size = 100, sort, projection, token, hint, collation, ...options }) {
    const known = ['size', 'sort', 'projection', 'token', 'hint', 'collation'];
    const answer = await this.#sender.read('page', Type.QUERY, collection, options, known, (writer) => {
      writer.filters(filter).page(token ?? true).limit(size);
      writer.sort(toSort(sort)).projection(projection).hint(hint).collation(collation);
    });
    return { documents: answer.documents, next: answer.next ?? null };
  }

  #change(name, collection, filter, change, given, part) {
    const { returnDocument, sort, projection, upsert, hint, collation, anyOrder, ...options } = given;
    const type = change === null ? Type.DELETE_BY_FILTER : Type.UPDATE_BY_FILTER;
    const known = [
      'upsert',
      'hint',
      'collation',
      ...(part === undefined ? ['returnDocument', 'sort', 'projection', 'anyOrder'] : ['startAfter']),
    ];
    return this.#sender.write(name, type, collection, options, known, (writer, operation) => {
      if (change?.updates !== undefined) checkUpdate(change.updates, options.ignoreUndefined === true);
      writer.filters(filter);
      if (change !== null) writer.updates(change.updates).data(change.data);
      writer.return(returnDocument).sort(toSort(sort)).projection(projection);
      // A delete has no such field, and the node rejects it: it must not be dropped here.
      writer.writer.value('upsert', upsert);
      writer.hint(hint).collation(collation).anyOrder(anyOrder);
      if (part === undefined) return;
      writer.many(true).startAfter(part.startAfter);
      operation.partMS = part.partMS;
    });
  }
}

/**
 * Adds to an error how many documents were changed before it. It gets no `startAfter` if the last
 * request may have been applied, because resuming there would change its documents twice.
 */
function midway(error, { matched: count, modified }, place) {
  if (!(error instanceof NexaError) || (count === 0 && error.outcome === 'none')) return error;
  error.message += `; ${error.outcome === 'none' ? '' : 'at least '}${count} documents were changed before that`;
  if (count > 0) Object.assign(error, { changedCount: count, modifiedCount: modified });
  if (error.outcome === 'none') error.startAfter = place;
  error.outcome = 'unknown';
  return error;
}

module.exports = { ByFilter };
