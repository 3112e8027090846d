//! A command is an operation that may be sent several times. An envelope holds the fields that
//! differ between its attempts.

use std::time::Duration;

use super::router::{SiteId, HOME};
use crate::net::cluster::Affinity;
use crate::net::connection::{Chunks, Connection, Pending, Requests};
use crate::net::time::{millis, Deadline};
use crate::wire::codec;
use crate::wire::fields::{write_map, Fields};
use crate::wire::frame::Frame;
use crate::wire::table::Access;
use crate::{Position, ReadPreference, RequestType, Result};

/// The most time that is reserved for the response of a request that works until its time limit.
const RESPONSE_MARGIN_MAX: Duration = Duration::from_secs(1);

/// The idempotency key of a write: the client's random id and a counter.
pub type OpId = [u8; 24];

pub enum Mode {
    /// One response.
    Single,
    /// A stream, which is returned after its first chunk.
    Stream,
    /// One response, or a stream that is read to its end.
    Gather,
    /// A READ for each key.
    Pipeline(Keys),
}

/// Encoded keys, and the offset at which each ends.
#[derive(Default)]
pub struct Keys {
    pub bytes: Vec<u8>,
    pub ends: Vec<usize>,
}

pub struct Command {
    pub kind: RequestType,
    pub fields: Fields,
    pub mode: Mode,
    pub timeout: Duration,
    /// Overrides the client's read preference.
    pub preference: Option<ReadPreference>,
    pub traceparent: Option<String>,
    /// Whether this is a change of many documents that is continued until it is done.
    pub is_resumable: bool,
    pub affinity: Option<Affinity>,
    /// The cluster of a command that is not routed.
    pub site: SiteId,
}

/// The responses to a command. There is at least one frame, and none is an error.
pub struct Response {
    pub frames: Vec<Frame>,
    /// The rest of a stream.
    pub chunks: Option<Chunks>,
}

pub enum Submitted {
    Frames(Pending),
    Chunks(Chunks),
}

#[derive(Clone, Copy)]
pub struct Envelope {
    pub deadline: Deadline,
    pub op_id: Option<OpId>,
    pub after: Option<Position>,
    pub wants_position: bool,
}

impl Command {
    pub fn new(kind: RequestType, timeout: Duration) -> Self {
        let (fields, mode) = (Fields::default(), Mode::Single);
        Self {
            kind,
            fields,
            mode,
            timeout,
            preference: None,
            traceparent: None,
            is_resumable: false,
            affinity: None,
            site: HOME,
        }
    }

    pub fn is_write(&self) -> bool {
        self.kind.access() == Access::Write
    }

    /// Whether this is a write that can be repeated without an `op_id`.
    pub fn is_idempotent(&self) -> bool {
        use RequestType::*;
        matches!(self.kind, CreateConsumer | AdvanceConsumer | DropConsumer)
            || matches!(self.kind, OpenChannel | ChannelWrite | DropChannel)
    }

    /// Whether the command goes to the owner of a database.
    pub fn is_routed(&self) -> bool {
        use RequestType::*;
        match self.kind {
            Compact | ListChannels => self.fields.has("database") || self.fields.has("collection"),
            Commit | ListDatabases | LeaseSnapshot => false,
            CreateUser | AlterUser | ChangePassword | DeleteUser => false,
            kind => kind.takes("database"),
        }
    }

    /// The time by which the node must stop early, so that its report of progress arrives in time.
    pub fn response_margin(&self) -> Duration {
        let reports_progress = self.kind == RequestType::CreateIndex || self.is_resumable;
        RESPONSE_MARGIN_MAX.min(self.timeout / 4) * u32::from(reports_progress)
    }

    /// Queues the command's frames. After an error nothing was sent.
    pub fn submit(
        &self,
        connection: &std::sync::Arc<Connection>,
        envelope: Envelope,
    ) -> Result<Submitted> {
        let mut extra = Vec::with_capacity(64);
        let extra_count = self.write_envelope(&mut extra, envelope);
        let (kind, wants_position) = (self.kind, envelope.wants_position);
        let write_fields = |out: &mut Vec<u8>, omitted: &str| {
            write_map(out, self.fields.iter().filter(|(name, _)| *name != omitted), extra_count);
            out.extend_from_slice(&extra);
        };
        let request = Requests {
            kind,
            wants_position,
            count: 1,
            write: |_, out: &mut _| write_fields(out, ""),
        };
        match &self.mode {
            Mode::Single => connection.submit(request).map(Submitted::Frames),
            Mode::Stream | Mode::Gather => connection.submit_stream(request).map(Submitted::Chunks),
            Mode::Pipeline(keys) => {
                // The compact form: `[collection, key, options?]`.
                let (mut prefix, mut options) = (Vec::new(), Vec::new());
                if self.fields.iter().count() + extra_count > 1 {
                    write_fields(&mut options, "collection");
                }
                codec::put_array(&mut prefix, 2 + usize::from(!options.is_empty()));
                prefix.extend_from_slice(self.fields.get("collection").unwrap_or_default());
                let mut start = 0;
                let write = |index: usize, out: &mut Vec<u8>| {
                    out.extend_from_slice(&prefix);
                    out.extend_from_slice(&keys.bytes[start..keys.ends[index]]);
                    out.extend_from_slice(&options);
                    start = keys.ends[index];
                };
                let requests = Requests { kind, wants_position, count: keys.ends.len(), write };
                connection.submit(requests).map(Submitted::Frames)
            }
        }
    }

    /// Appends the map entries of the envelope and returns their number.
    fn write_envelope(&self, out: &mut Vec<u8>, envelope: Envelope) -> usize {
        let mut count = 0;
        let mut name = |out: &mut Vec<u8>, name: &str| {
            codec::put(out, name);
            count += 1;
        };
        // A point read ends without a time limit on the node, which saves parsing one.
        let is_bounded = self.kind == RequestType::Read || self.kind.access() == Access::Other;
        if let Some(remaining) = (!is_bounded).then(|| envelope.deadline.remaining()).flatten() {
            name(out, "timeout_ms");
            codec::put(out, &millis(remaining.saturating_sub(self.response_margin())).max(1));
        }
        if let Some(op_id) = envelope.op_id {
            name(out, "op_id");
            codec::put(out, &crate::Binary(op_id.to_vec()));
        }
        if let Some(after) = envelope.after {
            name(out, "after");
            codec::put(out, &[after.epoch, after.lsn]);
        }
        if let Mode::Stream = self.mode {
            name(out, "stream");
            codec::put(out, &true);
        }
        if let Some(parent) = self.traceparent.as_deref() {
            name(out, "traceparent");
            codec::put(out, parent);
        }
        count
    }
}
