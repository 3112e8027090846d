'use strict';

/**
 * The state of an operation from the call to its result: the request, its time limit and its attempts.
 *
 * It settles exactly once. As the receiver of a connection, it passes responses on, and drops them after it has
 * settled. `next` and `previous` link the list of unfinished operations.
 */

const { answered, lost } = require('./responses');
const { Type, REPEATABLE } = require('./wire/messages');

/** Writes that need no `op_id` to be sent again. */
const IDEMPOTENT = new Set([
  Type.CREATE_CONSUMER,
  Type.ADVANCE_CONSUMER,
  Type.DROP_CONSUMER,
  Type.OPEN_CHANNEL,
  Type.CHANNEL_WRITE,
  Type.DROP_CHANNEL,
]);

class Operation {
  /** @param {number} type @param {string} name for messages @param {string | undefined} collection @param {boolean} isWrite */
  constructor(type, name, collection, isWrite) {
    this.type = type;
    this.name = name;
    this.collection = collection;
    this.isWrite = isWrite;
    /** The database that decides its cluster. With null, it stays where it is started. */
    this.database = null;
    /** False if the caller handles MOVED. */
    this.followsMoves = true;
    /** Whether the write has an `op_id`, so that it is executed once even if it is sent several times. */
    this.takesID = isWrite && REPEATABLE.has(type);
    this.isIdempotent = isWrite && IDEMPOTENT.has(type);
    /** The entries of the request, `bodyStart..<bodyEnd` of `body`, and their number. */
    this.body = null;
    this.bodyStart = 0;
    this.bodyEnd = 0;
    this.entryCount = 0;
    /** Converts the response of SUCCESS to the result (undefined: the response itself), and the result for NOT_FOUND. */
    this.result = undefined;
    this.absent = null;
    /** Receives the chunks of a stream; null: they are gathered. */
    this.stream = null;
    this.readPreference = 'primary';
    /** The `host:port` of the only node that may serve it, or null. */
    this.node = null;
    this.maxStalenessMS = 0;
    this.signal = undefined;
    /** How long the node may work on a request that returns how far it came; 0 for other requests. */
    this.partMS = 0;
    /** The caller's trace context, or null. */
    this.traceparent = null;
    /** The attempt of the transaction that it belongs to, or null. Such an operation is never repeated. */
    this.attempt = null;
    /** `{connection}`, shared by operations that should use one connection of the pool, or null. */
    this.affinity = null;

    this.dispatcher = null;
    this.resolve = null;
    this.reject = null;
    this.trace = null;

    this.isSettled = false;
    this.timeoutMS = 0;
    this.deadline = 0;
    this.chooseBy = 0;
    this.needsPrimary = false;
    /** Where the operation was sent last, and its request id; null while it waits. */
    this.connection = null;
    this.host = null;
    this.id = 0;
    this.counter = 0;
    /** Whether it was sent at least once. */
    this.wasSent = false;
    this.sentAt = 0;
    /** Whether part of the time limit has been used. */
    this.hasWaited = false;
    this.lossCount = 0;
    this.refusalCount = 0;
    /** The refusals that sent it to another node or connection. They do not count against other limits. */
    this.redirectCount = 0;
    /** The last MOVED that it has followed, and the number of those. */
    this.moved = null;
    this.moveCount = 0;
    /** Whether an attempt failed on a member of a cluster, so that another member may serve the next one. */
    this.isClustered = false;
    /** Whether the last attempt required a position that only a read had returned. */
    this.followsRead = false;
    /** The position that the last attempt required. */
    this.after = null;
    this.pause = null;
    /** Whether a stream has begun. */
    this.hasBegun = false;
    /** The `StreamQueue` in which it waits and the refusal that put it there, or null. */
    this.streamQueue = null;
    this.refusal = null;

    this.previous = null;
    this.next = null;
    this.isWaiting = false;
  }

  answer(connection, type, value, flags, epoch, lsn) {
    if (!this.isSettled) answered(this.dispatcher, this, connection, type, value, flags, epoch, lsn);
  }

  lost(error) {
    if (!this.isSettled) lost(this.dispatcher, this, error);
  }

  leaveStreamQueue() {
    if (this.streamQueue === null) return;
    this.streamQueue.leave(this);
    this.streamQueue = this.refusal = null;
  }
}

module.exports = { Operation };
