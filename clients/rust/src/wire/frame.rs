//! Frames. Numbers are big-endian, and each prefix is present if its flag is set.
//!
//! ```text
//! | "NEXA" | version | type | flags | length | request id | epoch, lsn | raw length | payload |
//!     4         1        1      2       4          4            16            4
//! ```

use bytes::{Buf, Bytes, BytesMut};
use serde::de::DeserializeOwned;

use super::types::{response, RequestType};
use super::{codec, lz4};
use crate::{Document, Error, Position, Result};

const MAGIC_AND_VERSION: &[u8] = b"NEXA\x01";
const HEADER_BYTES: usize = 12;
const REQUEST_ID: u16 = 0x01;
const TOKEN: u16 = 0x02;
const COMPRESSED: u16 = 0x04;
const SLOW_DOWN: u16 = 0x10;
/// Compressing a smaller payload saves less than it costs.
const COMPRESS_BYTES_MIN: usize = 1024;

/// A response. Its payload is a slice of the read buffer, and is validated when it is used.
#[derive(Clone, Default)]
pub struct Frame {
    pub kind: u8,
    pub slow_down: bool,
    pub id: Option<u32>,
    pub position: Option<Position>,
    pub payload: Bytes,
}

impl Frame {
    /// The error that this response reports, if any. NOT_FOUND is a result.
    pub fn error(&self) -> Option<Error> {
        if self.kind != response::ERROR && self.kind != response::DUPLICATE {
            return None;
        }
        let details = codec::validated(&self.payload).and_then(codec::decode::<Document>);
        Some(details.map_or_else(|_| Error::protocol("malformed error response"), Error::from_node))
    }

    /// The validated payload of a successful response.
    pub fn body(&self) -> Result<&[u8]> {
        match self.kind {
            response::SUCCESS | response::PONG => codec::validated(&self.payload),
            response::NOT_FOUND => Err(Error::with_code("NOT_FOUND", "not found")),
            _ => Err(self.error().unwrap_or_else(|| self.unexpected())),
        }
    }

    pub fn decode<T: DeserializeOwned>(&self) -> Result<T> {
        codec::decode(self.body()?)
    }

    /// Like [`Frame::decode`], with `None` for NOT_FOUND.
    pub fn decode_optional<T: DeserializeOwned>(&self) -> Result<Option<T>> {
        (self.kind != response::NOT_FOUND).then(|| self.decode()).transpose()
    }

    pub fn unexpected(&self) -> Error {
        Error::protocol(format_args!("unexpected response type {:#04x}", self.kind))
    }
}

/// What a connection has negotiated about its frames.
#[derive(Clone, Copy)]
pub struct Framing {
    pub max_frame: usize,
    pub lz4: bool,
}

impl Default for Framing {
    fn default() -> Self {
        Self { max_frame: 16 << 20, lz4: false }
    }
}

impl Framing {
    /// Appends a request whose payload `write` appends. CONNECT has no id. A request above
    /// `max_frame` is refused, because the node would close the connection.
    pub fn write(
        self,
        out: &mut Vec<u8>,
        kind: RequestType,
        id: Option<u32>,
        wants_position: bool,
        write: impl FnOnce(&mut Vec<u8>),
    ) -> Result<()> {
        let start = out.len();
        let mut flags = if wants_position { TOKEN } else { 0 };
        out.extend_from_slice(&[0; HEADER_BYTES]);
        if let Some(id) = id {
            flags |= REQUEST_ID;
            out.extend_from_slice(&id.to_be_bytes());
        }
        let payload = out.len();
        write(out);
        let length = out.len() - start - HEADER_BYTES;
        if length > self.max_frame {
            out.truncate(start);
            let message =
                format!("the request has {length} bytes; max_frame is {}", self.max_frame);
            return Err(Error::with_code("TOO_LARGE", message));
        }
        if self.lz4 && length >= COMPRESS_BYTES_MIN && compress(out, payload) {
            flags |= COMPRESSED;
        }
        let length = (out.len() - start - HEADER_BYTES) as u32;
        let header = &mut out[start..start + HEADER_BYTES];
        header[..5].copy_from_slice(MAGIC_AND_VERSION);
        header[5] = kind as u8;
        header[6..8].copy_from_slice(&flags.to_be_bytes());
        header[8..].copy_from_slice(&length.to_be_bytes());
        Ok(())
    }

    /// Removes the first frame from `input` if it is complete. An invalid header is an error at
    /// once, before its payload is awaited.
    pub fn read(self, input: &mut BytesMut) -> Result<Option<Frame>> {
        let Some(header) = input.get(..HEADER_BYTES) else { return Ok(None) };
        let Some(mut header) = header.strip_prefix(MAGIC_AND_VERSION) else {
            return Err(Error::protocol("the peer does not speak version 1 of NEXA"));
        };
        let (kind, flags, length) = (header.get_u8(), header.get_u16(), header.get_u32() as usize);
        let has = |flag: u16| flags & flag != 0;
        let prefix = 4 * usize::from(has(REQUEST_ID))
            + 16 * usize::from(has(TOKEN))
            + 4 * usize::from(has(COMPRESSED));
        let allowed = REQUEST_ID | TOKEN | SLOW_DOWN | if self.lz4 { COMPRESSED } else { 0 };
        if !response::is_known(kind) || has(!allowed) || length < prefix || length > self.max_frame
        {
            let header = format!("type {kind:#04x}, flags {flags:#06x}, length {length}");
            return Err(Error::protocol(format_args!("invalid frame header: {header}")));
        }
        if input.len() < HEADER_BYTES + length {
            return Ok(None);
        }
        let mut prefixes = &input[HEADER_BYTES..];
        let id = has(REQUEST_ID).then(|| prefixes.get_u32());
        let position =
            has(TOKEN).then(|| Position { epoch: prefixes.get_u64(), lsn: prefixes.get_u64() });
        let raw_length = has(COMPRESSED).then(|| prefixes.get_u32() as usize);
        input.advance(HEADER_BYTES + prefix);
        let mut payload = input.split_to(length - prefix).freeze();
        if let Some(raw_length) = raw_length {
            let raw = (raw_length <= self.max_frame).then(|| lz4::decompress(&payload, raw_length));
            payload = raw.flatten().ok_or_else(|| Error::protocol("corrupt LZ4 block"))?.into();
        }
        Ok(Some(Frame { kind, slow_down: has(SLOW_DOWN), id, position, payload }))
    }
}

/// The id and the total length of the first request in `frames`, which this client has written.
pub fn request_id_and_length(frames: &[u8]) -> (u32, usize) {
    let mut rest = &frames[HEADER_BYTES - 4..];
    let length = HEADER_BYTES + rest.get_u32() as usize;
    (rest.get_u32(), length)
}

/// Replaces `out[start..]` with its length and its LZ4 block, if that is shorter.
fn compress(out: &mut Vec<u8>, start: usize) -> bool {
    let (raw_length, block) = (out.len() - start, lz4::compress(&out[start..]));
    let is_shorter = block.len() + 4 < raw_length;
    if is_shorter {
        out.truncate(start);
        out.extend_from_slice(&(raw_length as u32).to_be_bytes());
        out.extend_from_slice(&block);
    }
    is_shorter
}
