'use strict';

/**
 * What happens after an operation failed. Pure functions that return `{kind: 'fail', error?}`, `{kind: 'again'}` or
 * `{kind: 'later', pauseMS}`.
 *
 * | after | a read | a write |
 * |---|---|---|
 * | the connection was lost before sending | again | again |
 * | the connection was lost after sending | again, once; in a cluster three times | again if it is idempotent or has an `op_id`, else UnknownOutcomeError |
 * | NOT_LEADER, SHUTTING_DOWN: not executed | again | again |
 * | UNAUTHENTICATED: not executed | again, on a new connection that logs in | the same |
 * | OVERLOADED: not executed | twice more, after a pause | twice more, after a pause |
 * | OVERLOADED because of `max-streams` | when a stream is free, see `StreamQueue` | - |
 * | STALE_READ | once more (in a cluster three times), from the primary if the preference allows it | - |
 * | WRITE_CONCERN_TIMEOUT because the leadership changed | - | again with its `op_id`, and it waits for `w` again |
 * | CORRUPTION in a cluster | again after pauses, in which the node hands over its leadership | the same, with its `op_id` |
 *
 * There are no more attempts after the time limit of the operation.
 */

const { UnknownOutcomeError, ConnectionError } = require('./errors');

const READ_LOSSES_MAX = 1;
const WRITE_LOSSES_MAX = 3;
const OVERLOADS_MAX = 2;
const OVERLOAD_PAUSE_MS = 50;
const LEADER_PAUSE_MS = 20;
const REDIRECTS_MAX = 1000;
const FAILOVER_PAUSE_MS = 250;
const FAILOVER_PAUSE_MS_MAX = 1_500;
const FAILOVER_RETRIES_MAX = 5;
const STALE_RETRIES_MAX = 3;
const LOGINS_MAX = 40;
/** Errors after which it is certain that the node did not execute the request. */
const REFUSALS = new Set(['NOT_LEADER', 'SHUTTING_DOWN', 'UNAUTHENTICATED', 'OVERLOADED']);

const fail = (error) => ({ kind: 'fail', error });
const again = { kind: 'again' };
const later = (pauseMS) => ({ kind: 'later', pauseMS });

/**
 * After a lost connection, or a response that could not be decoded (then `error` is not a ConnectionError, and a new connection
 * does not help).
 */
function afterLoss(operation, error, settings) {
  operation.connection = null;
  if (!operation.wasSent) return again;
  const most = operation.isWrite || operation.isClustered ? WRITE_LOSSES_MAX : READ_LOSSES_MAX;
  const isMendable = error instanceof ConnectionError && error.code === 'CONNECTION';
  if (isMendable && mayResend(operation, settings) && operation.lossCount < most) {
    operation.lossCount++;
    return again;
  }
  if (!operation.isWrite) return fail(error);
  return fail(unknown(operation, error));
}

/** Whether an operation that may have been executed can be sent again. */
function mayResend(operation, settings) {
  return operation.isWrite ? settings.retryWrites && (operation.isIdempotent || operation.takesID) : settings.retryReads;
}

/** Whether a leader lost its leadership while a write waited for its write concern. */
function isDeposed(error) {
  return error.code === 'WRITE_CONCERN_TIMEOUT' && error.message.includes('leadership changed');
}

function failoverPause(operation, random) {
  return later(Math.min(FAILOVER_PAUSE_MS_MAX, FAILOVER_PAUSE_MS * 2 ** operation.refusalCount++) * (1 + random()) / 2);
}

function unknown(operation, cause) {
  return new UnknownOutcomeError(
    `${operation.name} was sent and no response arrived; the write may or may not have been applied: ${cause.message}`,
    { cause },
  );
}

/** After an error response of the node. */
function afterRefusal(operation, error, settings, random = Math.random) {
  if (isDeposed(error) || (error.code === 'CORRUPTION' && operation.isClustered)) {
    if (!mayResend(operation, settings) || operation.refusalCount >= FAILOVER_RETRIES_MAX) return fail(error);
    if (operation.isWrite) {
      // It may have been executed, like a write whose response was lost.
      operation.wasSent = true;
      operation.lossCount ||= 1;
    }
    operation.needsPrimary = operation.readPreference !== 'secondary';
    if (!isDeposed(error)) return failoverPause(operation, random);
    operation.refusalCount++;
    return again;
  }
  const decision = onRefusal(operation, error, random);
  const isInDoubt = operation.isWrite && operation.lossCount > 0 && REFUSALS.has(error.code);
  // This error means only that this attempt was not executed; an earlier attempt without a response may have been.
  return decision.kind === 'fail' && isInDoubt ? fail(unknown(operation, error)) : decision;
}

function onRefusal(operation, error, random) {
  if (operation.redirectCount >= REDIRECTS_MAX) return fail(error);
  switch (error.code) {
    case 'NOT_LEADER':
    case 'SHUTTING_DOWN':
      operation.redirectCount++;
      // The first attempt is made at once. Further ones follow after pauses, because the nodes need time to elect a leader.
      return operation.redirectCount === 1 && error.code === 'NOT_LEADER' ? later(0) : later(LEADER_PAUSE_MS * (1 + random()));
    case 'UNAUTHENTICATED':
      if (operation.redirectCount++ >= LOGINS_MAX) return fail(error);
      return again;
    case 'OVERLOADED': {
      if (operation.refusalCount >= OVERLOADS_MAX) return fail(error);
      const pauseMS = Number(error.details.retry_after_ms) || OVERLOAD_PAUSE_MS * 2 ** operation.refusalCount;
      operation.refusalCount++;
      return later(pauseMS * (0.5 + random()));
    }
    case 'STALE_READ':
      if (operation.refusalCount >= (operation.isClustered ? STALE_RETRIES_MAX : 1) || operation.isWrite) return fail(error);
      operation.needsPrimary = operation.readPreference !== 'secondary';
      if (operation.refusalCount > 0) return failoverPause(operation, random);
      operation.refusalCount++;
      return again;
    case 'TOKEN_LOST':
      return operation.followsRead && operation.refusalCount++ < STALE_RETRIES_MAX ? again : fail(error);
    default:
      return fail(error);
  }
}

module.exports = { afterLoss, afterRefusal, isDeposed };
