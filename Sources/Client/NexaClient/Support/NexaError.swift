import NexaWire

/// Why a call failed. `kind` is for decisions of the program, `message` for the user.
///
/// A struct with one reference, so that copying it is cheap. New versions may add kinds: use `default` in a `switch`.
public struct NexaError: Error, Sendable {
    /// The reason, by what a program can do about it. The names are the same in all clients; clients/conformance/README.md
    /// lists them.
    public enum Kind: String, Sendable, CaseIterable {
        /// The connection failed, and the operation certainly changed nothing.
        case connection = "Connection"
        /// The connection was lost, or the time limit passed, after a write was sent: it may or may not have happened.
        case unknownOutcome = "UnknownOutcome"
        /// The node's answer violates the NEXA protocol.
        case protocolViolation = "Protocol"
        /// The log-in was refused.
        case authentication = "Authentication"
        /// The user is logged in, but not allowed to do this.
        case permission = "Permission"
        /// The time limit of the operation has passed; it changed nothing.
        case timeout = "Timeout"
        /// The task was cancelled.
        case cancelled = "Cancelled"
        /// More than `maxQueue` operations wait for an answer.
        case queueFull = "QueueFull"
        /// No suitable node was found in time. The message names every host and its last error.
        case serverSelection = "ServerSelection"
        case duplicateKey = "DuplicateKey"
        case conflict = "Conflict"
        /// The request is not valid: a bad address, name, key, filter, update or document.
        case validation = "Validation"
        case notLeader = "NotLeader"
        /// The node's data is too old for this read, or the write at the session's position was lost.
        case staleRead = "StaleRead"
        case overloaded = "Overloaded"
        case tooLarge = "TooLarge"
        case writeConcern = "WriteConcern"
        case readOnly = "ReadOnly"
        /// `updateMany` or `deleteMany` failed after some documents were changed. `details` hold `matched`, `modified` and
        /// `next`.
        case incompleteWrite = "IncompleteWrite"
        /// Items of a batch that is not atomic, or of a bulk writer, failed. See `partialResult`.
        case bulkWrite = "BulkWrite"
        /// Data that a transaction read has changed, in its last attempt.
        case transactionConflict = "TransactionConflict"
        /// The leadership or the connection was lost before a transaction committed.
        case transactionLost = "TransactionLost"
        /// One of a transaction's writes failed, it was killed, or its closure left requests running.
        case transactionAborted = "TransactionAborted"
        /// A transaction was open for longer than the node allows.
        case transactionTimeout = "TransactionTimeout"
        /// A transaction's read set or write set exceeds a limit.
        case transactionTooLarge = "TransactionTooLarge"
        /// Another writer has opened the ingest channel, or it was dropped.
        case channelFenced = "ChannelFenced"
        /// A failover has rolled back acknowledged batches of an ingest channel.
        case channelGap = "ChannelGap"
        /// Any other refusal of the node: see `code`.
        case server = "Server"
    }

    private final class Storage: Sendable {
        let kind: Kind
        let message: String
        let code: String?
        let isTimeout: Bool
        let details: Document?
        let partialResult: BatchResult?

        init(kind: Kind, message: String, code: String?, isTimeout: Bool, details: Document?, partialResult: BatchResult?) {
            self.kind = kind
            self.message = message
            self.code = code
            self.isTimeout = isTimeout
            self.details = details
            self.partialResult = partialResult
        }
    }

    private let storage: Storage

    public var kind: Kind { storage.kind }
    /// A sentence for the user. Never contains a password.
    public var message: String { storage.message }
    /// The code that the node sent, as in docs/reference/protocol.md; nil if the error comes from the client.
    public var code: String? { storage.code }
    /// Whether a time limit was the reason; also set for an `unknownOutcome`.
    public var isTimeout: Bool { storage.isTimeout }
    /// The whole ERROR payload of the node, with fields such as `operator`, `path` and `limit`.
    public var details: Document? { storage.details }
    /// For the kind `bulkWrite`: what was written, and which items failed.
    public var partialResult: BatchResult? { storage.partialResult }

    package init(_ kind: Kind, _ message: String, code: String? = nil, isTimeout: Bool = false, details: Document? = nil) {
        storage = Storage(
            kind: kind, message: message, code: code, isTimeout: isTimeout || kind == .timeout, details: details,
            partialResult: nil)
    }

    /// For a result whose first failed item is `first`.
    init(_ result: BatchResult, first: BatchResult.Failure) {
        let message: String = "Item \(first.index) failed, and \(result.count) items were written: \(first.error.message)"
        storage = Storage(
            kind: .bulkWrite, message: message, code: first.error.code, isTimeout: first.error.isTimeout,
            details: first.error.details, partialResult: result)
    }

    /// From the payload of an ERROR or DUPLICATE answer.
    package init(refusal payload: Document) {
        let code = payload["code"]?.stringValue ?? "UNKNOWN"
        let text = payload["error"]?.stringValue ?? "the node gave no reason"
        self.init(Self.kind(of: code), text, code: code, details: payload)
    }

    private static func kind(of code: String) -> Kind {
        switch code {
        case "UNAUTHENTICATED": .authentication
        case "FORBIDDEN": .permission
        case "DUPLICATE": .duplicateKey
        case "CONFLICT": .conflict
        case "BAD_REQUEST", "BAD_FILTER", "BAD_UPDATE", "BAD_PAYLOAD": .validation
        case "NOT_LEADER": .notLeader
        case "STALE_READ", "TOKEN_LOST": .staleRead
        case "OVERLOADED": .overloaded
        case "TOO_LARGE", "RESULT_TOO_LARGE": .tooLarge
        case "WRITE_CONCERN_TIMEOUT": .writeConcern
        case "READ_ONLY", "STORAGE_FAILED": .readOnly
        case "TIMEOUT": .timeout
        case "CANCELLED": .cancelled
        case "TRANSACTION_CONFLICT": .transactionConflict
        case "TRANSACTION_LOST": .transactionLost
        case "TRANSACTION_ABORTED": .transactionAborted
        case "TRANSACTION_TIMEOUT": .transactionTimeout
        case "TRANSACTION_TOO_LARGE": .transactionTooLarge
        case "CHANNEL_FENCED": .channelFenced
        case "CHANNEL_GAP": .channelGap
        default: .server
        }
    }
}

extension NexaError: CustomStringConvertible {
    public var description: String { code.map { "\(kind.rawValue) (\($0)): \(message)" } ?? "\(kind.rawValue): \(message)" }
}
