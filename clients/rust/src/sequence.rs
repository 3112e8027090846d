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

/// The five bytes that identify a process. A forked child inherits `random` and `first_pid`, so
/// `client_pid` sets it apart: that of the process that last created a client, or else 0.
pub fn process_value(mut random: [u8; 5], first_pid: u32, client_pid: u32) -> [u8; 5] {
    let pid = if client_pid == 0 { first_pid } else { client_pid };
    random[1..].iter_mut().zip(pid.to_be_bytes()).for_each(|(byte, part)| *byte ^= part);
    random
}
