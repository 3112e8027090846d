//! The frames of a connection that wait for its writer.
//!
//! While the socket is stalled, callers time out and new ones take their place. Their frames are
//! withdrawn, so the buffer is at most twice the size of the requests that somebody waits for.

use std::collections::BTreeMap;

use crate::wire::frame::request_id_and_length;

#[derive(Default)]
pub struct Outbox {
    /// Whole frames, each with a request id.
    pub bytes: Vec<u8>,
    /// How often the writer has taken the frames.
    generation: u64,
    /// The length of each withdrawn run of frames, by its first request id.
    withdrawn: BTreeMap<u32, usize>,
    withdrawn_bytes: usize,
}

/// Identifies a run of frames for as long as the writer has not taken it.
#[derive(Clone, Copy)]
pub struct Ticket {
    generation: u64,
    length: usize,
}

impl Outbox {
    /// The ticket of the frames that were appended from the offset `start`.
    pub fn ticket(&self, start: usize) -> Ticket {
        Ticket { generation: self.generation, length: self.bytes.len() - start }
    }

    /// Keeps the frames from being sent. Returns `false` if the writer already has them.
    pub fn withdraw(&mut self, first_id: u32, ticket: Ticket) -> bool {
        if ticket.generation != self.generation {
            return false;
        }
        self.withdrawn.insert(first_id, ticket.length);
        self.withdrawn_bytes += ticket.length;
        // Waiting for half of the buffer makes the cost of copying constant per byte.
        if self.withdrawn_bytes > self.bytes.len() / 2 {
            self.compact();
        }
        true
    }

    /// Exchanges the frames for an empty buffer.
    pub fn take(&mut self, empty: &mut Vec<u8>) {
        if !self.withdrawn.is_empty() {
            self.compact();
        }
        std::mem::swap(&mut self.bytes, empty);
        self.generation += 1;
    }

    fn compact(&mut self) {
        let (mut from, mut to) = (0, 0);
        while from < self.bytes.len() {
            let (id, length) = request_id_and_length(&self.bytes[from..]);
            if let Some(skipped) = self.withdrawn.remove(&id) {
                from += skipped;
            } else {
                self.bytes.copy_within(from..from + length, to);
                (from, to) = (from + length, to + length);
            }
        }
        self.bytes.truncate(to);
        self.withdrawn_bytes = 0;
    }
}
