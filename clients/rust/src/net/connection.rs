//! A connection that many callers share.
//!
//! Callers append frames to one buffer, and one task writes whatever has accumulated and routes the
//! responses by request id. A caller never touches the socket, so dropping its future cannot leave
//! half a frame behind, and a response without a waiter is discarded. The task never waits for a
//! caller: the node's flow control bounds what a slow cursor buffers.

use std::collections::BTreeMap;
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{ready, Context, Poll};

use bytes::BytesMut;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::sync::{mpsc, oneshot, Notify};

use super::outbox::{Outbox, Ticket};
use super::socket::{fill, lost, Greeting, Socket};
use super::stream_queue::StreamQueue;
use crate::wire::fields::Fields;
use crate::wire::frame::Frame;
use crate::wire::types::response;
use crate::wire::{codec, scan};
use crate::{lock, Error, RequestType, Result};

/// A node sends STREAM_START and two chunks before it needs credit.
const INITIAL_CREDIT: u32 = 3;
/// Output is written in pieces of this size, and a larger buffer is freed after use.
const WRITE_BYTES: usize = 256 << 10;
/// In ticks: a PING tells a slow request from a dead node, and keeps an idle connection alive.
const PING_WHEN_SILENT: u32 = 4;
const PING_WHEN_IDLE: u32 = 240;
const DRAIN_LIMIT: std::time::Duration = std::time::Duration::from_secs(5);

pub struct Connection {
    pub greeting: Greeting,
    pub stream_queue: Arc<StreamQueue>,
    state: Mutex<State>,
    has_output: Notify,
    closing: Notify,
}

#[derive(Default)]
struct State {
    outbox: Outbox,
    next_id: u32,
    /// The waiters, by the first of their consecutive request ids.
    slots: BTreeMap<u32, Slot>,
    error: Option<Error>,
    expects_input: bool,
    /// The ticks since the last input, or since input was first expected.
    quiet_ticks: u32,
}

enum Slot {
    /// One or more requests with one response each. A missing response has no id.
    Batch { frames: Vec<Frame>, missing: usize, sender: oneshot::Sender<Vec<Frame>> },
    /// Stays until the stream's last frame, even after a CANCEL, to enforce the credit.
    Stream { credit: u32, sender: mpsc::UnboundedSender<Result<Frame>> },
}

impl State {
    /// Reserves `count` consecutive ids that no waiter has.
    fn reserve(&mut self, count: u32) -> u32 {
        loop {
            let first = self.next_id.max(1);
            let Some(end) = first.checked_add(count) else {
                self.next_id = 1;
                continue;
            };
            let used_end = self.slots.range(..end).next_back().map_or(0, |(id, slot)| match slot {
                Slot::Batch { frames, .. } => id + frames.len() as u32,
                Slot::Stream { .. } => id + 1,
            });
            self.next_id = if used_end > first { used_end } else { end };
            if used_end <= first {
                return first;
            }
        }
    }

    fn expect_input(&mut self) {
        if !std::mem::replace(&mut self.expects_input, true) {
            self.quiet_ticks = 0;
        }
    }

    fn deliver(&mut self, frame: Frame, stream_queue: &StreamQueue) -> Result<()> {
        let Some(id) = frame.id else {
            // A node reports why it closes a connection in an error without an id.
            return Err(frame
                .error()
                .map_or_else(|| Error::protocol("a response has no id"), lost));
        };
        let Some((&first, slot)) = self.slots.range_mut(..=id).next_back() else { return Ok(()) };
        let is_complete = match slot {
            Slot::Batch { frames, missing, .. } => {
                if let Some(place) =
                    frames.get_mut((id - first) as usize).filter(|f| f.id.is_none())
                {
                    *place = frame;
                    *missing -= 1;
                }
                *missing == 0
            }
            Slot::Stream { .. } if id != first => false,
            Slot::Stream { credit, sender } => {
                let continues =
                    matches!(frame.kind, response::STREAM_START | response::STREAM_CHUNK);
                if continues && *credit == 0 {
                    let error = Error::protocol("the node exceeded the credit of a stream");
                    let _ = sender.send(Err(error.clone()));
                    return Err(lost(error));
                }
                *credit -= u32::from(continues);
                if frame.kind == response::STREAM_END || !continues && sender.is_closed() {
                    stream_queue.signal();
                }
                let _ = sender.send(Ok(frame));
                !continues
            }
        };
        if is_complete {
            if let Some(Slot::Batch { frames, sender, .. }) = self.slots.remove(&first) {
                let _ = sender.send(frames);
            }
        }
        Ok(())
    }
}

/// `count` requests of one type. `write` appends the payload of the one with the given index.
pub struct Requests<F> {
    pub kind: RequestType,
    pub wants_position: bool,
    pub count: usize,
    pub write: F,
}

impl Connection {
    pub fn spawn(Socket { io, input, greeting }: Socket) -> Arc<Self> {
        let (stream_queue, state, has_output, closing) = Default::default();
        let connection = Arc::new(Self { greeting, stream_queue, state, has_output, closing });
        let task = CloseOnDrop(connection.clone());
        tokio::spawn(async move {
            let (reader, writer) = tokio::io::split(io);
            tokio::select! {
                biased;
                () = task.0.closing.notified() => {}
                Err(error) = task.0.read(reader, input) => task.0.close(error),
                Err(error) = task.0.write(writer) => task.0.close(error),
            }
        });
        connection
    }

    /// Sends requests with one lock and one wake-up. After an error nothing was sent.
    pub fn submit<F>(self: &Arc<Self>, requests: Requests<F>) -> Result<Pending>
    where
        F: FnMut(usize, &mut Vec<u8>),
    {
        let (sender, receiver) = oneshot::channel();
        let (frames, missing) = (vec![Frame::default(); requests.count], requests.count);
        Ok(Pending {
            request: self.enqueue(requests, Slot::Batch { frames, missing, sender })?,
            receiver,
        })
    }

    /// Sends one request whose result may be a stream.
    pub fn submit_stream<F>(self: &Arc<Self>, request: Requests<F>) -> Result<Chunks>
    where
        F: FnMut(usize, &mut Vec<u8>),
    {
        let (sender, receiver) = mpsc::unbounded_channel();
        let request = self.enqueue(request, Slot::Stream { credit: INITIAL_CREDIT, sender })?;
        Ok(Chunks { request, receiver, stream: None })
    }

    pub fn request(self: &Arc<Self>, kind: RequestType, fields: &Fields) -> Result<Pending> {
        let write = |_, out: &mut Vec<u8>| fields.write(out);
        self.submit(Requests { kind, wants_position: false, count: 1, write })
    }

    fn enqueue<F>(self: &Arc<Self>, mut requests: Requests<F>, slot: Slot) -> Result<InFlight>
    where
        F: FnMut(usize, &mut Vec<u8>),
    {
        let mut state = lock(&self.state);
        if let Some(error) = &state.error {
            return Err(lost(error));
        }
        let (first, start) = (state.reserve(requests.count as u32), state.outbox.bytes.len());
        for index in 0..requests.count {
            let (kind, id) = (requests.kind, Some(first + index as u32));
            let write = |out: &mut Vec<u8>| (requests.write)(index, out);
            let framing = self.greeting.framing;
            if let Err(error) =
                framing.write(&mut state.outbox.bytes, kind, id, requests.wants_position, write)
            {
                state.outbox.bytes.truncate(start);
                return Err(error);
            }
        }
        state.slots.insert(first, slot);
        state.expect_input();
        let ticket = state.outbox.ticket(start);
        drop(state);
        if start == 0 {
            self.has_output.notify_one();
        }
        Ok(InFlight { connection: self.clone(), id: first, ticket, is_finished: false })
    }

    /// Sends a request with numeric fields, and discards its response.
    pub fn notify(&self, kind: RequestType, fields: &[(&str, u64)]) {
        self.append(&mut lock(&self.state), kind, fields);
    }

    fn append(&self, state: &mut State, kind: RequestType, fields: &[(&str, u64)]) {
        if state.error.is_none() {
            let id = Some(state.reserve(1));
            // A few numbers cannot exceed `max_frame`.
            let _ = self.greeting.framing.write(&mut state.outbox.bytes, kind, id, false, |out| {
                codec::put_map(out, fields.len());
                for (name, value) in fields {
                    codec::put(out, *name);
                    codec::put(out, value);
                }
            });
            state.expect_input();
            self.has_output.notify_one();
        }
    }

    /// Called four times a second. Returns for how many ticks expected input has been missing.
    /// Counting ticks instead of time does not blame the node when this process is suspended.
    pub fn tick(&self) -> u32 {
        let mut state = lock(&self.state);
        state.quiet_ticks += 1;
        if state.quiet_ticks == if state.expects_input { PING_WHEN_SILENT } else { PING_WHEN_IDLE }
        {
            self.append(&mut state, RequestType::Ping, &[]);
        }
        state.quiet_ticks * u32::from(state.expects_input)
    }

    /// The number of waiters; `None` if the connection is closed.
    pub fn load(&self) -> Option<usize> {
        let state = lock(&self.state);
        state.error.is_none().then(|| state.slots.len())
    }

    /// Fails all waiters with `error`, unless the connection is already closed.
    pub fn close(&self, error: Error) {
        let mut state = lock(&self.state);
        state.error.get_or_insert(error);
        state.slots.clear();
        state.outbox.take(&mut Vec::new());
        self.closing.notify_one();
        self.stream_queue.signal();
    }

    /// Refuses new requests, and closes once those in flight have their responses. Closing at once
    /// would leave the outcome of writes unknown.
    pub fn retire(self: &Arc<Self>, error: Error) {
        if lock(&self.state).error.replace(error).is_some() {
            return;
        }
        let this = self.clone();
        tokio::spawn(async move {
            let drained = async {
                while lock(&this.state).slots.values().any(|it| matches!(it, Slot::Batch { .. })) {
                    tokio::time::sleep(DRAIN_LIMIT / 500).await;
                }
            };
            let _ = tokio::time::timeout(DRAIN_LIMIT, drained).await;
            this.close(this.error());
        });
    }

    fn error(&self) -> Error {
        lock(&self.state).error.clone().unwrap_or_else(|| lost("the stream has ended"))
    }

    async fn read(&self, mut reader: impl AsyncRead + Unpin, mut input: BytesMut) -> Result<()> {
        loop {
            fill(&mut reader, &mut input).await?;
            let mut state = lock(&self.state);
            while let Some(frame) = self.greeting.framing.read(&mut input)? {
                state.deliver(frame, &self.stream_queue)?;
            }
            (state.expects_input, state.quiet_ticks) = (!state.slots.is_empty(), 0);
        }
    }

    async fn write(&self, mut writer: impl AsyncWrite + Unpin) -> Result<()> {
        let mut output = Vec::new();
        loop {
            self.has_output.notified().await;
            if self.load() > Some(1) {
                // Other callers are probably runnable; their requests can share the system call.
                tokio::task::yield_now().await;
            }
            lock(&self.state).outbox.take(&mut output);
            for piece in output.chunks(WRITE_BYTES) {
                writer.write_all(piece).await.map_err(lost)?;
                if piece.len() == WRITE_BYTES {
                    // A node that accepts a long upload is alive, although a PING cannot pass it.
                    lock(&self.state).quiet_ticks = 0;
                }
            }
            output.clear();
            output.shrink_to(WRITE_BYTES);
        }
    }
}

/// Fails the waiters if the runtime drops the connection's task.
struct CloseOnDrop(Arc<Connection>);

impl Drop for CloseOnDrop {
    fn drop(&mut self) {
        self.0.close(lost("the runtime has shut down"));
    }
}

/// Cancels its request when it is dropped before the last response.
struct InFlight {
    connection: Arc<Connection>,
    id: u32,
    ticket: Ticket,
    is_finished: bool,
}

impl Drop for InFlight {
    fn drop(&mut self) {
        if self.is_finished {
            return;
        }
        let mut state = lock(&self.connection.state);
        if state.outbox.withdraw(self.id, self.ticket) {
            state.slots.remove(&self.id);
            return;
        }
        if let Some(Slot::Batch { .. }) = state.slots.get(&self.id) {
            state.slots.remove(&self.id);
        }
        self.connection.append(&mut state, RequestType::Cancel, &[("request_id", self.id.into())]);
    }
}

/// The responses to submitted requests, in request order.
pub struct Pending {
    request: InFlight,
    receiver: oneshot::Receiver<Vec<Frame>>,
}

impl Pending {
    /// The responses, if they have arrived.
    pub fn try_take(&mut self) -> Option<Vec<Frame>> {
        let frames = self.receiver.try_recv().ok()?;
        self.request.is_finished = true;
        Some(frames)
    }
}

impl Future for Pending {
    type Output = Result<Vec<Frame>>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let Ok(frames) = ready!(Pin::new(&mut self.receiver).poll(cx)) else {
            return Poll::Ready(Err(self.request.connection.error()));
        };
        // A node turns a result above `max_frame` into a stream, which nobody would read here.
        self.request.is_finished = frames[0].kind != response::STREAM_START;
        Poll::Ready(self.request.is_finished.then_some(frames).ok_or_else(|| {
            Error::with_code("RESULT_TOO_LARGE", "the result exceeds max_frame: use a cursor")
        }))
    }
}

/// The frames of a result that may be a stream.
pub struct Chunks {
    request: InFlight,
    receiver: mpsc::UnboundedReceiver<Result<Frame>>,
    stream: Option<u64>,
}

impl Chunks {
    /// Returns the next frame after STREAM_START, and grants credit for another chunk.
    pub fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Result<Frame>> {
        let connection = &self.request.connection;
        loop {
            let frame =
                ready!(self.receiver.poll_recv(cx)).unwrap_or_else(|| Err(connection.error()))?;
            match (frame.kind, self.stream) {
                (response::STREAM_START, None) => {
                    let id = scan::field(codec::validated(&frame.payload)?, "stream");
                    let id = id.and_then(|id| codec::decode(id).ok());
                    self.stream = Some(id.ok_or_else(|| Error::protocol("a stream has no id"))?);
                    continue;
                }
                (response::STREAM_CHUNK, Some(stream)) => {
                    let mut state = lock(&connection.state);
                    if let Some(Slot::Stream { credit, .. }) = state.slots.get_mut(&self.request.id)
                    {
                        *credit += 1;
                        let fields = [("stream", stream), ("credit", 1)];
                        connection.append(&mut state, RequestType::CursorCredit, &fields);
                    }
                }
                (response::STREAM_START | response::STREAM_CHUNK, _) => Err(frame.unexpected())?,
                _ => self.request.is_finished = true,
            }
            return Poll::Ready(Ok(frame));
        }
    }
}
