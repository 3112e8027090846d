//! Writes by filter. A node may stop a change of many documents early, at a shutdown or a change
//! of leadership; the client then continues after the last key, with a new `op_id`.

use serde::de::DeserializeOwned;
use serde::Serialize;

use super::call::{Call, Decoder, Reply};
use super::scope::Scope;
use crate::exec::command::{Command, Response};
use crate::net::time::{timed_out, Deadline};
use crate::request::{DeleteByFilter, UpdateByFilter};
use crate::wire::codec;
use crate::wire::scan::{self, elements};
use crate::{doc, key, Collection, Document, Error, ErrorKind, RequestType, Result, Value};

/// The result of an update or replacement by filter.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct UpdateResult {
    /// The number of documents that matched.
    pub matched: u64,
    /// The number of documents that changed.
    pub modified: u64,
    /// The key of the document that an upsert inserted.
    pub upserted_id: Option<String>,
    /// The same key in its own type; null without one.
    pub upserted_id_value: Value,
}

/// Two keys with the same encoding are equal, even if they are objects that contain NaN.
impl PartialEq for UpdateResult {
    fn eq(&self, other: &Self) -> bool {
        let encoded = |result: &Self| rmp_serde::to_vec(&result.upserted_id_value).ok();
        (self.matched, self.modified, &self.upserted_id)
            == (other.matched, other.modified, &other.upserted_id)
            && (self.upserted_id_value == other.upserted_id_value
                || encoded(self) == encoded(other))
    }
}

impl Eq for UpdateResult {}

impl UpdateResult {
    /// Adds the counts of a response or an error. A deleted document counts as modified.
    pub(super) fn add(&mut self, step: &Document) {
        let modified = step["modified"].as_u64().or(step["deleted"].as_u64()).unwrap_or(0);
        self.modified = self.modified.saturating_add(modified);
        self.matched = self.matched.saturating_add(step["matched"].as_u64().unwrap_or(modified));
        self.upserted_id = key::text(&step["upserted_id"]);
        self.upserted_id_value = step["upserted_id"].clone();
    }

    pub(super) fn of(reply: Reply) -> Result<Self> {
        let mut total = Self::default();
        for frame in &reply.response.frames {
            total.add(&frame.decode()?);
        }
        Ok(total)
    }
}

fn deleted(reply: Reply) -> Result<u64> {
    UpdateResult::of(reply).map(|total| total.modified)
}

fn many<R>(mut call: Call<R>) -> Call<R> {
    call.command.is_resumable = true;
    call.with("many", &true)
}

impl<T> Collection<T> {
    fn by_filter<R>(&self, kind: RequestType, filter: Document, decode: Decoder<R>) -> Call<R> {
        self.call(kind, decode).with("filters", &filter)
    }

    /// Updates the first document that matches a filter.
    pub fn update_one(&self, filter: Document, updates: Document) -> UpdateByFilter<UpdateResult> {
        let call = self.by_filter(RequestType::UpdateByFilter, filter, UpdateResult::of);
        UpdateByFilter(call.with("updates", &updates))
    }

    /// Updates all documents that match a filter. Outside a transaction this is not atomic, and can
    /// end with [`IncompleteWrite`](ErrorKind::IncompleteWrite).
    pub fn update_many(&self, filter: Document, updates: Document) -> UpdateByFilter<UpdateResult> {
        UpdateByFilter(many(self.update_one(filter, updates).0))
    }

    /// Replaces the first document that matches a filter. It keeps its key.
    pub fn replace_one(&self, filter: Document, document: &T) -> UpdateByFilter<UpdateResult>
    where
        T: Serialize,
    {
        let call = self.by_filter(RequestType::UpdateByFilter, filter, UpdateResult::of);
        UpdateByFilter(call.with_document("data", document))
    }

    /// Deletes the first document that matches a filter, and returns 1 or 0.
    pub fn delete_one(&self, filter: Document) -> DeleteByFilter<u64> {
        DeleteByFilter(self.by_filter(RequestType::DeleteByFilter, filter, deleted))
    }

    /// Deletes all documents that match a filter, and returns their number. Outside a transaction
    /// this is not atomic, and can end with [`IncompleteWrite`](ErrorKind::IncompleteWrite).
    pub fn delete_many(&self, filter: Document) -> DeleteByFilter<u64> {
        DeleteByFilter(many(self.delete_one(filter).0))
    }
}

fn returning<R, T: DeserializeOwned>(call: Call<R>) -> Call<Option<T>> {
    call.with("return", "before").decoding(|reply| reply.field("document"))
}

impl<T: DeserializeOwned> Collection<T> {
    /// Atomically updates the first match, and returns it as it was before.
    pub fn find_one_and_update(
        &self,
        filter: Document,
        updates: Document,
    ) -> UpdateByFilter<Option<T>> {
        UpdateByFilter(returning(self.update_one(filter, updates).0))
    }

    /// Atomically replaces the first match, and returns it as it was before.
    pub fn find_one_and_replace(&self, filter: Document, document: &T) -> UpdateByFilter<Option<T>>
    where
        T: Serialize,
    {
        UpdateByFilter(returning(self.replace_one(filter, document).0))
    }

    /// Atomically deletes the first match, and returns it.
    pub fn find_one_and_delete(&self, filter: Document) -> DeleteByFilter<Option<T>> {
        DeleteByFilter(returning(self.delete_one(filter).0))
    }
}

impl<T> UpdateByFilter<Option<T>> {
    /// Returns the document as it is after the change.
    pub fn return_after(self) -> Self {
        Self(self.0.with("return", "after"))
    }
}

/// Gives an upsert a key that the collection's type can read, for the case that it inserts.
pub(super) fn add_default_key(scope: &Scope, command: &mut Command) -> Result<()> {
    let fields = &mut command.fields;
    let is_upsert = command.kind == RequestType::UpdateByFilter
        && fields.get("upsert").is_some_and(|it| matches!(codec::decode(it), Ok(true)));
    if !is_upsert || fields.has("default_key") {
        return Ok(());
    }
    fields.check()?;
    let has = |name, test: fn(&[u8]) -> bool| fields.get(name).is_some_and(test);
    if !has("filters", names_key) && !has("updates", sets_key) && !has("data", sets_key) {
        let key = scope.key_source().generate(fields.get("data")).map_err(Error::invalid)?;
        fields.set_some("default_key", key);
    }
    Ok(())
}

/// Whether the node takes the key of a new document from this filter.
fn names_key(filter: &[u8]) -> bool {
    let is_equality = |(name, operand): (&[u8], _)| match name {
        b"$in" | b"$all" => elements(operand).next().is_some_and(|first| {
            is_literal(first) && elements(operand).all(|each| are_equal(first, each))
        }),
        _ => name == b"$eq",
    };
    scan::entries(filter).any(|(name, value)| match name {
        b"$and" => elements(value).any(names_key),
        b"$or" => elements(value).count() == 1 && elements(value).any(names_key),
        _ if name == b"_id" || name.starts_with(b"_id.") => {
            is_literal(value) || scan::entries(value).any(is_equality)
        }
        _ => false,
    })
}

/// Whether two values are the same, or are an integer and a float of the same value.
fn are_equal(left: &[u8], right: &[u8]) -> bool {
    let integer = |bytes| match codec::decode(bytes).ok()? {
        Value::Int(number) => Some(i128::from(number)),
        Value::UInt(number) => Some(number.into()),
        other => other.as_f64().filter(|it| it.fract() == 0.0 && it.abs() < 1e20).map(|it| it as _),
    };
    left == right || integer(left).is_some_and(|it| integer(right) == Some(it))
}

/// Whether a condition is a value, and neither an object of operators nor a regular expression.
fn is_literal(condition: &[u8]) -> bool {
    match scan::entries(condition).next() {
        Some((name, _)) => name == b"$ref" || !name.starts_with(b"$"),
        None => !matches!(codec::decode(condition), Ok(Value::Ext(99, _))),
    }
}

/// Whether a document, an update, one of its operators or a stage of its pipeline has `_id`.
fn sets_key(update: &[u8]) -> bool {
    elements(update).any(sets_key)
        || scan::entries(update)
            .any(|(name, value)| name == b"_id" || name.starts_with(b"$") && sets_key(value))
}

fn next_of(step: &Document) -> Option<&Value> {
    step.get("next").filter(|next| key::text(next).is_some())
}

/// Sends `command` until the node reports that it is done. Returns the response of each step.
/// A command that is not resumable has one step, and fails if that is not the last.
pub(super) async fn execute_many(
    scope: &Scope,
    command: &mut Command,
    deadline: Deadline,
) -> Result<Response> {
    let (mut frames, mut total, mut next) = (Vec::new(), UpdateResult::default(), None);
    let error = loop {
        let result = scope.execute(command, deadline).await;
        let step = match result.and_then(|it| Ok((it.frames[0].decode::<Document>()?, it.frames))) {
            Ok((step, more)) => {
                frames.extend(more);
                step
            }
            Err(error) => break error,
        };
        if step["done"].as_bool() == Some(true) {
            return Ok(Response { frames, chunks: None });
        }
        total.add(&step);
        let Some(key) = next_of(&step) else {
            break Error::protocol("a response lacks next");
        };
        command.fields.set("start_after", key);
        if total.matched > 0 {
            // Otherwise a remainder without matches would insert a document.
            command.fields.remove("upsert");
            command.fields.remove("default_key");
        }
        next = Some(key.clone());
        if !command.is_resumable {
            break Error::new(ErrorKind::Server, "the node stopped early");
        } else if !deadline.allows(command.response_margin()) {
            break timed_out();
        }
    };
    if scope.attempt.is_some() {
        return Err(error);
    }
    if let Some(key) = next_of(error.details()) {
        total.add(error.details());
        next = Some(key.clone());
    }
    let Some(next) = next.filter(|_| total.matched > 0) else { return Err(error) };
    let place = key::text(&next).unwrap_or_default();
    let context =
        format!("{} documents up to key {place:?} were processed before this error", total.matched);
    let details = doc! {"matched": total.matched, "modified": total.modified, "next": next};
    // The last step may have changed documents after `next`, and resuming would change them twice.
    let is_unknown = matches!(error.kind(), ErrorKind::UnknownOutcome | ErrorKind::WriteConcern);
    let kind = if is_unknown { ErrorKind::UnknownOutcome } else { ErrorKind::IncompleteWrite };
    Err(error.wrap(kind, &context, details))
}
