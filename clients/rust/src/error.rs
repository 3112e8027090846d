//! The error type. Its kinds are those of `clients/conformance/README.md`.

use std::fmt;
use std::sync::Arc;

use crate::{doc, BatchResult, Document};

/// The result of an operation.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// The category of an [`Error`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ErrorKind {
    /// The connection string or an option is invalid.
    Configuration,
    /// The client was closed, or the transaction has ended.
    Closed,
    /// The connection was lost, and the operation changed nothing.
    Connection,
    /// A write was sent and no response arrived. It may have been applied.
    UnknownOutcome,
    /// The peer violated the protocol.
    Protocol,
    /// The login was refused.
    Authentication,
    /// The user lacks a permission.
    Permission,
    /// The time limit was exceeded.
    Timeout,
    /// More than `maxQueue` operations are waiting.
    QueueFull,
    /// No suitable node was found within `serverSelectionTimeoutMS`.
    ServerSelection,
    /// A name, key, document, filter or update is invalid.
    Validation,
    /// A response does not fit the requested type. If the request was a write, it was applied.
    Decode,
    /// The key, or a value in a unique index, already exists.
    DuplicateKey,
    /// The revision or the guard did not match.
    Conflict,
    /// The node is not the leader.
    NotLeader,
    /// The node could not satisfy the position or staleness bound of a read.
    StaleRead,
    /// The node is overloaded.
    Overloaded,
    /// A request or a result exceeds a limit.
    TooLarge,
    /// The leader applied the write, but its write concern was not met in time.
    WriteConcern,
    /// The node rejects writes.
    ReadOnly,
    /// A change of many documents stopped midway. [`Error::details`] has `matched`, `modified` and
    /// `next`, the key to pass to `start_after`. Resume without `upsert`. For a bulk write it has
    /// `acknowledged`. A batch with a failed operation has [`Error::batch_result`].
    IncompleteWrite,
    /// A transaction still conflicted in its last attempt.
    TransactionConflict,
    /// A transaction was lost in a failover in its last attempt.
    TransactionLost,
    /// A transaction was aborted, usually because one of its writes failed.
    TransactionAborted,
    /// A transaction exceeded the node's time limit.
    TransactionTimeout,
    /// A transaction exceeded the node's size limit.
    TransactionTooLarge,
    /// Any other error of the node; see [`Error::code`].
    Server,
    /// Another writer has opened the channel, or it was dropped.
    ChannelFenced,
    /// A failover rolled back acknowledged batches of a channel, which must be opened again.
    ChannelGap,
    /// The database is on another cluster, and none accepted the request in time.
    Moved,
}

impl ErrorKind {
    fn of(code: &str) -> Self {
        match code {
            "UNAUTHENTICATED" => Self::Authentication,
            "FORBIDDEN" => Self::Permission,
            "TIMEOUT" => Self::Timeout,
            "BAD_REQUEST" | "BAD_FILTER" | "BAD_UPDATE" | "BAD_PAYLOAD" => Self::Validation,
            "DUPLICATE" => Self::DuplicateKey,
            "CONFLICT" => Self::Conflict,
            "NOT_LEADER" => Self::NotLeader,
            "MOVED" => Self::Moved,
            "STALE_READ" | "TOKEN_LOST" => Self::StaleRead,
            "OVERLOADED" => Self::Overloaded,
            "TOO_LARGE" | "RESULT_TOO_LARGE" => Self::TooLarge,
            "WRITE_CONCERN_TIMEOUT" => Self::WriteConcern,
            "READ_ONLY" | "STORAGE_FAILED" => Self::ReadOnly,
            "TRANSACTION_CONFLICT" => Self::TransactionConflict,
            "TRANSACTION_LOST" => Self::TransactionLost,
            "TRANSACTION_ABORTED" => Self::TransactionAborted,
            "TRANSACTION_TIMEOUT" => Self::TransactionTimeout,
            "TRANSACTION_TOO_LARGE" => Self::TransactionTooLarge,
            "CHANNEL_FENCED" => Self::ChannelFenced,
            "CHANNEL_GAP" => Self::ChannelGap,
            _ => Self::Server,
        }
    }
}

/// An error of the client or of a node. It is returned after all retries that are safe.
#[derive(Clone)]
pub struct Error(Arc<Inner>);

struct Inner {
    kind: ErrorKind,
    message: String,
    details: Document,
    source: Option<Error>,
    batch: Option<BatchResult>,
}

impl Error {
    /// Returns the category of the error.
    pub fn kind(&self) -> ErrorKind {
        self.0.kind
    }

    /// Returns the protocol's error code, such as `BAD_FILTER`, if there is one.
    pub fn code(&self) -> Option<&str> {
        self.0.details["code"].as_str()
    }

    /// Returns the fields of the node's error response, such as `path` or `index`.
    pub fn details(&self) -> &Document {
        &self.0.details
    }

    /// Returns whether the time limit was the cause, also of an unknown outcome.
    pub fn is_timeout(&self) -> bool {
        self.kind() == ErrorKind::Timeout || self.0.source.as_ref().is_some_and(Self::is_timeout)
    }

    /// Returns what a batch with `atomic(false)` has written, and which of its operations failed.
    pub fn batch_result(&self) -> Option<&BatchResult> {
        self.0.batch.as_ref()
    }

    pub(crate) fn cause(&self) -> Option<&Self> {
        self.0.source.as_ref()
    }

    pub(crate) fn new(kind: ErrorKind, message: impl fmt::Display) -> Self {
        Self::build(kind, message, Document::new(), None)
    }

    pub(crate) fn protocol(message: impl fmt::Display) -> Self {
        Self::new(ErrorKind::Protocol, format_args!("protocol error: {message}"))
    }

    pub(crate) fn invalid(message: impl fmt::Display) -> Self {
        Self::new(ErrorKind::Validation, message)
    }

    pub(crate) fn configuration(message: impl fmt::Display) -> Self {
        Self::new(ErrorKind::Configuration, message)
    }

    pub(crate) fn closed() -> Self {
        Self::new(ErrorKind::Closed, "the client is closed")
    }

    /// An error that the client detects in the node's place.
    pub(crate) fn with_code(code: &str, message: impl fmt::Display) -> Self {
        Self::build(ErrorKind::of(code), message, doc! {"code": code}, None)
    }

    /// The error for the payload of an ERROR response.
    pub(crate) fn from_node(details: Document) -> Self {
        let code = details["code"].as_str().unwrap_or("no code");
        let text = details["error"].as_str().unwrap_or("the node returned an error");
        let message = format!("{text} ({code})");
        Self::build(ErrorKind::of(code), message, details, None)
    }

    /// An error whose cause is this one.
    pub(crate) fn wrap(self, kind: ErrorKind, context: &str, details: Document) -> Self {
        Self::build(kind, format!("{context}: {self}"), details, Some(self))
    }

    /// The error of a batch whose first failure is this one.
    pub(crate) fn into_incomplete_batch(self, batch: BatchResult) -> Self {
        Self(Arc::new(Inner {
            kind: ErrorKind::IncompleteWrite,
            message: format!("a batch applied {} writes: {self}", batch.count),
            details: self.details().clone(),
            source: Some(self),
            batch: Some(batch),
        }))
    }

    pub(crate) fn into_unknown_outcome(self) -> Self {
        self.wrap(ErrorKind::UnknownOutcome, "the outcome of the write is unknown", Document::new())
    }

    fn build(
        kind: ErrorKind,
        text: impl fmt::Display,
        details: Document,
        by: Option<Self>,
    ) -> Self {
        Self(Arc::new(Inner { kind, message: text.to_string(), details, source: by, batch: None }))
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.message)
    }
}

impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Error").field(&self.0.kind).field(&self.0.message).finish()
    }
}

impl std::error::Error for Error {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        self.0.source.as_ref().map(|source| source as _)
    }
}
