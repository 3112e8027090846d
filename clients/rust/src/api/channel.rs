//! The writer of an ingest channel ("Ingest channels" in `clients/conformance/README.md`).
//!
//! Items are encoded at once and belong to the open record. `advance` moves them to the batch, so a
//! batch holds only whole records.

use std::fmt;
use std::future::IntoFuture;
use std::marker::PhantomData;
use std::time::Duration;

use serde::Serialize;

use super::call::{BoxFuture, Call, Reply};
use super::channel_items::{Items, ITEMS_MAX};
use super::channel_window::Window;
use crate::key::KeySource;
use crate::model::{Channel, Durability};
use crate::{Collection, Error, ErrorKind, Operation, RequestType, Result, WriteConcern};

const OFFSET_BYTES_MAX: usize = 4096;
/// The part of a frame that is kept for the offset and the other fields of a batch.
const ENVELOPE_BYTES: usize = 8192;

impl<T> Collection<T> {
    /// Opens an ingest channel, which is created if it is new, and fences its previous writer.
    pub fn channel(&self, name: &str) -> OpenChannel<T> {
        OpenChannel {
            call: self.call(RequestType::OpenChannel, Reply::value).with("name", name),
            dead_letters: None,
            limits: Limits { items: 1000, bytes: 1 << 20, in_flight: 4 },
            document: PhantomData,
        }
    }
}

struct Limits {
    items: usize,
    bytes: usize,
    in_flight: usize,
}

/// The options of a [`ChannelWriter`]. Await it to open the channel.
#[must_use = "a channel is not opened until it is awaited"]
pub struct OpenChannel<T> {
    call: Call<Channel>,
    dead_letters: Option<String>,
    limits: Limits,
    document: PhantomData<fn() -> T>,
}

impl<T> OpenChannel<T> {
    /// The collection that receives each record with a rejected item, as a whole. Without it, such
    /// a record fails its batch.
    pub fn dead_letters(mut self, collection: &str) -> Self {
        self.dead_letters = Some(collection.into());
        self
    }

    /// The items at which a batch is sent, and the most bytes in a batch of several records.
    /// Default: 1,000 and 1 MiB.
    pub fn batch_limits(mut self, items: usize, bytes: usize) -> Self {
        (self.limits.items, self.limits.bytes) = (items, bytes);
        self
    }

    /// The most batches that are sent and not acknowledged. Default: 4.
    pub fn in_flight(mut self, batches: usize) -> Self {
        self.limits.in_flight = batches;
        self
    }

    /// The nodes that must have a batch before it is acknowledged. Default: the client's.
    pub fn write_concern(self, concern: WriteConcern) -> Self {
        Self { call: self.call.with("w", &concern), ..self }
    }

    /// Whether a batch is synced to disk before it is acknowledged. Default: the client's.
    pub fn durability(self, durability: Durability) -> Self {
        Self { call: self.call.with("durability", &durability), ..self }
    }

    /// The time limit of each request, with its retries; zero for none. Default: the client's.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.call.command.timeout = timeout;
        self
    }
}

impl<T: 'static> IntoFuture for OpenChannel<T> {
    type Output = Result<ChannelWriter<T>>;
    type IntoFuture = BoxFuture<Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        let Self { call, dead_letters, mut limits, document } = self;
        Box::pin(async move {
            if [limits.items, limits.bytes, limits.in_flight].contains(&0) {
                return Err(Error::invalid("batch_limits and in_flight must be at least 1"));
            } else if dead_letters.as_deref() == Some("") {
                return Err(Error::invalid("dead_letters must not be empty"));
            }
            let key_source = call.scope.key_source();
            let (window, frame_bytes) = Window::open(call, dead_letters.as_deref()).await?;
            let bytes_max = frame_bytes - ENVELOPE_BYTES.min(frame_bytes / 2);
            limits.bytes = limits.bytes.min(bytes_max);
            Ok(ChannelWriter {
                window,
                key_source,
                limits,
                has_dead_letters: dead_letters.is_some(),
                record: Items::new(bytes_max),
                batch: Items::new(bytes_max),
                batch_size: 0,
                batch_offset: String::new(),
                document,
            })
        })
    }
}

/// Commits writes together with their position in a source, exactly once. Add the items of a source
/// record, then call [`advance`](Self::advance): a batch holds only whole records.
///
/// A batch is sent when it is full, so call [`flush`](Self::flush) when the source is idle, and end
/// with [`close`](Self::close): dropping the writer abandons what is not acknowledged. A batch that
/// fails ends the writer, and every later call returns its error. An invalid argument adds nothing,
/// and a cancelled call can be repeated.
pub struct ChannelWriter<T> {
    window: Window,
    limits: Limits,
    key_source: KeySource,
    has_dead_letters: bool,
    record: Items,
    batch: Items,
    /// The items of the batch, where a record without items counts as one.
    batch_size: usize,
    batch_offset: String,
    document: PhantomData<fn() -> T>,
}

impl<T> ChannelWriter<T> {
    /// Returns the last acknowledged offset; `None` if the channel has none.
    pub fn offset(&self) -> Option<String> {
        self.window.committed().source_offset
    }

    /// Returns the number of items that the channel has written since its creation.
    pub fn written(&self) -> u64 {
        self.window.committed().written
    }

    /// Returns the number of dead letters that the channel has written since its creation.
    pub fn rejected(&self) -> u64 {
        self.window.committed().rejected
    }

    /// Adds an insert into the collection of the channel.
    pub fn insert(&mut self, document: &T) -> Result<()>
    where
        T: Serialize,
    {
        self.window.check()?;
        self.record.push_document(document, self.key_source)
    }

    /// Adds an operation to the current record.
    pub fn write(&mut self, operation: Operation) -> Result<()> {
        self.window.check()?;
        self.record.push_operation(&operation.keyed(self.key_source))
    }

    /// Adds a dead letter for a record that cannot be turned into a write.
    pub fn reject(&mut self, record: &(impl Serialize + ?Sized), reason: &str) -> Result<()> {
        self.window.check()?;
        if !self.has_dead_letters {
            return Err(Error::invalid("reject needs a channel with dead_letters"));
        }
        self.record.push_rejected(record, reason)
    }

    /// Ends a record: all items so far come from the source up to `offset`. Waits only while too
    /// many batches are in flight.
    pub async fn advance(&mut self, offset: &str) -> Result<()> {
        self.window.check()?;
        if offset.len() > OFFSET_BYTES_MAX {
            let message = format!("an offset may have at most {OFFSET_BYTES_MAX} bytes");
            return Err(Error::invalid(message));
        }
        if self.is_full()
            || self.batch.size() + self.record.size() > self.limits.bytes
            || self.batch_size + self.record.count() > ITEMS_MAX
        {
            self.send().await?;
        }
        self.batch_size += self.record.count().max(1);
        self.batch.append(&mut self.record, self.has_dead_letters);
        offset.clone_into(&mut self.batch_offset);
        if self.is_full() {
            self.send().await?;
        }
        Ok(())
    }

    /// Commits everything up to the last [`advance`](Self::advance).
    pub async fn flush(&mut self) -> Result<()> {
        self.send().await?;
        self.window.wait(0).await
    }

    /// Flushes and ends the writer. Fails if items follow the last [`advance`](Self::advance).
    pub async fn close(&mut self) -> Result<()> {
        self.flush().await?;
        self.window.end(Error::new(ErrorKind::Closed, "the channel writer is closed"));
        match self.record.count() {
            0 => Ok(()),
            count => Err(Error::invalid(format_args!(
                "{count} items were not written, because no advance() followed them"
            ))),
        }
    }

    fn is_full(&self) -> bool {
        self.batch_size >= self.limits.items || self.batch.size() >= self.limits.bytes
    }

    async fn send(&mut self) -> Result<()> {
        if self.batch_size > 0 {
            self.window.wait(self.limits.in_flight - 1).await?;
            self.batch_size = 0;
            let (batch, offset) = (&mut self.batch, &self.batch_offset);
            self.window.push(offset, |fields| batch.drain_into(fields)).await;
        }
        Ok(())
    }
}

impl<T> Drop for ChannelWriter<T> {
    fn drop(&mut self) {
        let has_rest = self.batch_size + self.record.count() > 0 || !self.window.is_idle();
        if has_rest && self.window.check().is_ok() {
            log::warn!("a channel writer was dropped with items that are not acknowledged");
        }
    }
}

impl<T> fmt::Debug for ChannelWriter<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ChannelWriter").field("offset", &self.offset()).finish_non_exhaustive()
    }
}
