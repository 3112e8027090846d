//! Loads any number of documents in batches. One batch is in flight while the next is encoded, so
//! memory is bounded and operations are applied in order.

use std::fmt;
use std::future::IntoFuture;

use serde::Serialize;
use tokio::task::JoinHandle;

use super::batch::{with_failures, Operations};
use super::call::Reply;
use crate::key::KeySource;
use crate::model::BatchError;
use crate::{BatchResult, Collection, Error, ErrorKind, Operation, RequestType, Result};

/// Collects operations and sends them in batches that are not atomic.
///
/// A batch is sent when it is full, so end with [`flush`](Self::flush): dropping the writer
/// discards what is unsent. If a whole batch fails, the writer stops and every later call returns
/// that error; a new writer can resume at [`acknowledged`](Self::acknowledged). A cancelled `write`
/// adds nothing, and a cancelled `flush` can be repeated.
pub struct BulkWriter<T> {
    collection: Collection<T>,
    key_source: KeySource,
    is_ordered: bool,
    batch_size: usize,
    batch_bytes: usize,
    next: Operations,
    /// The batch that was sent, and its number of operations.
    in_flight: Option<(JoinHandle<Result<BatchResult>>, u64)>,
    acknowledged: u64,
    errors: Vec<BatchError>,
    reported_errors: usize,
    failure: Option<Error>,
}

impl<T> Collection<T> {
    /// Returns a writer for loading many documents. In a transaction it fails, and aborts that.
    pub fn bulk_writer(&self) -> BulkWriter<T> {
        let refusal = self.scope.attempt.as_ref().map(|attempt| {
            let message = "a bulk writer cannot be part of a transaction";
            attempt.fail(Error::with_code("UNSUPPORTED", message), true)
        });
        BulkWriter {
            collection: self.clone(),
            key_source: self.scope.key_source(),
            is_ordered: true,
            batch_size: 1000,
            batch_bytes: 1 << 20,
            next: Operations::default(),
            in_flight: None,
            acknowledged: 0,
            errors: Vec::new(),
            reported_errors: 0,
            failure: refusal,
        }
    }
}

impl<T> BulkWriter<T> {
    /// Whether the first failed operation stops the writer. Default: true.
    #[must_use]
    pub fn ordered(mut self, ordered: bool) -> Self {
        self.is_ordered = ordered;
        self
    }

    /// The most operations and bytes in a batch. Default: 1,000 and 1 MiB.
    #[must_use]
    pub fn batch_limits(mut self, operations: usize, bytes: usize) -> Self {
        (self.batch_size, self.batch_bytes) = (operations, bytes);
        self
    }

    /// Adds an insert.
    pub async fn insert(&mut self, document: &T) -> Result<()>
    where
        T: Serialize,
    {
        self.write(Operation::insert(document)).await
    }

    /// Adds an operation. An invalid one is refused here and is not counted.
    pub async fn write(&mut self, operation: Operation) -> Result<()> {
        self.failure.clone().map_or(Ok(()), Err)?;
        let operation = operation.keyed(self.key_source);
        if self.next.count >= self.batch_size
            || self.next.bytes.len() + operation.size() > self.batch_bytes
        {
            self.send().await?;
        }
        self.next.push(&operation)
    }

    /// Sends the remaining operations and waits for all of them. Fails if any operation has failed
    /// since the last flush; [`errors`](Self::errors) lists them.
    pub async fn flush(&mut self) -> Result<()> {
        self.send().await?;
        self.settle().await?;
        let reported = std::mem::replace(&mut self.reported_errors, self.errors.len());
        summarize(&self.errors[reported..]).map_or(Ok(()), Err)
    }

    /// Returns how many operations are finished: applied, or listed in [`errors`](Self::errors).
    pub fn acknowledged(&self) -> u64 {
        self.acknowledged
    }

    /// Returns the failed operations. Their `index` counts from the first operation of the writer.
    pub fn errors(&self) -> &[BatchError] {
        &self.errors
    }

    async fn send(&mut self) -> Result<()> {
        self.settle().await?;
        let batch = std::mem::take(&mut self.next);
        if batch.count > 0 {
            let request = batch.add_to(self.collection.call(RequestType::BatchWrite, Reply::value));
            let future = request.atomic(false).ordered(self.is_ordered).into_future();
            self.in_flight = Some((tokio::spawn(future), batch.count as u64));
        }
        Ok(())
    }

    /// Waits for the batch in flight.
    async fn settle(&mut self) -> Result<()> {
        if let Some((task, count)) = &mut self.in_flight {
            let (joined, count) = (task.await, *count);
            self.in_flight = None;
            let unknown = |error| Err(Error::new(ErrorKind::UnknownOutcome, error));
            match with_failures(joined.unwrap_or_else(unknown)) {
                Ok(result) => self.record(result.errors, count),
                Err(error) => self.failure = Some(error),
            }
        }
        self.failure.clone().map_or(Ok(()), Err)
    }

    fn record(&mut self, mut errors: Vec<BatchError>, count: u64) {
        errors
            .iter_mut()
            .for_each(|error| error.index = error.index.saturating_add(self.acknowledged));
        self.acknowledged += count;
        if let Some(first) = errors.first().filter(|_| self.is_ordered) {
            self.acknowledged = first.index.saturating_add(1);
            self.failure = summarize(&errors);
        }
        self.errors.append(&mut errors);
    }
}

/// An error with the kind and code of the first failed operation.
pub(super) fn summarize(errors: &[BatchError]) -> Option<Error> {
    let (first, others) = errors.split_first()?;
    let others =
        if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
    Some(Error::with_code(
        &first.code,
        format_args!("operation {}{others} failed: {}", first.index, first.error),
    ))
}

impl<T> Drop for BulkWriter<T> {
    fn drop(&mut self) {
        let count = self.next.count as u64 + self.in_flight.as_ref().map_or(0, |(_, count)| *count);
        if count > 0 && self.failure.is_none() {
            log::warn!(
                "a bulk writer was dropped with {count} operations that are not acknowledged"
            );
        }
    }
}

impl<T> fmt::Debug for BulkWriter<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BulkWriter")
            .field("acknowledged", &self.acknowledged)
            .finish_non_exhaustive()
    }
}
