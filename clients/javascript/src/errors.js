'use strict';

/**
 * All errors of this package.
 *
 * Every error is a `NexaError`. Programs can use `code`, which does not change between versions; `message` is for users, and
 * `cause` is the original error. `outcome` tells what happened to the operation: `'none'` (it changed nothing) or `'unknown'`
 * (a write that may or may not have been executed).
 */

class NexaError extends Error {
  /**
   * @param {string} message
   * @param {{code?: string, cause?: unknown, outcome?: 'none' | 'unknown'}} [more]
   */
  constructor(message, more = {}) {
    super(message, more.cause === undefined ? undefined : { cause: more.cause });
    this.name = new.target.name;
    this.code = more.code ?? new.target.code;
    this.outcome = more.outcome ?? 'none';
  }

  static code = 'NEXA_ERROR';
}

/** The connection failed or was lost, and the operation changed nothing. */
class ConnectionError extends NexaError {
  static code = 'CONNECTION';
}

/** The node violated the NEXA protocol. */
class ProtocolError extends ConnectionError {
  static code = 'PROTOCOL';
}

/** The connection was lost or the time limit passed after a write was sent. It may or may not have been executed. */
class UnknownOutcomeError extends NexaError {
  static code = 'UNKNOWN_OUTCOME';
  constructor(message, more = {}) {
    super(message, { ...more, outcome: 'unknown' });
    /** Whether the time limit passed. */
    this.timeout = more.timeout === true;
  }
}

/** The time limit of an operation passed; nothing was changed. */
class TimeoutError extends NexaError {
  static code = 'TIMEOUT';
  timeout = true;
}

/** The operation was cancelled. `error.name` is 'AbortError', as in other APIs with an `AbortSignal`. */
class CancelledError extends NexaError {
  static code = 'ABORT_ERR';
  constructor(message, more) {
    super(message, more);
    this.name = 'AbortError';
  }
}

/** More operations are in flight than `maxQueue` allows. */
class QueueFullError extends NexaError {
  static code = 'QUEUE_FULL';
}

/** The client was closed. */
class ClosedError extends NexaError {
  static code = 'CLOSED';
}

/** No suitable node was found in time. `hosts` contains the address, role and last error of each node. */
class ServerSelectionError extends NexaError {
  static code = 'SERVER_SELECTION';
  constructor(message, more = {}) {
    super(message, more);
    this.hosts = more.hosts ?? [];
  }
}

/** An invalid argument: a name, a document that is not an object, or a value that MessagePack does not support. */
class ValidationError extends NexaError {
  static code = 'VALIDATION';
  constructor(message, more = {}) {
    super(message, more);
    this.details = more.details ?? {};
  }
}

/** An invalid connection string (`nexadb://...`) or option. Never contains a password. */
class ConfigurationError extends NexaError {
  static code = 'CONFIGURATION';
}

/** An error response of a node. `code` is the code from the node; `details` contains the other fields of the response. */
class ServerError extends NexaError {
  static code = 'INTERNAL';
  constructor(message, more = {}) {
    super(message, more);
    this.details = more.details ?? {};
  }
}

class AuthenticationError extends ServerError {
  static code = 'UNAUTHENTICATED';
}
class PermissionError extends ServerError {
  static code = 'FORBIDDEN';
}
class ConflictError extends ServerError {
  static code = 'CONFLICT';
}
class NotLeaderError extends ServerError {
  static code = 'NOT_LEADER';
}
class MovedError extends ServerError {
  static code = 'MOVED';
}
class StaleReadError extends ServerError {
  static code = 'STALE_READ';
}
class OverloadedError extends ServerError {
  static code = 'OVERLOADED';
}
class ReadOnlyError extends ServerError {
  static code = 'READ_ONLY';
}

/** A document with this key, `id`, already exists. */
class DuplicateKeyError extends ServerError {
  static code = 'DUPLICATE';
  get id() {
    return this.details.id;
  }
}

/** A limit was exceeded: `limit`, if it is known. */
class TooLargeError extends ServerError {
  static code = 'TOO_LARGE';
  get limit() {
    return this.details.limit;
  }
}

/** The leader has the write, but not as many nodes as requested had it in time. They may still receive it. */
class WriteConcernError extends ServerError {
  static code = 'WRITE_CONCERN_TIMEOUT';
  constructor(message, more) {
    super(message, { ...more, outcome: 'unknown' });
  }
}

/** A change stream cannot continue: its position is in no log any more, or the node ended the subscription permanently. */
class ChangeStreamError extends ServerError {
  static code = 'SUBSCRIPTION_LOST';
}

/** Another writer has opened the channel, or it was dropped. */
class ChannelFencedError extends ServerError {
  static code = 'CHANNEL_FENCED';
}

/** A failover rolled back acknowledged batches of a channel, which must be opened again. */
class ChannelGapError extends ServerError {
  static code = 'CHANNEL_GAP';
}

/** A transaction has ended without committing. */
class TransactionError extends ServerError {}

/** Data that the transaction read has changed. `details` has `database`, `collection`, and `id` or `index`. */
class TransactionConflictError extends TransactionError {
  static code = 'TRANSACTION_CONFLICT';
}

/** The leadership or the connection was lost before the transaction committed. */
class TransactionLostError extends TransactionError {
  static code = 'TRANSACTION_LOST';
}

/** One of the transaction's writes failed, it was killed, or its function left requests running. */
class TransactionAbortedError extends TransactionError {
  static code = 'TRANSACTION_ABORTED';
}

/** The transaction was open for longer than the node allows. `details` has `setting`. */
class TransactionTimeoutError extends TransactionError {
  static code = 'TRANSACTION_TIMEOUT';
}

/** The transaction's read set or write set exceeds a limit. `details` has `setting`. */
class TransactionTooLargeError extends TransactionError {
  static code = 'TRANSACTION_TOO_LARGE';
}

/** Items of a bulk write failed. `errors` is a list of `{index, code, message}`; `result` is the result of the other items. */
class BulkWriteError extends NexaError {
  static code = 'BULK_WRITE';
  constructor(message, more = {}) {
    super(message, more);
    this.errors = more.errors ?? [];
    this.result = more.result;
  }
}

const classes = {
  UNAUTHENTICATED: AuthenticationError,
  FORBIDDEN: PermissionError,
  DUPLICATE: DuplicateKeyError,
  CONFLICT: ConflictError,
  NOT_LEADER: NotLeaderError,
  MOVED: MovedError,
  STALE_READ: StaleReadError,
  TOKEN_LOST: StaleReadError,
  OVERLOADED: OverloadedError,
  TOO_LARGE: TooLargeError,
  RESULT_TOO_LARGE: TooLargeError,
  WRITE_CONCERN_TIMEOUT: WriteConcernError,
  READ_ONLY: ReadOnlyError,
  STORAGE_FAILED: ReadOnlyError,
  BAD_REQUEST: ValidationError,
  BAD_FILTER: ValidationError,
  BAD_UPDATE: ValidationError,
  BAD_PAYLOAD: ValidationError,
  TIMEOUT: TimeoutError,
  CANCELLED: CancelledError,
  BAD_FRAME: ProtocolError,
  SUBSCRIPTION_LOST: ChangeStreamError,
  HISTORY_LOST: ChangeStreamError,
  CHANNEL_FENCED: ChannelFencedError,
  CHANNEL_GAP: ChannelGapError,
  TRANSACTION_CONFLICT: TransactionConflictError,
  TRANSACTION_LOST: TransactionLostError,
  TRANSACTION_ABORTED: TransactionAbortedError,
  TRANSACTION_TIMEOUT: TransactionTimeoutError,
  TRANSACTION_TOO_LARGE: TransactionTooLargeError,
};

/** The error for an ERROR or DUPLICATE frame. @param {unknown} answer its payload */
function errorFromAnswer(answer) {
  if (answer === null || typeof answer !== 'object' || Array.isArray(answer)) {
    return new ProtocolError('The node returned an error without a description');
  }
  const { code = 'INTERNAL', error = code, ...details } = answer;
  const Class = Object.hasOwn(classes, code) ? classes[code] : ServerError;
  return new Class(String(error), { code: String(code), details });
}

module.exports = {
  NexaError,
  ConnectionError,
  ProtocolError,
  UnknownOutcomeError,
  TimeoutError,
  CancelledError,
  QueueFullError,
  ClosedError,
  ServerSelectionError,
  ValidationError,
  ConfigurationError,
  ServerError,
  AuthenticationError,
  PermissionError,
  ConflictError,
  NotLeaderError,
  MovedError,
  StaleReadError,
  OverloadedError,
  ReadOnlyError,
  DuplicateKeyError,
  TooLargeError,
  WriteConcernError,
  ChangeStreamError,
  ChannelFencedError,
  ChannelGapError,
  TransactionError,
  TransactionConflictError,
  TransactionLostError,
  TransactionAbortedError,
  TransactionTimeoutError,
  TransactionTooLargeError,
  BulkWriteError,
  errorFromAnswer,
};
