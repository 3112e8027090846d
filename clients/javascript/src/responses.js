'use strict';

/**
 * What a response or a lost connection means for an operation: it settles, is sent again, or follows its database to another
 * cluster. `retry.js` determines which operations can be sent again, and `dispatcher` is that of the operation.
 */

const { Collector } = require('./collector');
const { MOVED_ANSWER_MS } = require('./payload');
const { afterLoss, afterRefusal, isDeposed } = require('./retry');
const { redirectPauseMS } = require('./router');
const { isStreamLimit } = require('./streamqueue');
const { Type, Flag } = require('./wire/protocol');
const errors = require('./errors');

/** If a node asks for slower writes, each write within this time is delayed. */
const SLOW_FOR_MS = 100;

function answered(dispatcher, operation, connection, type, value, flags, epoch, lsn) {
  if (lsn !== 0) dispatcher.positions.advance(epoch, lsn, operation.host, operation.isWrite);
  if ((flags & Flag.SLOW_DOWN) !== 0) operation.host.slowUntil = performance.now() + SLOW_FOR_MS;
  switch (type) {
    case Type.SUCCESS:
    case Type.PONG:
      if (operation.stream !== null) {
        operation.stream.whole(value);
        return dispatcher.settle(operation, undefined);
      }
      return conclude(dispatcher, operation, connection, value);
    case Type.NOT_FOUND:
      return dispatcher.settle(operation, operation.absent);
    case Type.ERROR:
    case Type.DUPLICATE:
      return refused(
        dispatcher,
        operation,
        connection,
        errors.errorFromAnswer(type === Type.DUPLICATE ? { code: 'DUPLICATE', ...value } : value),
      );
    default:
      return streamed(dispatcher, operation, connection, type, value);
  }
}

/** Handles a frame of a stream. If the operation did not request a stream, a `Collector` gathers the documents. */
function streamed(dispatcher, operation, connection, type, value) {
  const isStream = type === Type.STREAM_START || type === Type.STREAM_CHUNK || type === Type.STREAM_END;
  if (
    !isStream || value === null || typeof value !== 'object' || (type === Type.STREAM_CHUNK && !Array.isArray(value.documents))
  ) {
    connection.cancel(operation.id);
    return dispatcher.fail(
      operation,
      new errors.ProtocolError(
        `${connection.address} responded to ${operation.name} with a frame of type 0x${type.toString(16)}`,
      ),
    );
  }
  if (operation.stream === null) operation.stream = new Collector(dispatcher.settings.maxResultBytes);
  if (type === Type.STREAM_START) {
    operation.leaveStreamQueue();
    operation.hasBegun = true;
    operation.stream.start(connection, value.stream);
  } else if (type === Type.STREAM_CHUNK) {
    const refusal = operation.stream.chunk(value.documents, connection.frameByteCount);
    if (refusal !== undefined) dispatcher.giveUp(operation, refusal);
  } else {
    const result = operation.stream.end();
    if (result === undefined) dispatcher.settle(operation, undefined);
    else conclude(dispatcher, operation, connection, result);
  }
}

/** Converts the response of the node to the result and settles the operation. */
function conclude(dispatcher, operation, connection, value) {
  let result = value;
  try {
    if (operation.result !== undefined) result = operation.result(value);
  } catch (cause) {
    return dispatcher.fail(
      operation,
      new errors.ProtocolError(`${connection.address} sent an invalid response to ${operation.name}`, { cause }),
    );
  }
  dispatcher.settle(operation, result);
}

function refused(dispatcher, operation, connection, error) {
  // If BEGIN failed, the statements behind it report only that the transaction is not open.
  error = operation.attempt?.beginError ?? error;
  // The node has not executed this request. Only an earlier attempt without a response may have been executed.
  operation.wasSent = operation.lossCount > 0;
  if (error.code === 'MOVED') return moved(dispatcher, operation, error);
  if (error.code === 'NOT_LEADER' || isDeposed(error)) {
    operation.host.deposed(typeof error.details.leader === 'string' ? error.details.leader : null);
    dispatcher.topology.ask();
  } else if (error.code === 'UNAUTHENTICATED') {
    // The node now requires a login, or the account was changed. A new connection logs in again.
    operation.host.retire(connection, error);
  } else if (error.code === 'TOKEN_LOST') {
    dispatcher.positions.forget(operation.after);
  } else if (operation.isClustered && (error.code === 'STALE_READ' || error.code === 'CORRUPTION')) {
    dispatcher.topology.ask();
  } else if (operation.attempt !== null && isStreamLimit(error)) {
    operation.host.overflow();
  }
  if (!startsOver(operation)) return dispatcher.fail(operation, error);
  if (isStreamLimit(error)) return waitForStream(operation, error);
  decide(dispatcher, operation, afterRefusal(operation, error, dispatcher.settings), error);
}

function moved(dispatcher, operation, error) {
  const owner = dispatcher.follow(error, dispatcher);
  const follows = operation.followsMoves && error.details.database === operation.database && operation.node === null;
  if (owner === null || !follows || !startsOver(operation)) return dispatcher.fail(operation, error);
  // This cluster would have recognized an earlier attempt, so none was executed.
  operation.wasSent = false;
  operation.lossCount = 0;
  operation.moved = error;
  const pauseMS = redirectPauseMS(operation.moveCount++);
  // An attempt without time for its response would leave a write in doubt.
  const isLate = operation.deadline !== 0 && performance.now() + pauseMS + MOVED_ANSWER_MS >= operation.deadline;
  if (isLate && pauseMS > 0) return dispatcher.fail(operation, error);
  dispatcher.handOver(operation, owner, pauseMS);
}

/**
 * Whether an operation can start again. It cannot if a cursor has already returned documents; gathered documents are dropped.
 */
function startsOver(operation) {
  if (operation.attempt !== null) return false;
  if (!operation.hasBegun) return true;
  if (!(operation.stream instanceof Collector)) return false;
  operation.stream = null;
  operation.hasBegun = false;
  operation.host.streamQueue.admit();
  return true;
}

function waitForStream(operation, error) {
  operation.connection = null;
  operation.refusal = error;
  operation.streamQueue ??= operation.host.streamQueue;
  operation.streamQueue.wait(operation);
}

function lost(dispatcher, operation, error) {
  if (!startsOver(operation)) return dispatcher.fail(operation, error);
  decide(dispatcher, operation, afterLoss(operation, error, dispatcher.settings), error);
}

function decide(dispatcher, operation, decision, error) {
  switch (decision.kind) {
    case 'fail':
      return dispatcher.fail(operation, decision.error ?? error);
    case 'later':
      return dispatcher.later(operation, decision.pauseMS);
    default:
      return dispatcher.route(operation);
  }
}

module.exports = { answered, lost };
