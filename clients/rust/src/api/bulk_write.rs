//! A list of inserts and of writes by filter. Consecutive inserts share a request; every other
//! operation is one of its own, which waits for the previous one.

use std::collections::BTreeMap;
use std::fmt;
use std::future::IntoFuture;
use std::time::Duration;

use serde::Serialize;

use super::batch::{with_failures, Operations};
use super::call::{BoxFuture, Call, Reply};
use crate::key::KeySource;
use crate::model::{BatchError, Durability};
use crate::wire::fields::Fields;
use crate::{
    BatchResult, Collection, Document, Error, ErrorKind, Operation, RequestType, Result,
    UpdateResult, Value, WriteConcern,
};

const INSERT_COUNT_MAX: usize = 1000;
const INSERT_BYTES_MAX: usize = 1 << 20;
/// Errors that concern one operation, after which an unordered list continues.
const OPERATION_ERRORS: [&str; 7] = [
    "BAD_FILTER",
    "BAD_REQUEST",
    "BAD_UPDATE",
    "CONFLICT",
    "DUPLICATE",
    "NO_SUCH_INDEX",
    "TOO_LARGE",
];

/// One operation of a [bulk write](Collection::bulk_write).
#[derive(Clone)]
#[must_use = "an operation does nothing until it is passed to a bulk write"]
pub struct WriteModel {
    /// `None` for a write by filter.
    insert: Option<Operation>,
    kind: RequestType,
    fields: Fields,
}

impl WriteModel {
    fn by_filter(kind: RequestType, filter: &Document) -> Self {
        Self { insert: None, kind, fields: Fields::default() }.with("filters", filter)
    }

    fn with<V: Serialize + ?Sized>(mut self, name: &'static str, value: &V) -> Self {
        if self.insert.is_some() || name == "upsert" && self.kind == RequestType::DeleteByFilter {
            self.fields.fail(Error::invalid(format_args!("this operation takes no {name}")));
        }
        self.fields.set(name, value);
        self
    }

    /// Inserts a document.
    pub fn insert_one(document: &impl Serialize) -> Self {
        let insert = Some(Operation::insert(document));
        Self { insert, kind: RequestType::BatchWrite, fields: Fields::default() }
    }

    /// Updates the first document that matches a filter.
    pub fn update_one(filter: Document, updates: Document) -> Self {
        Self::by_filter(RequestType::UpdateByFilter, &filter).with("updates", &updates)
    }

    /// Updates all documents that match a filter.
    pub fn update_many(filter: Document, updates: Document) -> Self {
        Self::update_one(filter, updates).with("many", &true)
    }

    /// Replaces the first document that matches a filter. It keeps its key.
    pub fn replace_one(filter: Document, document: &impl Serialize) -> Self {
        let mut model = Self::by_filter(RequestType::UpdateByFilter, &filter);
        model.fields.set_document("data", document);
        model
    }

    /// Deletes the first document that matches a filter.
    pub fn delete_one(filter: Document) -> Self {
        Self::by_filter(RequestType::DeleteByFilter, &filter)
    }

    /// Deletes all documents that match a filter.
    pub fn delete_many(filter: Document) -> Self {
        Self::delete_one(filter).with("many", &true)
    }

    /// Whether an update or a replacement inserts a document if none matches.
    pub fn upsert(self, upsert: bool) -> Self {
        self.with("upsert", &upsert)
    }

    /// The order that decides which document is the first.
    pub fn sort(self, sort: Document) -> Self {
        self.with("sort", &sort)
    }

    /// Takes any one match instead of the first by key. Not with `sort`.
    pub fn any_order(self, any_order: bool) -> Self {
        self.with("any_order", &any_order)
    }

    /// The name of the index to use, or `none` for a collection scan.
    pub fn hint(self, index: &str) -> Self {
        self.with("hint", index)
    }

    /// How strings are compared.
    pub fn collation(self, collation: crate::model::Collation) -> Self {
        self.with("collation", &collation)
    }
}

/// The result of a bulk write. Operations are numbered from 0.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct BulkWriteResult {
    /// The keys of the inserted documents, by the number of the operation.
    pub inserted_ids: BTreeMap<u64, Value>,
    /// The keys of the documents that upserts inserted, by the number of the operation.
    pub upserted_ids: BTreeMap<u64, Value>,
    /// The number of documents that updates and replacements matched.
    pub matched: u64,
    /// The number of those that changed.
    pub modified: u64,
    /// The number of documents that were deleted.
    pub deleted: u64,
    /// The operations that failed.
    pub errors: Vec<BatchError>,
    /// The number of operations that are finished: applied, or listed in `errors`.
    pub acknowledged: u64,
}

/// The failure of a bulk write. Outside a transaction, the writes in `result` remain.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct BulkWriteError {
    /// What stopped the list at `result.acknowledged`, or else the first of `result.errors`.
    pub error: Error,
    /// The progress.
    pub result: Box<BulkWriteResult>,
}

impl fmt::Display for BulkWriteError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.error.fmt(f)
    }
}

impl std::error::Error for BulkWriteError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        self.error.source()
    }
}

/// For `?`. It drops the progress, so a failure after some operations becomes `IncompleteWrite`
/// unless its outcome is unknown.
impl From<BulkWriteError> for Error {
    fn from(failure: BulkWriteError) -> Self {
        let acknowledged = failure.result.acknowledged;
        match failure.error.kind() {
            ErrorKind::UnknownOutcome | ErrorKind::WriteConcern => failure.error,
            _ if acknowledged == 0 => failure.error,
            _ => failure.error.wrap(
                ErrorKind::IncompleteWrite,
                &format!("a bulk write finished {acknowledged} operations"),
                crate::doc! {"acknowledged": acknowledged},
            ),
        }
    }
}

/// A bulk write, which starts when it is awaited.
#[must_use = "a request is not sent until it is awaited"]
pub struct BulkWrite {
    collection: Collection,
    models: Vec<WriteModel>,
    is_ordered: bool,
    /// The fields that every request gets.
    common: Fields,
    timeout: Option<Duration>,
}

impl<T> Collection<T> {
    /// Runs a list of inserts and of writes by filter, one after the other.
    ///
    /// An operation that cannot be encoded fails the call before its first write. Otherwise the
    /// first failure ends the list, and the other writes remain. In a transaction it aborts that.
    pub fn bulk_write(&self, models: impl IntoIterator<Item = WriteModel>) -> BulkWrite {
        BulkWrite {
            collection: self.write_only(),
            models: models.into_iter().collect(),
            is_ordered: true,
            common: Fields::default(),
            timeout: None,
        }
    }
}

enum Step {
    Inserts(Operations),
    Change(RequestType, Fields),
}

/// Groups the inserts, and fails for the first operation that is invalid.
fn steps_of(models: Vec<WriteModel>, source: KeySource) -> Result<Vec<Step>> {
    let mut steps = Vec::new();
    for (index, model) in models.into_iter().enumerate() {
        let invalid = |error| Error::invalid(format_args!("operation {index}: {error}"));
        model.fields.check().map_err(invalid)?;
        let Some(insert) = model.insert.map(|it| it.keyed(source)) else {
            steps.push(Step::Change(model.kind, model.fields));
            continue;
        };
        match steps.last_mut() {
            Some(Step::Inserts(batch))
                if batch.count < INSERT_COUNT_MAX
                    && batch.bytes.len() + insert.size() <= INSERT_BYTES_MAX =>
            {
                batch.push(&insert).map_err(invalid)?
            }
            _ => {
                let mut batch = Operations::default();
                batch.push(&insert).map_err(invalid)?;
                steps.push(Step::Inserts(batch));
            }
        }
    }
    Ok(steps)
}

impl BulkWrite {
    /// Whether the first failed operation ends the list, as it always does in a transaction.
    /// Default: true.
    pub fn ordered(mut self, ordered: bool) -> Self {
        self.is_ordered = ordered;
        self
    }

    /// The nodes that must have each write before it is acknowledged. Default: the client's.
    pub fn write_concern(mut self, concern: WriteConcern) -> Self {
        self.common.set("w", &concern);
        self
    }

    /// Whether each write is synced to disk before it is acknowledged. Default: the client's.
    pub fn durability(mut self, durability: Durability) -> Self {
        self.common.set("durability", &durability);
        self
    }

    /// The time limit of each request; zero for none. Default: the client's.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = Some(timeout);
        self
    }

    fn is_in_transaction(&self) -> bool {
        self.collection.scope.attempt.is_some()
    }

    fn call<R>(&self, kind: RequestType, decode: fn(Reply) -> Result<R>) -> Call<R> {
        let mut call = self.collection.call(kind, decode);
        call.command.fields.extend(&self.common);
        call.command.timeout = self.timeout.unwrap_or(call.command.timeout);
        call
    }

    async fn run(mut self, total: &mut BulkWriteResult) -> Result<()> {
        self.is_ordered |= self.is_in_transaction();
        self.common.check()?;
        for step in steps_of(std::mem::take(&mut self.models), self.collection.scope.key_source())?
        {
            match step {
                Step::Inserts(batch) => self.insert(batch, total).await?,
                Step::Change(kind, fields) => self.change(kind, fields, total).await?,
            }
            if self.is_ordered && !total.errors.is_empty() {
                break;
            }
        }
        super::bulk::summarize(&total.errors).map_or(Ok(()), Err)
    }

    async fn insert(&self, batch: Operations, total: &mut BulkWriteResult) -> Result<()> {
        let request = batch.add_to(self.call(RequestType::BatchWrite, Reply::value::<BatchResult>));
        let request = request.atomic(self.is_in_transaction()).ordered(self.is_ordered);
        let done = with_failures(request.await)?;
        let mut ids = done.id_values.into_iter().filter(|id| *id != Value::Null);
        let mut errors = done.errors.into_iter().peekable();
        for position in 0..batch.count as u64 {
            let index = total.acknowledged;
            match errors.next_if(|error| error.index == position) {
                Some(error) => total.errors.push(BatchError { index, ..error }),
                None => {
                    let id = ids.next().ok_or_else(|| Error::protocol("a batch lacks a key"))?;
                    total.inserted_ids.insert(index, id);
                }
            }
            total.acknowledged += 1;
            if self.is_ordered && !total.errors.is_empty() {
                break;
            }
        }
        Ok(())
    }

    /// Returns only an error that ends the whole list.
    async fn change(
        &self,
        kind: RequestType,
        fields: Fields,
        total: &mut BulkWriteResult,
    ) -> Result<()> {
        let mut call = self.call(kind, UpdateResult::of);
        call.command.fields.extend(&fields);
        call.command.is_resumable = fields.has("many");
        let (mut done, mut failure) = (UpdateResult::default(), None);
        match call.send().await {
            Ok(result) => done = result,
            Err(error) => {
                done.add(error.details());
                failure = Some(error);
            }
        }
        if kind == RequestType::DeleteByFilter {
            total.deleted += done.modified;
        } else {
            total.matched += done.matched;
            total.modified += done.modified;
        }
        let index = total.acknowledged;
        if let Some(error) = failure {
            let cause = error.cause().filter(|_| error.kind() == ErrorKind::IncompleteWrite);
            let cause = cause.unwrap_or(&error);
            let code = cause.code().filter(|code| OPERATION_ERRORS.contains(code));
            let Some(code) = code.filter(|_| !self.is_in_transaction()) else { return Err(error) };
            let (code, error) = (code.to_owned(), cause.to_string());
            total.errors.push(BatchError {
                index,
                code,
                error,
                index_name: None,
                id: None,
                id_value: Value::Null,
            });
        }
        total.upserted_ids.extend(done.upserted_id.map(|_| (index, done.upserted_id_value)));
        total.acknowledged += 1;
        Ok(())
    }
}

impl IntoFuture for BulkWrite {
    type Output = Result<BulkWriteResult, BulkWriteError>;
    type IntoFuture = BoxFuture<Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let (mut result, scope) = (BulkWriteResult::default(), self.collection.scope.clone());
            match scope.hold(self.run(&mut result)).await {
                Ok(()) => Ok(result),
                // The transaction is aborted, so nothing remains.
                Err(error) if scope.attempt.is_some() => {
                    Err(BulkWriteError { error, result: Box::default() })
                }
                Err(error) => Err(BulkWriteError { error, result: Box::new(result) }),
            }
        })
    }
}
