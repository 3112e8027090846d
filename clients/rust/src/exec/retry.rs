//! Decides whether a failed attempt is retried, and after which pause. Does no I/O.
//!
//! A write is sent again only if it was certainly not executed, if it is idempotent, or if the
//! node recognizes its `op_id`. The rules are those of "Failover" in
//! `clients/conformance/README.md`.

use std::time::{Duration, Instant, SystemTime};

use super::router::Moves;
use crate::net::time::backoff;
use crate::{Error, ErrorKind, Options};

const REDIRECTS_MAX: u32 = 40;
const OVERLOAD_RETRIES_MAX: u32 = 3;

/// Why an attempt failed.
pub enum Failure {
    NotSent(Error),
    /// The request was sent, and no valid response arrived.
    Lost(Error),
    /// The node responded with an error.
    Refused(Error),
    /// TOKEN_LOST for a position that only a read had returned.
    ReadPositionLost(Error),
}

impl Failure {
    pub fn into_error(self) -> Error {
        let (Self::NotSent(error)
        | Self::Lost(error)
        | Self::Refused(error)
        | Self::ReadPositionLost(error)) = self;
        error
    }
}

/// When a write was first sent, by both clocks: the monotonic one stops while the machine sleeps,
/// but nodes continue and forget `op_id`s.
#[derive(Clone, Copy)]
pub struct SentAt(Instant, SystemTime);

impl SentAt {
    pub fn now() -> Self {
        Self(Instant::now(), SystemTime::now())
    }

    /// Whether a node certainly still has the `op_id`. Half the window allows for clock changes.
    pub fn is_within(self, window: Duration) -> bool {
        let age = self.0.elapsed().max(self.1.elapsed().unwrap_or_default());
        age < window / 2
    }
}

/// Whether a leader lost its leadership while a write waited for its write concern.
pub fn is_deposed(error: &Error) -> bool {
    let text = error.details()["error"].as_str().unwrap_or_default();
    error.kind() == ErrorKind::WriteConcern && text.contains("leadership changed")
}

/// Whether the node refused the request as a whole, so that it can be sent elsewhere.
pub fn is_redirect(error: &Error, options: &Options) -> bool {
    match error.code() {
        Some("NOT_LEADER" | "SHUTTING_DOWN") => true,
        Some("UNAUTHENTICATED") => {
            // A client certificate can be the login.
            options.credentials.is_some()
                || options.tls.as_ref().is_some_and(|tls| tls.cert_file.is_some())
        }
        _ => false,
    }
}

/// The pause that an overloaded node asks for.
pub fn retry_after(error: &Error) -> Duration {
    Duration::from_millis(error.details()["retry_after_ms"].as_u64().unwrap_or(0).min(60_000))
}

/// The history of one operation.
#[derive(Default)]
pub struct Retry {
    pub is_write: bool,
    /// Set once a write may have been applied without the client knowing.
    pub in_doubt_since: Option<SentAt>,
    /// Whether later attempts go to the leader, whatever the read preference.
    pub needs_leader: bool,
    pub moves: Moves,
    /// Attempts that reached no suitable node. They do not count against other limits.
    redirects: u32,
    tries: u32,
}

/// The circumstances of a failed attempt.
pub struct Context<'a> {
    pub options: &'a Options,
    pub is_clustered: bool,
    /// Whether the write is idempotent, or the node would recognize it if it were sent again.
    pub is_deduplicated: bool,
    /// When the attempt was sent, if it is a write.
    pub sent_at: Option<SentAt>,
}

impl Retry {
    pub fn new(is_write: bool, in_doubt_since: Option<SentAt>) -> Self {
        Self { is_write, in_doubt_since, ..Self::default() }
    }

    /// Starts over on another cluster. The last one would have responded to a known `op_id` with
    /// its result, so only a write without one stays in doubt.
    pub fn change_cluster(&mut self, has_op_id: bool, needs_leader: bool) {
        self.in_doubt_since = self.in_doubt_since.filter(|_| !has_op_id);
        (self.needs_leader, self.redirects, self.tries) = (needs_leader, 0, 0);
    }

    /// The pause before the next attempt; `None` if there is none.
    pub fn pause_after(&mut self, failure: &Failure, context: &Context<'_>) -> Option<Duration> {
        let may_resend =
            if self.is_write { context.is_deduplicated } else { context.options.retry_reads };
        let error = match failure {
            Failure::NotSent(error) if error.kind() == ErrorKind::Connection => {
                return self.redirect()
            }
            Failure::NotSent(_) => return None,
            Failure::Refused(error) if is_redirect(error, context.options) => {
                return self.redirect()
            }
            Failure::Refused(error) => error,
            Failure::ReadPositionLost(_) => return self.count(3).then_some(Duration::ZERO),
            Failure::Lost(error) => {
                self.in_doubt_since = self.in_doubt_since.or(context.sent_at);
                let retries_max = if self.is_write || context.is_clustered { 3 } else { 1 };
                let is_retried =
                    error.kind() == ErrorKind::Connection && may_resend && self.count(retries_max);
                return is_retried.then(|| backoff(self.tries, 5, 250));
            }
        };
        let retries_max = match error.code() {
            Some("OVERLOADED") => {
                let is_retried = self.count(OVERLOAD_RETRIES_MAX);
                return is_retried.then(|| retry_after(error) + backoff(self.tries, 50, 2000));
            }
            Some("STALE_READ") if self.tries == 0 => {
                self.needs_leader = true;
                return self.count(1).then_some(Duration::ZERO);
            }
            Some("STALE_READ") if context.is_clustered => 3,
            Some("CORRUPTION") if context.is_clustered => 5,
            _ if is_deposed(error) => 5,
            _ => return None,
        };
        // The fault of one member: the next leader can serve the request.
        self.needs_leader = true;
        self.in_doubt_since = self.in_doubt_since.or(context.sent_at);
        let is_retried = may_resend && self.count(retries_max);
        is_retried.then(|| {
            if is_deposed(error) {
                Duration::ZERO
            } else {
                backoff(self.tries, 250, 1500)
            }
        })
    }

    fn count(&mut self, retries_max: u32) -> bool {
        self.tries += 1;
        self.tries <= retries_max
    }

    fn redirect(&mut self) -> Option<Duration> {
        self.redirects += 1;
        (self.redirects <= REDIRECTS_MAX).then(|| backoff(self.redirects, 10, 250))
    }

    /// The error that the program gets. Once a write is in doubt, only an error from executing it
    /// again settles the outcome.
    pub fn conclude(&self, error: Error) -> Error {
        use ErrorKind::*;
        let is_settled = matches!(
            error.kind(),
            DuplicateKey | Conflict | Validation | WriteConcern | TransactionLost | UnknownOutcome
        ) || error
            .code()
            .is_some_and(|code| code.starts_with("NO_SUCH_") || code.starts_with("CHANNEL_"));
        match self.in_doubt_since {
            Some(_) if !is_settled => error.into_unknown_outcome(),
            _ => self.moves.conclude(error),
        }
    }
}
