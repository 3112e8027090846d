//! Numbers the ObjectIds of a process: the seconds, followed by a counter of 24 bits. The number
//! only grows, so a counter that wraps carries into the seconds, and a clock that is set back has
//! no effect.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

pub struct Sequence {
    first_counter: u32,
    last: AtomicU64,
}

impl Sequence {
    /// Each second begins with `first_counter`.
    pub fn new(first_counter: u32) -> Self {
        Self { first_counter, last: AtomicU64::new(0) }
    }

    pub fn next(&self, now_seconds: u32) -> u64 {
        let least = (u64::from(now_seconds) << 24) | u64::from(self.first_counter);
        self.last.fetch_max(least.saturating_sub(1), Relaxed);
        self.last.fetch_add(1, Relaxed) + 1
    }
}
