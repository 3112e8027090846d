//! Deadlines and backoff.

use std::collections::hash_map::RandomState;
use std::future::Future;
use std::hash::BuildHasher;
use std::pin::Pin;
use std::time::Duration;

use tokio::time::{timeout_at, Instant};

use crate::{Error, ErrorKind, Result};

/// With less time left there is no further attempt: its timeout would hide the previous error.
const ATTEMPT_MIN: Duration = Duration::from_millis(20);

/// The end of a time limit, if there is one.
#[derive(Clone, Copy)]
pub struct Deadline(pub Option<Instant>);

impl Deadline {
    /// A timeout of zero is no limit.
    pub fn after(timeout: Duration) -> Self {
        Self(Instant::now().checked_add(timeout).filter(|_| !timeout.is_zero()))
    }

    pub fn min(self, other: Self) -> Self {
        Self(self.0.into_iter().chain(other.0).min())
    }

    pub fn remaining(self) -> Option<Duration> {
        self.0.map(|end| end.saturating_duration_since(Instant::now()))
    }

    pub fn has_passed(self) -> bool {
        self.remaining() == Some(Duration::ZERO)
    }

    /// Whether another attempt is worthwhile after `pause`.
    pub fn allows(self, pause: Duration) -> bool {
        self.remaining().is_none_or(|remaining| remaining > pause + ATTEMPT_MIN)
    }

    /// Taking a pinned reference avoids storing a second copy of the future.
    pub async fn limit<T>(self, future: Pin<&mut impl Future<Output = Result<T>>>) -> Result<T> {
        let Some(end) = self.0 else { return future.await };
        timeout_at(end, future).await.unwrap_or_else(|_| Err(timed_out()))
    }
}

pub fn timed_out() -> Error {
    Error::new(ErrorKind::Timeout, "timed out waiting for the node")
}

/// Rounds up, because the protocol takes 0 as no limit, and stays within the protocol's range.
pub fn millis(duration: Duration) -> u64 {
    duration.as_nanos().div_ceil(1_000_000).min(i32::MAX as u128) as u64
}

/// A random number that is good enough for jitter and load balancing.
pub fn random() -> u64 {
    RandomState::new().hash_one(0)
}

/// The pause after attempt number `attempt`: exponential, with a random second half.
pub fn backoff(attempt: u32, base_ms: u64, max_ms: u64) -> Duration {
    let micros = max_ms.min(base_ms << attempt.saturating_sub(1).min(16)) * 1000;
    Duration::from_micros(micros - random() % (micros / 2 + 1))
}
