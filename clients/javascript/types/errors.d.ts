/** The classes of errors. */

import { HostDescription } from './client';
import { BulkWriteResult } from './collection';
import { BulkItemError, BulkResult } from './writers';

export class NexaError extends Error {
  readonly code: string;
  /** `none`: nothing was changed. `unknown`: a write may or may not have been executed. */
  readonly outcome: 'none' | 'unknown';
  readonly cause?: unknown;
  /** If `updateMany` or `deleteMany` stopped before the end: the number of changed documents. */
  readonly changedCount?: number;
  /** The key of the last one. Absent if the last request may have been applied. */
  readonly startAfter?: any;
  /** How many of `changedCount` differ from before. */
  readonly modifiedCount?: number;
}
export class ConnectionError extends NexaError {}
export class ProtocolError extends ConnectionError {}
export class UnknownOutcomeError extends NexaError { readonly timeout: boolean }
export class TimeoutError extends NexaError { readonly timeout: true }
export class CancelledError extends NexaError {}
export class QueueFullError extends NexaError {}
export class ClosedError extends NexaError {}
export class ServerSelectionError extends NexaError { readonly hosts: HostDescription[] }
export class ValidationError extends NexaError { readonly details: Record<string, any> }
export class ConfigurationError extends NexaError {}
export class ServerError extends NexaError { readonly details: Record<string, any> }
export class AuthenticationError extends ServerError {}
export class PermissionError extends ServerError {}
export class ConflictError extends ServerError {}
export class NotLeaderError extends ServerError {}
/** Another cluster has the database, and the call could not follow it there. */
export class MovedError extends ServerError {}
export class StaleReadError extends ServerError {}
export class OverloadedError extends ServerError {}
export class ReadOnlyError extends ServerError {}
export class DuplicateKeyError extends ServerError { readonly id: any }
export class TooLargeError extends ServerError { readonly limit: number | undefined }
export class WriteConcernError extends ServerError {}
export class ChangeStreamError extends ServerError {}
export class ChannelFencedError extends ServerError {}
export class ChannelGapError extends ServerError {}
export class TransactionError extends ServerError {}
export class TransactionConflictError extends TransactionError {}
export class TransactionLostError extends TransactionError {}
export class TransactionAbortedError extends TransactionError {}
export class TransactionTimeoutError extends TransactionError {}
export class TransactionTooLargeError extends TransactionError {}
/** `result` is that of the call: it has the fields of a `BulkResult`, a `BulkWriteResult` or a `BatchResult`. */
export class BulkWriteError extends NexaError { readonly errors: BulkItemError[]; readonly result: BulkResult & Omit<BulkWriteResult, 'errors'> }
