//! Serde to and from MessagePack. Structs are maps, and types with two forms, such as IP
//! addresses, take the readable one, so that filters and other clients can use them.
//!
//! Tracking the path of an error is slow, so it is done in a second pass, only after a failure.

use rmp_serde::{Deserializer, Serializer};
use serde::de::DeserializeOwned;
use serde::Serialize;
use serde_path_to_error::{Path, Segment, Track};

use super::scan::{self, Head};
use crate::foreign::{Choices, Conflict, Loss, Reading, Suspects, Typed};
use crate::{Error, ErrorKind, Result, Value};

/// The nesting that a node accepts in a request.
pub const REQUEST_DEPTH_MAX: usize = 100;
/// The nesting that a node accepts in a key.
const KEY_DEPTH_MAX: usize = 32;
/// A row of an aggregation has up to 128 levels, and its response a few more.
const RESPONSE_DEPTH_MAX: usize = 136;

/// Converts anything serializable to a [`Value`], for example to use a struct in an update.
pub fn to_value<T: Serialize + ?Sized>(value: &T) -> Result<Value> {
    let mut bytes = Vec::new();
    encode(&mut bytes, value, REQUEST_DEPTH_MAX).map_err(Error::invalid)?;
    decode(&bytes)
}

/// Converts a [`Value`] to a type, as if it had been read from a node.
pub fn from_value<T: DeserializeOwned>(value: &Value) -> Result<T> {
    let mut bytes = Vec::new();
    encode(&mut bytes, value, RESPONSE_DEPTH_MAX).map_err(Error::invalid)?;
    decode(&bytes)
}

/// Appends a value that cannot fail to encode, such as a number or a string.
pub fn put<T: Serialize + ?Sized>(out: &mut Vec<u8>, value: &T) {
    rmp_serde::encode::write(out, value).expect("scalars are encodable");
}

/// Appends the header of a map.
pub fn put_map(out: &mut Vec<u8>, count: usize) {
    rmp::encode::write_map_len(out, count as u32).expect("a Vec accepts every write");
}

/// Appends the header of an array.
pub fn put_array(out: &mut Vec<u8>, count: usize) {
    rmp::encode::write_array_len(out, count as u32).expect("a Vec accepts every write");
}

/// Appends a value of the program, and checks that a node can parse it. A payload that it cannot
/// parse would abort all transactions on the connection.
pub fn encode<T>(out: &mut Vec<u8>, value: &T, depth_max: usize) -> Result<(), String>
where
    T: Serialize + ?Sized,
{
    let start = out.len();
    let value = &Typed(value);
    let mut serializer = Serializer::new(&mut *out).with_struct_map().with_human_readable();
    if let Err(error) = value.serialize(&mut serializer) {
        return Err(match serde_path_to_error::serialize(value, &mut serializer) {
            Err(located) => format!("{error} at {}", located.path()),
            Ok(()) => error.to_string(),
        });
    }
    scan::validate(&out[start..], depth_max, true).map_err(|flaw| flaw.to_string())
}

/// Like [`encode`], for the argument of a method by key. An object counts only within
/// `{"_id": ...}`, so that a filter in place of a key is an error and not a miss.
pub fn encode_key<T: Serialize + ?Sized>(out: &mut Vec<u8>, key: &T) -> Result<(), String> {
    let start = out.len();
    encode(out, key, 1 + KEY_DEPTH_MAX)?;
    match out[start] {
        // The markers of maps and arrays.
        0x80..=0x9F | 0xDC..=0xDF => unwrap_key(out, start),
        _ => Ok(()),
    }
}

#[cold]
fn unwrap_key(out: &mut Vec<u8>, start: usize) -> Result<(), String> {
    if let Some(Head::Map(count)) = scan::head(&mut &out[start..]) {
        let size =
            scan::field(&out[start..], "_id").filter(|_| count == 1).map(<[u8]>::len).ok_or(
                "an object is a key only as doc! {\"_id\": object}; \
             a filter needs find_one, update_one, replace_one or delete_one",
            )?;
        out.drain(start..out.len() - size);
    }
    match scan::head(&mut &out[start..]) {
        Some(Head::Array(_)) => Err("an array is no key; a byte string is a Binary".into()),
        _ => Ok(()),
    }
}

/// Like [`encode`], for a document to store. Omits a null `_id`, so that the node generates the
/// key, and a null or numeric `_rev`, which once stored would hide the real revision.
pub fn encode_document<T>(out: &mut Vec<u8>, document: &T, depth_max: usize) -> Result<(), String>
where
    T: Serialize + ?Sized,
{
    let start = out.len();
    encode(out, document, depth_max)?;
    omit_server_fields(out, start)
}

fn omit_server_fields(out: &mut Vec<u8>, start: usize) -> Result<(), String> {
    let Some(Head::Map(_)) = scan::head(&mut &out[start..]) else {
        return Err("a document must be a struct or a map".into());
    };
    fn is_stored((key, mut value): &(&[u8], &[u8])) -> bool {
        let head = scan::head(&mut value);
        !matches!(
            (*key, head),
            (b"_id" | b"_rev", Some(Head::Nil)) | (b"_rev", Some(Head::Unsigned))
        )
    }
    if !scan::entries(&out[start..]).all(|entry| is_stored(&entry)) {
        let original = out.split_off(start);
        put_map(out, scan::entries(&original).filter(is_stored).count());
        for (key, value) in scan::entries(&original).filter(is_stored) {
            put(out, &String::from_utf8_lossy(key));
            out.extend_from_slice(value);
        }
    }
    Ok(())
}

/// Checks the payload of a response and returns it.
pub fn validated(payload: &[u8]) -> Result<&[u8]> {
    let result = scan::validate(payload, RESPONSE_DEPTH_MAX, false);
    result.map(|()| payload).map_err(|flaw| Error::protocol(format_args!("a response has {flaw}")))
}

/// Decodes a validated value. An error names the field and the document that contains it.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T> {
    let decoded = Choices::decode(|choices| {
        let (value, suspects) = (attempt(bytes, choices), Suspects::take(choices));
        Some((value?, suspects))
    });
    match decoded {
        Ok(Some((value, None))) => Ok(value),
        Ok(Some((value, Some(suspects)))) => match suspects.loss(bytes, discard::<T>) {
            None => Ok(value),
            Some(loss) => decode_without_loss(bytes).ok_or_else(|| refused(&loss)),
        },
        Ok(None) => decode_tracked(bytes).map_err(|(path, error)| mismatch(bytes, &path, &error)),
        Err(Conflict(name)) => Err(Error::new(
            ErrorKind::Decode,
            format_args!(
                "cannot decode {name:?}: within flatten or an enum, fields of the same name need \
                 the same type of time"
            ),
        )),
    }
}

/// The refused value may fit in another form. This examines every attempt, which is much slower.
#[cold]
fn decode_without_loss<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    let decoded = Choices::decode(|choices| {
        let (value, suspects) = (attempt(bytes, choices), Suspects::take(choices));
        value.filter(|_| suspects.is_none_or(|it| it.loss(bytes, discard::<T>).is_none()))
    });
    decoded.ok().flatten()
}

fn discard<'de, T: DeserializeOwned>(bytes: &'de [u8], choices: &Choices<'de>) {
    attempt::<T>(bytes, choices);
}

fn attempt<'de, T: DeserializeOwned>(bytes: &'de [u8], choices: &Choices<'de>) -> Option<T> {
    T::deserialize(Reading(&mut Deserializer::from_read_ref(bytes), choices)).ok()
}

fn decode_tracked<T: DeserializeOwned>(
    bytes: &[u8],
) -> Result<T, (Path, rmp_serde::decode::Error)> {
    let (mut inner, mut track) = (Deserializer::from_read_ref(bytes), Track::new());
    // The tracker is inside, because it hides the types of the visitors.
    let tracker = serde_path_to_error::Deserializer::new(&mut inner, &mut track);
    T::deserialize(Reading(tracker, &Choices::default())).map_err(|error| (track.path(), error.0))
}

/// Whether `T` can read this value in this field. It is decoded alone, so that any other failure,
/// such as a missing field, has an empty path.
pub fn accepts<T: DeserializeOwned>(name: &str, value: &Value) -> bool {
    let result = decode_tracked::<T>(&alone(name, value));
    result.err().is_none_or(|(path, _)| path.iter().next().is_none())
}

/// Whether Serde buffers this typed value in this field of `T`, so that [`accepts`] cannot tell.
pub fn buffers<T: DeserializeOwned>(name: &str, value: &Value) -> bool {
    let bytes = alone(name, value);
    let choices = Choices::default();
    attempt::<T>(&bytes, &choices);
    choices.has_groups()
}

fn alone(name: &str, value: &Value) -> Vec<u8> {
    let mut bytes = Vec::new();
    put_map(&mut bytes, 1);
    put(&mut bytes, name);
    put(&mut bytes, value);
    bytes
}

fn mismatch(mut bytes: &[u8], path: &Path, error: &rmp_serde::decode::Error) -> Error {
    let mut segments = path.iter();
    let key = loop {
        if let Some(key) = scan::field(bytes, "_id").and_then(key_text) {
            break Some(key);
        }
        let inner = match segments.next() {
            Some(Segment::Map { key }) => scan::field(bytes, key),
            Some(Segment::Seq { index }) => scan::elements(bytes).nth(*index),
            _ => None,
        };
        let Some(inner) = inner else { break None };
        bytes = inner;
    };
    let place = if path.iter().next().is_none() { String::new() } else { format!(" at {path}") };
    undecodable(key, &place, error)
}

fn refused(loss: &Loss<'_>) -> Error {
    let place = format!(" at {}", String::from_utf8_lossy(loss.name));
    let reason = "the value does not fit its field in a flattened Option or enum";
    undecodable(loss.key.and_then(key_text), &place, reason)
}

fn key_text(key: &[u8]) -> Option<String> {
    crate::key::text(&rmp_serde::from_slice(key).ok()?)
}

fn undecodable(key: Option<String>, place: &str, reason: impl std::fmt::Display) -> Error {
    let what = key.map_or("the response".into(), |key| format!("document {key:?}"));
    Error::new(ErrorKind::Decode, format_args!("cannot decode {what}{place}: {reason}"))
}
