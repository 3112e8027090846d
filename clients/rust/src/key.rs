//! The keys of documents: their text for the fields of the type `String`, and their generation.

use serde::de::DeserializeOwned;

use crate::wire::{codec, scan};
use crate::{from_value, Document, Error, ObjectId, Result, Uuid, Value};

/// Has the form of the keys that a node generates.
const SAMPLE: &str = "01hzx3k9v7q2m4ts";

/// Adds a key to an encoded document that has none, if `T` could not read the node's choice: the
/// document's `id`, or else a string.
pub fn generate<T: DeserializeOwned>(encoded: &[u8]) -> Result<Option<Document>> {
    if scan::field(encoded, "_id").is_some() {
        return Ok(None);
    }
    let id: Option<Value> = scan::field(encoded, "id").map(codec::decode).transpose()?;
    // Without a stored `id`, a response has the key under that name too.
    let names: &[&str] = if id.is_some() { &["_id"] } else { &["_id", "id"] };
    let fits = |key: &Value| names.iter().all(|name| codec::accepts::<T>(name, key));
    if fits(&id.filter(|id| *id != Value::Null).unwrap_or_else(|| SAMPLE.into())) {
        return Ok(None);
    }
    let key = [ObjectId::generate().into(), Uuid::generate().into()].into_iter().find(fits);
    let key =
        key.ok_or_else(|| Error::invalid("a key of this type cannot be generated: set it"))?;
    let mut document: Document = codec::decode(encoded)?;
    document.insert("_id", key);
    Ok(Some(document))
}

/// A string as it is, and another key with its type: "7" for the integer 7 would be the key of
/// another document. `None` for a value that is no key.
pub fn text(key: &Value) -> Option<String> {
    match key {
        Value::String(text) => Some(text.clone()),
        Value::Int(number) => Some(format!("Long('{number}')")),
        Value::UInt(number) => Some(format!("Long('{number}')")),
        Value::Ext(..) => from_value::<Uuid>(key)
            .map(|id| format!("UUID('{id}')"))
            .or_else(|_| from_value::<ObjectId>(key).map(|id| format!("ObjectId('{id}')")))
            .ok(),
        _ => None,
    }
}

/// Implements `Deserialize` for a struct with `#[serde(remote = "Self")]`, and then sets the field
/// that has the text of its key.
macro_rules! deserialize_with_text {
    ($name:ident $(<$document:ident>)?, $field:ident = |$it:ident| $text:expr) => {
        impl<'de $(, $document: Deserialize<'de>)?> Deserialize<'de> for $name $(<$document>)? {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let mut $it = Self::deserialize(deserializer)?;
                $it.$field = $text;
                Ok($it)
            }
        }
    };
}

pub(crate) use deserialize_with_text;
