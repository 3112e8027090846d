//! Cursors. Documents are decoded one at a time from the chunk in the read buffer.

use std::collections::VecDeque;
use std::fmt;
use std::future::{poll_fn, Future};
use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{ready, Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use futures_core::Stream;
use serde::de::DeserializeOwned;
use tokio::time::{sleep, Sleep};

use super::call::Reply;
use super::scope::Scope;
use crate::net::connection::Chunks;
use crate::net::time::timed_out;
use crate::wire::frame::Frame;
use crate::wire::scan::{self, Head};
use crate::wire::{codec, types::response};
use crate::{Error, Result};

/// A [`Stream`] of the results of a query, from one snapshot. Dropping it releases the snapshot.
///
/// The node stays at most two chunks ahead, so a slow reader uses little memory and delays no other
/// request. The time limit applies to each chunk. A document that does not fit `T` yields an error
/// and the cursor continues; any other error ends it.
#[must_use = "streams do nothing unless polled"]
pub struct Cursor<T> {
    source: Source,
    document: PhantomData<fn() -> T>,
}

struct Source {
    /// The unread documents of each received chunk.
    buffered: VecDeque<Bytes>,
    chunks: Option<Chunks>,
    scope: Scope,
    timeout: Duration,
    timer: Option<Pin<Box<Sleep>>>,
    /// The error that has ended the result early.
    failure: Option<Error>,
}

impl Source {
    fn buffer(&mut self, frame: &Frame) -> Result<()> {
        let mut array = match frame.kind {
            response::STREAM_END => return Ok(()),
            response::STREAM_CHUNK => {
                scan::field(codec::validated(&frame.payload)?, "documents").unwrap_or_default()
            }
            _ => frame.body()?,
        };
        let Some(Head::Array(_)) = scan::head(&mut array) else {
            return Err(Error::protocol("a result is not an array"));
        };
        self.buffered.push_back(frame.payload.slice_ref(array));
        Ok(())
    }

    fn pop(&mut self) -> Option<Bytes> {
        loop {
            let documents = self.buffered.front_mut()?;
            if let Some(length) = scan::next(&mut &documents[..]).map(<[u8]>::len) {
                return Some(documents.split_to(length));
            }
            self.buffered.pop_front();
        }
    }

    fn poll_document(&mut self, cx: &mut Context<'_>) -> Poll<Result<Option<Bytes>>> {
        loop {
            if let Some(document) = self.pop() {
                return Poll::Ready(Ok(Some(document)));
            }
            let Some(chunks) = &mut self.chunks else { return Poll::Ready(Ok(None)) };
            self.scope.attempt.as_ref().map_or(Ok(()), |attempt| attempt.check_open())?;
            let Poll::Ready(frame) = chunks.poll_next(cx)? else {
                if !self.timeout.is_zero() {
                    ready!(self
                        .timer
                        .get_or_insert_with(|| Box::pin(sleep(self.timeout)))
                        .as_mut()
                        .poll(cx));
                    return Poll::Ready(Err(timed_out()));
                }
                return Poll::Pending;
            };
            self.timer = None;
            if frame.kind != response::STREAM_CHUNK {
                self.chunks = None;
            }
            self.buffer(&frame)?;
        }
    }

    fn fail(&mut self, error: Error) -> Error {
        self.chunks = None;
        let error = match &self.scope.attempt {
            Some(attempt) => attempt.fail(error, false),
            None => error,
        };
        self.failure.insert(error).clone()
    }
}

impl<T: DeserializeOwned> Cursor<T> {
    pub(super) fn new(Reply { response, scope, timeout }: Reply) -> Result<Self> {
        let (buffered, chunks) = (VecDeque::new(), response.chunks);
        let mut source = Source { buffered, chunks, scope, timeout, timer: None, failure: None };
        response.frames.iter().try_for_each(|frame| source.buffer(frame))?;
        Ok(Self { source, document: PhantomData })
    }

    pub(super) fn next_buffered(&mut self) -> Option<Result<T>> {
        self.source.pop().map(|document| codec::decode(&document))
    }

    /// Returns the next document, or `None` at the end of the whole result. An error that has ended
    /// the cursor is returned by every later call. This is cancel safe.
    pub async fn try_next(&mut self) -> Result<Option<T>> {
        let next = poll_fn(|cx| Pin::new(&mut *self).poll_next(cx)).await;
        next.or_else(|| self.source.failure.clone().map(Err)).transpose()
    }
}

/// Decodes a result that was received completely.
pub(super) fn gather<T: DeserializeOwned>(reply: Reply) -> Result<Vec<T>> {
    let mut cursor = Cursor::new(reply)?;
    std::iter::from_fn(|| cursor.next_buffered()).collect()
}

impl<T: DeserializeOwned> Stream for Cursor<T> {
    type Item = Result<T>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<T>>> {
        let document =
            ready!(self.source.poll_document(cx)).map_err(|error| self.source.fail(error))?;
        Poll::Ready(document.map(|document| codec::decode(&document)))
    }
}

impl<T> fmt::Debug for Cursor<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cursor").finish_non_exhaustive()
    }
}
