//! A collection, and its requests by key. The other files of this folder add theirs.

use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde::Serialize;

use super::call::{Call, Decoder, Reply};
use super::scope::Scope;
use crate::key::{self, KeySource};
use crate::request::{Create, Delete, MultiRead, Read, Update};
use crate::wire::types::response;
use crate::wire::{codec, scan};
use crate::{Document, Error, RequestType, Result, Watch};

/// A collection whose documents are read and written as `T`. The handle is cheap to clone.
///
/// A field named `_id` holds the key; if it is missing or `None`, an insert or upsert generates one
/// in the type that `T` declares: a string, an ObjectId or a UUID. For any other type that is a
/// [`Validation`](crate::ErrorKind::Validation) error. A field named `_rev` receives the revision
/// of a read with `rev(true)`, and is never stored.
///
/// A key is a string, a number, an object, a [`Binary`](crate::Binary), a Boolean, a
/// [`Timestamp`](crate::Timestamp), a [`Uuid`](crate::Uuid) or an [`ObjectId`](crate::ObjectId), or
/// a type that is serialized as one. `7` and `"7"` are different keys. Methods by key take an
/// object only as `doc! {"_id": object}`, so that a filter in place of a key is an error. The order
/// of its fields is a part of the key, so it must not be a `HashMap`.
///
/// Filters and updates are [`Document`]s and never structs, whose `None` fields Serde may skip.
/// `doc! {}` matches every document.
pub struct Collection<T = Document> {
    pub(super) scope: Scope,
    name: Arc<str>,
    document: PhantomData<fn() -> T>,
}

impl<T> Collection<T> {
    pub(super) fn new(scope: Scope, name: impl Into<Arc<str>>) -> Self
    where
        T: DeserializeOwned,
    {
        let scope = Scope { key_source_of: KeySource::of::<T>, ..scope };
        Self { scope, name: name.into(), document: PhantomData }
    }

    fn create_call<R>(&self, document: &impl Serialize, decode: Decoder<R>) -> Call<R> {
        let mut call = self.call(RequestType::Create, decode).with_document("data", document);
        let fields = &mut call.command.fields;
        if fields.lacks_key() {
            fields.add_key(self.scope.key_source());
        }
        call
    }

    pub(super) fn call<R>(&self, kind: RequestType, decode: Decoder<R>) -> Call<R> {
        self.scope.call(kind, decode).with("collection", self.name())
    }

    /// Returns the name of the collection.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the same collection with another document type, for example that of a projection.
    pub fn with_type<U: DeserializeOwned>(&self) -> Collection<U> {
        Collection::new(self.scope.clone(), self.name.clone())
    }

    /// Returns the same collection for a type that can only be serialized, such as one that
    /// borrows. Missing keys are still generated for `T`.
    pub fn write_only<U>(&self) -> Collection<U> {
        Collection { scope: self.scope.clone(), name: self.name.clone(), document: PhantomData }
    }

    /// Deletes a document, and returns whether it existed.
    pub fn delete(&self, key: impl Serialize) -> Delete<bool> {
        let existed = |reply: Reply| match reply.response.frames[0].kind {
            response::NOT_FOUND => Ok(false),
            _ => reply.ignore().map(|()| true),
        };
        Delete(self.call(RequestType::Delete, existed).with_key("key", &key))
    }
}

impl<T: Serialize> Collection<T> {
    /// Inserts a document and returns its key, as text if it is not a string;
    /// [`insert_and_get`](Self::insert_and_get) returns it in its own type. An existing key is a
    /// [`DuplicateKey`](crate::ErrorKind::DuplicateKey) error.
    pub fn insert(&self, document: &T) -> Create<String> {
        let call = self.create_call(document, |reply| {
            key::text(&reply.value()?).ok_or_else(|| Error::protocol("a response lacks the key"))
        });
        Create(call.with("return", "id"))
    }
}

impl<T: DeserializeOwned> Collection<T> {
    /// Like [`insert`](Self::insert), but returns the document as it was stored.
    pub fn insert_and_get(&self, document: &impl Serialize) -> Create<T> {
        Create(self.create_call(document, created))
    }

    /// Returns the document with this key.
    pub fn get(&self, key: impl Serialize) -> Read<Option<T>> {
        Read(self.call(RequestType::Read, Reply::optional).with_key("key", &key))
    }

    /// Returns the documents with these keys, in order, from one snapshot.
    pub fn get_many(&self, keys: &[impl Serialize]) -> MultiRead<Vec<Option<T>>> {
        let mut call = self.call(RequestType::MultiRead, Reply::value);
        call.command.fields.set_keys("keys", keys);
        MultiRead(call)
    }

    /// Sets fields or applies update operators. Returns the new document, or `None` if there is no
    /// document with this key.
    pub fn update(&self, key: impl Serialize, updates: Document) -> Update<Option<T>> {
        Update(
            self.call(RequestType::Update, Reply::optional)
                .with_key("key", &key)
                .with("updates", &updates),
        )
    }

    /// Prepares a stream of the changes in this collection.
    pub fn watch(&self) -> Watch<T> {
        Watch::new(&self.scope, Some(self.name()))
    }
}

/// The document in a response to CREATE, which has the key as `id` in front of it. A stored document
/// begins with `_id`, so a leading `id` is never the program's own.
fn created<T: DeserializeOwned>(reply: Reply) -> Result<T> {
    let body = reply.response.frames[0].body()?;
    let mut rest = body;
    match (scan::head(&mut rest), scan::head(&mut rest), scan::next(&mut rest)) {
        (Some(scan::Head::Map(count @ 1..)), Some(scan::Head::Str(b"id")), Some(_)) => {
            let mut stored = Vec::with_capacity(body.len());
            codec::put_map(&mut stored, count - 1);
            stored.extend_from_slice(rest);
            codec::decode(&stored)
        }
        _ => codec::decode(body),
    }
}

impl<T> Clone for Collection<T> {
    fn clone(&self) -> Self {
        self.write_only()
    }
}

impl<T> fmt::Debug for Collection<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Collection").field(&self.name).finish()
    }
}
