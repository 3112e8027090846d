//! The fields of a request, encoded once and reused by every attempt.

use std::ops::Range;

use serde::Serialize;

use super::codec::{self, REQUEST_DEPTH_MAX};
use super::scan;
use crate::key::KeySource;
use crate::{Error, Result};

/// An empty or null value of these must not fall back to a default, or to everything.
const NEVER_EMPTY: [&str; 7] =
    ["key", "collection", "database", "username", "like", "filters", "if_match"];

/// A map under construction. The first error is kept until the request is awaited, so that builders
/// can be chained and a transaction sees it.
#[derive(Clone)]
pub struct Fields {
    values: Vec<u8>,
    entries: Vec<(&'static str, Range<usize>)>,
    /// The nesting that a value may have.
    depth_max: usize,
    error: Option<Error>,
}

impl Default for Fields {
    fn default() -> Self {
        Self::nested(0)
    }
}

impl Fields {
    /// The fields of a map that is enclosed by `levels` containers of its request.
    pub fn nested(levels: usize) -> Self {
        let depth_max = REQUEST_DEPTH_MAX - levels - 1;
        Self { values: Vec::with_capacity(64), entries: Vec::new(), depth_max, error: None }
    }

    /// Sets a field, replacing an earlier value.
    pub fn set<T: Serialize + ?Sized>(&mut self, name: &'static str, value: &T) {
        self.set_with(name, |out, depth_max| codec::encode(out, value, depth_max));
    }

    pub fn set_some<T: Serialize>(&mut self, name: &'static str, value: Option<T>) {
        if let Some(value) = value {
            self.set(name, &value);
        }
    }

    pub fn set_key<T: Serialize + ?Sized>(&mut self, name: &'static str, key: &T) {
        self.set_with(name, |out, _| codec::encode_key(out, key));
    }

    pub fn set_keys<T: Serialize>(&mut self, name: &'static str, keys: &[T]) {
        self.set_with(name, |out, _| {
            codec::put_array(out, keys.len());
            keys.iter().enumerate().try_for_each(|(index, key)| {
                codec::encode_key(out, key).map_err(|why| format!("key {index}: {why}"))
            })
        });
    }

    pub fn set_document<T: Serialize + ?Sized>(&mut self, name: &'static str, document: &T) {
        self.set_with(name, |out, depth_max| codec::encode_document(out, document, depth_max));
    }

    /// Whether `data` is a valid document without `_id`.
    pub fn lacks_key(&self) -> bool {
        self.error.is_none() && self.get("data").is_some_and(|it| scan::field(it, "_id").is_none())
    }

    /// Gives `data` a key from `source`.
    pub fn add_key(&mut self, source: KeySource) {
        let Some(data) = self.get("data").filter(|_| !source.is_node()) else { return };
        let data = data.to_vec();
        self.set_with("data", |out, _| {
            out.extend_from_slice(&data);
            source.complete(out, out.len() - data.len())
        });
    }

    /// Sets a field to an array of `count` values that are already encoded and validated.
    pub fn set_array(&mut self, name: &'static str, count: usize, items: &[u8]) {
        self.set_with(name, |out, _| {
            codec::put_array(out, count);
            out.extend_from_slice(items);
            Ok(())
        });
    }

    /// Sets all fields of `other`, whose errors the caller has checked.
    pub fn extend(&mut self, other: &Self) {
        for (name, value) in other.iter() {
            self.set_with(name, |out, _| {
                out.extend_from_slice(value);
                Ok(())
            });
        }
    }

    fn set_with<F>(&mut self, name: &'static str, write: F)
    where
        F: FnOnce(&mut Vec<u8>, usize) -> Result<(), String>,
    {
        let start = self.values.len();
        let result = write(&mut self.values, self.depth_max);
        self.add(name, start, result);
    }

    fn add(&mut self, name: &'static str, start: usize, result: Result<(), String>) {
        if let Err(why) = result {
            self.fail(Error::invalid(format_args!("invalid {name}: {why}")));
        } else if matches!(self.values[start..], [0xA0 | 0xC0]) && NEVER_EMPTY.contains(&name) {
            self.fail(Error::invalid(format_args!("{name} must not be empty or null")));
        } else if matches!(self.values[start..], [0x80 | 0xC0]) && name == "databases" {
            // A node takes null for no restriction.
            self.fail(Error::invalid("databases must be a map of at least one grant"));
        } else if name == "w" && is_below_one(&self.values[start..]) {
            // A node would take it for 1, which is weaker than its default.
            self.fail(Error::invalid("the write concern w must be at least 1"));
        }
        self.remove(name);
        self.entries.push((name, start..self.values.len()));
    }

    pub fn remove(&mut self, name: &str) {
        self.entries.retain(|(each, _)| *each != name);
    }

    pub fn fail(&mut self, error: Error) {
        self.error.get_or_insert(error);
    }

    pub fn check(&self) -> Result<()> {
        self.error.clone().map_or(Ok(()), Err)
    }

    pub fn get(&self, name: &str) -> Option<&[u8]> {
        self.iter().find_map(|(each, value)| (each == name).then_some(value))
    }

    /// The value of a field that is a string.
    pub fn text(&self, name: &str) -> Option<&str> {
        rmp::decode::read_str_from_slice(self.get(name)?).ok().map(|(text, _)| text)
    }

    pub fn has(&self, name: &str) -> bool {
        self.get(name).is_some()
    }

    /// The names and the encoded values.
    pub fn iter(&self) -> impl Iterator<Item = (&'static str, &[u8])> + Clone {
        self.entries.iter().map(|(name, range)| (*name, &self.values[range.clone()]))
    }

    pub fn write(&self, out: &mut Vec<u8>) {
        write_map(out, self.iter(), 0);
    }
}

fn is_below_one(value: &[u8]) -> bool {
    rmp::decode::read_int(&mut &*value).is_ok_and(|number: i64| number < 1)
}

/// Appends a map of names and encoded values, to which the caller appends `more` entries.
pub fn write_map<'a>(
    out: &mut Vec<u8>,
    entries: impl Iterator<Item = (&'static str, &'a [u8])> + Clone,
    more: usize,
) {
    codec::put_map(out, entries.clone().count() + more);
    for (name, value) in entries {
        codec::put(out, name);
        out.extend_from_slice(value);
    }
}
