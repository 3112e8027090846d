'use strict';

/** The errors of an operation that ends without a response. For a write that was sent, each says that its outcome is unknown. */

const errors = require('./errors');

function timedOut(operation) {
  const what = `${operation.name} timed out`;
  if (operation.isWrite && operation.wasSent) {
    return new errors.UnknownOutcomeError(`${what}; the write may or may not have been applied`, { timeout: true });
  }
  if (operation.moved !== null && (operation.moveCount > 1 || !operation.wasSent) && !operation.hasBegun) return operation.moved;
  const cause = operation.refusal;
  return cause === null ? new errors.TimeoutError(what) : new errors.TimeoutError(`${what}: ${cause.message}`, { cause });
}

/** @param {object} operation @param {object} topology @param {string} within how long it has waited for a node */
function withoutNode(operation, topology, within) {
  const hosts = topology.describe();
  const wanted = operation.isWrite || operation.needsPrimary ? 'primary' : operation.node ?? operation.readPreference;
  const list = hosts.map(({ address, role, error }) => `${address} (${role}${error ? `: ${error.message}` : ''})`).join(', ');
  const message = `No node for ${operation.name} (${wanted}) within ${within}: ${topology.identity.conflict ?? list}`;
  const cause = hosts.find((host) => host.error !== null)?.error ?? undefined;
  if (operation.isWrite && operation.wasSent) {
    return new errors.UnknownOutcomeError(`${message}; it was already sent and may have been applied`, { cause, timeout: true });
  }
  return new errors.ServerSelectionError(message, { hosts, cause });
}

function cancelled(operation, reason) {
  const isUnknown = operation.isWrite && operation.wasSent;
  return new errors.CancelledError(
    `${operation.name} was cancelled${isUnknown ? '; the write may or may not have been applied' : ''}`,
    { cause: reason, outcome: isUnknown ? 'unknown' : 'none' },
  );
}

function closedWhile(operation) {
  if (operation.isWrite && operation.wasSent) {
    return new errors.UnknownOutcomeError(`The client was closed while ${operation.name} was in progress`);
  }
  return new errors.ClosedError('The client was closed');
}

module.exports = { timedOut, withoutNode, cancelled, closedWhile };
