//! The keys of documents in results: as values, and as text for the fields of the type `String`.

use crate::{from_value, ObjectId, Uuid, Value};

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
