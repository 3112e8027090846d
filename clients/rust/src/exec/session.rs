//! What a client remembers about one cluster: its positions in the log, and the pace of writes.

use std::time::{Duration, Instant};

use crate::wire::frame::Frame;
use crate::Position;

const PAUSE_MIN: Duration = Duration::from_millis(1);
const PAUSE_MAX: Duration = Duration::from_millis(250);

#[derive(Default)]
pub struct Session {
    /// The newest position in any response. Every read must observe it.
    pub seen: Option<Position>,
    /// The newest position of a write. A read may see an uncommitted record; if a failover rolls
    /// that back, reads continue from here.
    pub written: Option<Position>,
    /// How long each write waits while nodes respond with SLOW_DOWN.
    pub write_pause: Duration,
    pause_changed_at: Option<Instant>,
    /// The program has given a position, which may be that of another cluster.
    pub has_given: bool,
    /// The position that reads must observe is unknown until the leader has served one.
    pub needs_leader: bool,
}

impl Session {
    /// Makes reads observe a position that stands for writes of which it has seen no response.
    pub fn require(&mut self, position: Position) {
        self.seen = self.seen.max(Some(position));
        self.written = self.written.max(Some(position));
    }

    /// Drops the positions if the program has given one, and returns whether it has.
    pub fn drop_given(&mut self) -> bool {
        if self.has_given {
            (self.seen, self.written, self.needs_leader) = (None, None, true);
        }
        std::mem::take(&mut self.has_given)
    }

    pub fn observe(&mut self, frame: &Frame, is_write: bool) {
        self.seen = self.seen.max(frame.position);
        if !is_write {
            return;
        }
        self.written = self.written.max(frame.position);
        let is_paced = frame.slow_down || !self.write_pause.is_zero();
        if is_paced && self.pause_changed_at.is_none_or(|at| at.elapsed() >= self.write_pause) {
            self.pause_changed_at = Some(Instant::now());
            self.write_pause = match frame.slow_down {
                true => (self.write_pause * 2).clamp(PAUSE_MIN, PAUSE_MAX),
                false if self.write_pause > PAUSE_MIN => self.write_pause / 2,
                false => Duration::ZERO,
            };
        }
    }

    /// Forgets a position that a failover discarded. Returns whether it was that of a write, which
    /// the program must be told once.
    pub fn forget(&mut self, lost: Option<Position>) -> bool {
        let was_written = lost.is_some() && self.written == lost;
        if was_written {
            self.written = None;
        }
        if self.seen == lost {
            self.seen = self.written;
        }
        was_written
    }
}
