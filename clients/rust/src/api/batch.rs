//! Several writes in one request.

use std::borrow::Borrow;

use serde::{Deserialize, Serialize};

use super::bulk::summarize;
use super::call::{Call, Reply};
use super::scope::Scope;
use crate::exec::command::{Command, Response};
use crate::key::{deserialize_with_text, text, KeySource};
use crate::model::BatchError;
use crate::net::time::Deadline;
use crate::request::BatchWrite;
use crate::wire::codec::{self, REQUEST_DEPTH_MAX};
use crate::wire::fields::Fields;
use crate::wire::scan;
use crate::{Collection, Document, Error, RequestType, Result, Value};

/// One write of a [batch](Collection::batch) or a [`BulkWriter`](crate::BulkWriter).
#[derive(Clone)]
#[must_use = "an operation does nothing until it is passed to a batch"]
pub struct Operation {
    pub(super) fields: Fields,
    is_insert: bool,
}

impl Operation {
    fn new(action: &str, key: Option<impl Serialize>) -> Self {
        // An operation is enclosed by the request and its array `operations`.
        let mut fields = Fields::nested(2);
        fields.set("op", action);
        let is_insert = key.is_none();
        if let Some(key) = key {
            fields.set_key("key", &key);
        }
        Self { fields, is_insert }
    }

    fn with<V: Serialize + ?Sized>(mut self, name: &'static str, value: &V) -> Self {
        if self.is_insert && name != "collection" {
            self.fields.fail(Error::invalid(format_args!("an insert takes no {name}")));
        }
        self.fields.set(name, value);
        self
    }

    fn with_data(mut self, document: &impl Serialize) -> Self {
        self.fields.set_document("data", document);
        self
    }

    /// Generates the key of an insert into the collection whose type `source` belongs to.
    pub(super) fn keyed(mut self, source: KeySource) -> Self {
        let is_ours = self.is_insert && !self.fields.has("collection");
        if !source.is_node() && is_ours && self.fields.lacks_key() {
            self.fields.add_key(source);
        }
        self
    }

    /// The encoded size, without the names of the fields.
    pub(super) fn size(&self) -> usize {
        self.fields.iter().map(|(_, value)| value.len()).sum()
    }

    /// Inserts a document.
    pub fn insert(document: &impl Serialize) -> Self {
        Self::new("create", None::<&str>).with_data(document)
    }

    /// Inserts or replaces the document with this key.
    pub fn put(key: impl Serialize, document: &impl Serialize) -> Self {
        Self::new("put", Some(key)).with_data(document)
    }

    /// Sets fields or applies update operators. A missing document is a conflict.
    pub fn update(key: impl Serialize, updates: Document) -> Self {
        Self::new("update", Some(key)).with("updates", &updates)
    }

    /// Deletes a document. A missing document is a conflict.
    pub fn delete(key: impl Serialize) -> Self {
        Self::new("delete", Some(key))
    }

    /// Writes to another collection of the same database.
    pub fn collection(self, name: &str) -> Self {
        self.with("collection", name)
    }

    /// Whether a missing document is inserted. Default: true for a put, false for an update.
    pub fn upsert(self, upsert: bool) -> Self {
        self.with("upsert", &upsert)
    }

    /// The `_rev` that the document must have; otherwise the operation is a conflict.
    pub fn if_match(self, revision: u64) -> Self {
        self.with("if_match", &revision)
    }

    /// A filter that the document must match; otherwise the operation is a conflict.
    pub fn guard(self, filter: Document) -> Self {
        self.with("filters", &filter)
    }
}

/// Encoded operations.
#[derive(Default)]
pub(super) struct Operations {
    pub bytes: Vec<u8>,
    pub count: usize,
}

impl Operations {
    pub fn push(&mut self, operation: &Operation) -> Result<()> {
        operation.fields.check()?;
        operation.fields.write(&mut self.bytes);
        self.count += 1;
        Ok(())
    }

    pub fn add_to<R>(&self, mut call: Call<R>) -> BatchWrite<R> {
        call.command.fields.set_array("operations", self.count, &self.bytes);
        BatchWrite(call)
    }
}

/// The result of a batch.
#[derive(Clone, Debug, Deserialize)]
#[non_exhaustive]
#[serde(remote = "Self")]
pub struct BatchResult {
    /// The keys of the documents that were written, in order.
    #[serde(skip)]
    pub ids: Vec<Option<String>>,
    /// The same keys in their own types.
    #[serde(rename = "ids")]
    pub id_values: Vec<Value>,
    /// The number of writes that were applied.
    pub count: u64,
    /// The items that failed. Only an [`Error::batch_result`] has any.
    #[serde(default)]
    pub errors: Vec<BatchError>,
}

deserialize_with_text! { BatchResult, ids = |it| it.id_values.iter().map(text).collect() }

/// Sends a batch, and fails if one of its operations has failed.
pub(super) async fn execute(
    scope: &Scope,
    command: &Command,
    deadline: Deadline,
) -> Result<Response> {
    let response = scope.execute(command, deadline).await?;
    if scan::field(response.frames[0].body()?, "errors").is_none() {
        return Ok(response);
    }
    let result: BatchResult = response.frames[0].decode()?;
    match summarize(&result.errors) {
        None => Ok(response),
        // The transaction is aborted, so nothing remains.
        Some(first) if scope.attempt.is_some() => Err(first),
        Some(first) => Err(first.into_incomplete_batch(result)),
    }
}

/// The result of a batch, with or without failed operations.
pub(super) fn with_failures(outcome: Result<BatchResult>) -> Result<BatchResult> {
    outcome.or_else(|error| error.batch_result().cloned().ok_or(error))
}

impl<T> Collection<T> {
    /// Applies up to 100,000 operations, atomically by default. With `atomic(false)`, failed
    /// operations end in [`IncompleteWrite`](crate::ErrorKind::IncompleteWrite) with an
    /// [`Error::batch_result`], and the other writes remain.
    pub fn batch(
        &self,
        operations: impl IntoIterator<Item = Operation>,
    ) -> BatchWrite<BatchResult> {
        let (mut call, mut encoded) =
            (self.call(RequestType::BatchWrite, Reply::value), Operations::default());
        let source = self.scope.key_source();
        if let Err(error) =
            operations.into_iter().try_for_each(|operation| encoded.push(&operation.keyed(source)))
        {
            call.command
                .fields
                .fail(Error::invalid(format_args!("operation {}: {error}", encoded.count)));
        }
        encoded.add_to(call)
    }
}

impl<T: Serialize> Collection<T> {
    /// Inserts up to 100,000 documents, in the manner of [`batch`](Self::batch).
    pub fn insert_many(
        &self,
        documents: impl IntoIterator<Item = impl Borrow<T>>,
    ) -> BatchWrite<BatchResult> {
        let mut call = self.call(RequestType::BatchWrite, Reply::value);
        let (mut bytes, mut count) = (Vec::new(), 0);
        let source = self.scope.key_source();
        for document in documents {
            let start = bytes.len();
            // A document is enclosed by the request and its array `documents`.
            if let Err(why) =
                codec::encode_document(&mut bytes, document.borrow(), REQUEST_DEPTH_MAX - 2)
                    .and_then(|()| source.complete(&mut bytes, start))
            {
                call.command
                    .fields
                    .fail(Error::invalid(format_args!("invalid document {count}: {why}")));
                break;
            }
            count += 1;
        }
        call.command.fields.set_array("documents", count, &bytes);
        BatchWrite(call)
    }

    /// Inserts or replaces the document with this key. For a conditional replacement, pass
    /// [`Operation::put`] to [`batch`](Self::batch).
    pub fn put(&self, key: impl Serialize, document: &T) -> BatchWrite<BatchResult> {
        self.batch([Operation::put(key, document)])
    }
}
