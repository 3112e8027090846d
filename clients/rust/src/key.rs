//! The keys of documents: their text for the fields of the type `String`, and their generation.

use serde::de::DeserializeOwned;

use crate::wire::{codec, scan};
use crate::{from_value, Decimal, ObjectId, Timestamp, Uuid, Value};

/// Has the form of the strings that a node generates.
const SAMPLE: &str = "01hzx3k9v7q2m4ts";

/// Who generates a missing key, so that the type of a collection can read it back.
#[derive(Clone, Copy)]
pub enum KeySource {
    /// A string, or an ObjectId for a verbatim client.
    Node,
    Text,
    ObjectId,
    Uuid,
    /// The program has to set it.
    Nobody,
    /// Within `flatten` or an enum, only a whole document shows the type. Each document without a
    /// key is then decoded.
    ByDocument(fn(&[u8]) -> Self),
}

impl KeySource {
    /// Serde does not reveal the type of a field that it skips, so this asks `T` what it can read.
    pub fn of<T: DeserializeOwned>(is_verbatim: bool) -> Self {
        match (codec::buffers::<T>("_id", &ObjectId([0; 12]).into()), is_verbatim) {
            (true, true) => Self::ByDocument(|document| Self::of_document::<T>(document, true)),
            (true, false) => Self::ByDocument(|document| Self::of_document::<T>(document, false)),
            (false, _) => Self::choose(is_verbatim, |key| codec::accepts::<T>("_id", &key)),
        }
    }

    fn of_document<T: DeserializeOwned>(document: &[u8], is_verbatim: bool) -> Self {
        let fits = |key: Value| {
            let mut keyed = Vec::new();
            put_keyed(&mut keyed, document, &key);
            codec::decode::<T>(&keyed).is_ok()
        };
        // A buffered `String` takes the text of an ObjectId, so an integer tells it from any type.
        match Self::choose(false, fits) {
            Self::Node if is_verbatim && !fits(0.into()) => Self::Text,
            // `T` may not read this document for another reason.
            Self::Nobody if !fits(0.into()) => Self::Node,
            source => source,
        }
    }

    fn choose(is_verbatim: bool, fits: impl Fn(Value) -> bool) -> Self {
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

    pub(crate) fn is_node(self) -> bool {
        matches!(self, Self::Node)
    }

    /// A new key for a document, which an update does not have; `None` to leave it to the node.
    pub(crate) fn generate(self, document: Option<&[u8]>) -> Result<Option<Value>, String> {
        Ok(Some(match self {
            Self::ByDocument(of) => return document.map_or(Self::Node, of).generate(None),
            Self::Node => return Ok(None),
            Self::Text => ObjectId::generate().to_string().into(),
            Self::ObjectId => ObjectId::generate().into(),
            Self::Uuid => Uuid::generate().into(),
            Self::Nobody => return Err("an _id of this type cannot be generated: set it".into()),
        }))
    }

    /// Adds a key to the document at `start`, the last value in `out`, unless it has one.
    pub(crate) fn complete(self, out: &mut Vec<u8>, start: usize) -> Result<(), String> {
        if self.is_node() || scan::field(&out[start..], "_id").is_some() {
            return Ok(());
        }
        if let Some(key) = self.generate(Some(&out[start..]))? {
            let document = out.split_off(start);
            put_keyed(out, &document, &key);
        }
        Ok(())
    }
}

fn put_keyed(out: &mut Vec<u8>, mut document: &[u8], key: &Value) {
    let Some(scan::Head::Map(count)) = scan::head(&mut document) else {
        unreachable!("a document is a map")
    };
    codec::put_map(out, count + 1);
    codec::put(out, "_id");
    codec::put(out, key);
    out.extend_from_slice(document);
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
