//! The reads that a node refused because a connection has `max-streams` open streams.
//!
//! Only the first is retried, because the node runs a query up to its first chunk before it refuses
//! it: at once, then whenever a stream ends or a backoff has passed. The streams may belong to tasks
//! that wait here, so after two refused retries it asks for an overflow connection. See "Streams"
//! in clients/conformance/README.md.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use tokio::sync::Notify;

use super::time::{backoff, Deadline};
use crate::{lock, Error, Result};

/// A FIFO queue of the waiting reads of one connection.
#[derive(Default)]
pub struct StreamQueue(Mutex<VecDeque<Arc<Notify>>>);

pub fn is_stream_limit(error: &Error) -> bool {
    let text = error.details()["error"].as_str().unwrap_or_default();
    error.code() == Some("OVERLOADED") && text.contains("max-streams")
}

impl StreamQueue {
    /// Wakes the first read.
    pub fn signal(&self) {
        if let Some(first) = lock(&self.0).front() {
            first.notify_one();
        }
    }

    pub fn join(self: &Arc<Self>, refusal: Error) -> Place {
        let wake = Arc::<Notify>::default();
        lock(&self.0).push_back(wake.clone());
        Place { refusal, queue: self.clone(), wake, retries: 0 }
    }
}

/// A read's place in the queue, which it leaves when this is dropped.
pub struct Place {
    pub refusal: Error,
    queue: Arc<StreamQueue>,
    wake: Arc<Notify>,
    retries: u32,
}

impl Place {
    /// Returns when the read should be sent again. Fails with the refusal at the deadline.
    pub async fn wait(&mut self, deadline: Deadline, overflow: impl FnOnce()) -> Result<()> {
        let (mut limit, retries) = (deadline, self.retries);
        self.retries += 1;
        if lock(&self.queue.0).front().is_some_and(|first| Arc::ptr_eq(first, &self.wake)) {
            match retries {
                0 => return Ok(()),
                1 => {}
                _ => overflow(),
            }
            limit = limit.min(Deadline::after(backoff(retries, 20, 1000)));
        }
        match limit.0 {
            Some(end) => _ = tokio::time::timeout_at(end, self.wake.notified()).await,
            None => self.wake.notified().await,
        }
        match deadline.has_passed() {
            true => Err(self.refusal.clone()),
            false => Ok(()),
        }
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut places = lock(&self.queue.0);
        let index = places.iter().position(|each| Arc::ptr_eq(each, &self.wake));
        places.remove(index.expect("a place stays queued until it is dropped"));
        drop(places);
        if index == Some(0) {
            self.queue.signal();
        }
    }
}
