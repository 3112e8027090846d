//! The encoded items of a channel's record or batch. A push that fails adds nothing.

use serde::Serialize;

use crate::key::KeySource;
use crate::wire::codec::{self, REQUEST_DEPTH_MAX};
use crate::wire::fields::Fields;
use crate::{Error, Operation, Result};

/// The node's limit for a batch.
pub const ITEMS_MAX: usize = 100_000;
/// The most that a record adds to `record_sizes`.
const SIZE_BYTES: usize = 5;
/// Followed by a document, this is the operation that inserts it.
const INSERT: &[u8] = b"\x82\xa2op\xa6create\xa4data";

pub struct Items {
    bytes_max: usize,
    writes: List,
    rejected: List,
    /// Of a batch with dead letters: the number of writes of each record that has any.
    record_sizes: Vec<usize>,
}

#[derive(Default)]
struct List {
    bytes: Vec<u8>,
    sizes: Vec<usize>,
}

impl List {
    fn append(&mut self, other: &mut Self) {
        self.bytes.append(&mut other.bytes);
        self.sizes.append(&mut other.sizes);
    }

    /// Removes the prefix of every item if all are plain inserts, and returns whether they are.
    fn unwrap_inserts(&mut self) -> bool {
        let ranges = self.sizes.iter().scan(0, |end, size| {
            *end += size;
            Some(*end - size..*end)
        });
        if !ranges.clone().all(|range| self.bytes[range].starts_with(INSERT)) {
            return false;
        }
        let mut end = 0;
        for range in ranges {
            self.bytes.copy_within(range.start + INSERT.len()..range.end, end);
            end += range.len() - INSERT.len();
        }
        self.bytes.truncate(end);
        true
    }

    fn drain_into(&mut self, fields: &mut Fields, name: &'static str) {
        if !self.sizes.is_empty() {
            fields.set_array(name, self.sizes.len(), &self.bytes);
        }
        self.bytes.clear();
        self.sizes.clear();
    }
}

impl Items {
    pub fn new(bytes_max: usize) -> Self {
        Self {
            bytes_max,
            writes: List::default(),
            rejected: List::default(),
            record_sizes: Vec::new(),
        }
    }

    pub fn count(&self) -> usize {
        self.writes.sizes.len() + self.rejected.sizes.len()
    }

    pub fn size(&self) -> usize {
        self.writes.bytes.len() + self.rejected.bytes.len() + SIZE_BYTES * self.record_sizes.len()
    }

    pub fn push_document(&mut self, document: &impl Serialize, source: KeySource) -> Result<()> {
        self.push(false, |out| {
            out.extend_from_slice(INSERT);
            let start = out.len();
            // A document is enclosed by the request, its array and the operation.
            codec::encode_document(out, document, REQUEST_DEPTH_MAX - 3)
                .and_then(|()| source.complete(out, start))
                .map_err(|why| Error::invalid(format_args!("invalid document: {why}")))
        })
    }

    pub fn push_operation(&mut self, operation: &Operation) -> Result<()> {
        self.push(false, |out| operation.fields.check().map(|()| operation.fields.write(out)))
    }

    pub fn push_rejected<R: Serialize + ?Sized>(&mut self, record: &R, reason: &str) -> Result<()> {
        let mut fields = Fields::nested(2);
        fields.set("record", record);
        fields.set("error", reason);
        self.push(true, |out| fields.check().map(|()| fields.write(out)))
    }

    fn push<F>(&mut self, is_rejected: bool, write: F) -> Result<()>
    where
        F: FnOnce(&mut Vec<u8>) -> Result<()>,
    {
        let (bytes_max, room, count) = (self.bytes_max, self.bytes_max - self.size(), self.count());
        let list = if is_rejected { &mut self.rejected } else { &mut self.writes };
        let start = list.bytes.len();
        let mut result = write(&mut list.bytes);
        let size = list.bytes.len() - start;
        if result.is_ok() && (size > room || count >= ITEMS_MAX) {
            let limit = format!("{bytes_max} bytes or {ITEMS_MAX} items");
            let message = format!("the items between two calls of advance() exceed {limit}");
            result = Err(Error::with_code("TOO_LARGE", message));
        }
        match result {
            Ok(()) => list.sizes.push(size),
            Err(_) => list.bytes.truncate(start),
        }
        result
    }

    /// Moves the items of a record to the end.
    pub fn append(&mut self, record: &mut Self, has_dead_letters: bool) {
        if has_dead_letters && !record.writes.sizes.is_empty() {
            self.record_sizes.push(record.writes.sizes.len());
        }
        self.writes.append(&mut record.writes);
        self.rejected.append(&mut record.rejected);
    }

    /// Moves the items to a request. Plain inserts alone are sent as documents, which is faster.
    pub fn drain_into(&mut self, fields: &mut Fields) {
        if self.record_sizes.iter().any(|size| *size > 1) {
            fields.set("record_sizes", &self.record_sizes);
        }
        self.record_sizes.clear();
        let name = if self.writes.unwrap_inserts() { "documents" } else { "operations" };
        self.writes.drain_into(fields, name);
        self.rejected.drain_into(fields, "rejected");
    }
}
