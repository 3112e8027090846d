//! The keys of documents: their text for the fields of the type `String`, and their generation.

use serde::de::DeserializeOwned;

use crate::wire::{codec, scan};
use crate::{from_value, Decimal, ObjectId, Timestamp, Uuid, Value};

/// Has the form of the strings that a node generates.
const SAMPLE: &str = "01hzx3k9v7q2m4ts";

/// Who generates a missing key, so that the type of a collection can read it back.
#[derive(Clone, Copy, PartialEq)]
pub enum KeySource {
    /// A string, or an ObjectId for a verbatim client.
    Node,
    Text,
    ObjectId,
    Uuid,
    /// The program has to set it.
    Nobody,
}

impl KeySource {
    /// Serde does not reveal the type of a field that it skips, so this asks `T` what it can read.
    pub fn of<T: DeserializeOwned>(is_verbatim: bool) -> Self {
        let fits = |key: Value| codec::accepts::<T>("_id", &key);
        let (text, id) = (|| fits(SAMPLE.into()), || fits(ObjectId([0; 12]).into()));
        if is_verbatim && id() || !is_verbatim && text() {
            Self::Node
        } else if text() {
            Self::Text
        } else if id() {
            Self::ObjectId
        } else if fits(Uuid([0; 16]).into()) {
            Self::Uuid
        } else {
            Self::Nobody
        }
    }

    /// A new key; `None` to leave it to the node.
    pub(crate) fn generate(self) -> Result<Option<Value>, String> {
        Ok(Some(match self {
            Self::Node => return Ok(None),
            Self::Text => ObjectId::generate().to_string().into(),
            Self::ObjectId => ObjectId::generate().into(),
            Self::Uuid => Uuid::generate().into(),
            Self::Nobody => return Err("an _id of this type cannot be generated: set it".into()),
        }))
    }

    /// Adds a key to the document at `start`, the last value in `out`, unless it has one.
    pub(crate) fn complete(self, out: &mut Vec<u8>, start: usize) -> Result<(), String> {
        if self == Self::Node || scan::field(&out[start..], "_id").is_some() {
            return Ok(());
        }
        let (key, original) = (self.generate()?, out.split_off(start));
        let mut entries = &original[..];
        let Some(scan::Head::Map(count)) = scan::head(&mut entries) else {
            unreachable!("a document is a map")
        };
        codec::put_map(out, count + 1);
        codec::put(out, "_id");
        codec::put(out, &key);
        out.extend_from_slice(entries);
        Ok(())
    }
}

/// A string as it is, and another key with its type: "7" for the integer 7 would be the key of
/// another document. `None` for a value that is no key.
pub fn text(key: &Value) -> Option<String> {
    match key {
        Value::String(text) => Some(text.clone()),
        Value::Int(number) => Some(format!("Long('{number}')")),
        Value::UInt(number) => Some(format!("Long('{number}')")),
        Value::Float32(number) => Some(format!("Double('{number:?}')")),
        Value::Float(number) => Some(format!("Double('{number:?}')")),
        Value::Bool(flag) => Some(format!("Boolean('{flag}')")),
        Value::Binary(bytes) => Some(format!("Binary('{}')", hex(&bytes.0))),
        Value::Document(_) => Some(format!("Object({})", nested_text(key))),
        Value::Ext(-1, _) => {
            from_value(key).map(|time: Timestamp| format!("Date('{}')", time.text())).ok()
        }
        Value::Ext(..) => from_value::<Uuid>(key)
            .map(|id| format!("UUID('{id}')"))
            .or_else(|_| from_value::<ObjectId>(key).map(|id| format!("ObjectId('{id}')")))
            .or_else(|_| from_value::<Decimal>(key).map(|it| format!("Decimal128('{it}')")))
            .ok(),
        Value::Null | Value::Array(_) => None,
    }
}

/// A value within a key, where any type may stand.
fn nested_text(value: &Value) -> String {
    match value {
        Value::Null => "null".into(),
        Value::String(text) => format!("{text:?}"),
        Value::Array(items) => {
            format!("[{}]", Vec::from_iter(items.iter().map(nested_text)).join(", "))
        }
        Value::Document(fields) => {
            let fields = fields.iter().map(|(name, it)| format!("{name:?}: {}", nested_text(it)));
            format!("{{{}}}", Vec::from_iter(fields).join(", "))
        }
        _ => text(value).unwrap_or_else(|| format!("{value:?}")),
    }
}

fn hex(bytes: &[u8]) -> String {
    Vec::from_iter(bytes.iter().map(|byte| format!("{byte:02x}"))).concat()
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
