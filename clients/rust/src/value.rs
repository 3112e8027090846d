//! Untyped documents, for filters, updates and data without a fixed shape.

use std::fmt;
use std::ops::Index;

use serde::de::{self, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::Binary;

/// Any value that a document can hold.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum Value {
    /// Null.
    #[default]
    Null,
    /// A Boolean.
    Bool(bool),
    /// An integer.
    Int(i64),
    /// An integer above `i64::MAX`. Conversions and decoding use [`Value::Int`] for smaller ones.
    UInt(u64),
    /// A float32.
    Float32(f32),
    /// A float64.
    Float(f64),
    /// A string.
    String(String),
    /// A byte string.
    Binary(Binary),
    /// An array.
    Array(Vec<Value>),
    /// An object.
    Document(Document),
    /// A MessagePack extension and its type. Type -1 is a [`Timestamp`](crate::Timestamp).
    Ext(i8, Binary),
}

macro_rules! accessors {
    ($($name:ident -> $type:ty, $what:literal { $($pattern:pat => $result:expr),* })*) => {
        impl Value {$(
            #[doc = concat!("Returns the value if it is ", $what, ".")]
            pub fn $name(&self) -> Option<$type> {
                match self {
                    $($pattern => $result,)*
                    _ => None,
                }
            }
        )*}
    };
}

accessors! {
    as_bool -> bool, "a Boolean" { Self::Bool(value) => Some(*value) }
    as_i64 -> i64, "an integer in the range of `i64`" {
        Self::Int(value) => Some(*value), Self::UInt(value) => i64::try_from(*value).ok()
    }
    as_u64 -> u64, "a non-negative integer" {
        Self::Int(value) => u64::try_from(*value).ok(), Self::UInt(value) => Some(*value)
    }
    as_f64 -> f64, "a float" {
        Self::Float(value) => Some(*value), Self::Float32(value) => Some(f64::from(*value))
    }
    as_str -> &str, "a string" { Self::String(value) => Some(value) }
    as_binary -> &Binary, "a byte string" { Self::Binary(value) => Some(value) }
    as_array -> &[Value], "an array" { Self::Array(value) => Some(value) }
    as_document -> &Document, "an object" { Self::Document(value) => Some(value) }
}

macro_rules! conversions {
    ($($variant:ident: $($type:ty),*;)*) => {$($(
        impl From<$type> for Value {
            fn from(value: $type) -> Self {
                Self::$variant(value.into())
            }
        }
    )*)*};
}

conversions! {
    Bool: bool;
    Int: i8, i16, i32, i64, u8, u16, u32;
    Float32: f32;
    Float: f64;
    String: String, &String, &str;
    Binary: Binary;
    Document: Document;
}

impl From<u64> for Value {
    fn from(value: u64) -> Self {
        i64::try_from(value).map_or(Self::UInt(value), Self::Int)
    }
}

impl From<usize> for Value {
    fn from(value: usize) -> Self {
        Self::from(value as u64)
    }
}

impl<T: Into<Value>> From<Option<T>> for Value {
    fn from(value: Option<T>) -> Self {
        value.map_or(Self::Null, Into::into)
    }
}

impl<T: Into<Value>> From<Vec<T>> for Value {
    fn from(values: Vec<T>) -> Self {
        Self::Array(values.into_iter().map(Into::into).collect())
    }
}

/// Returns null for a missing field, or if the value is not an object.
impl Index<&str> for Value {
    type Output = Value;

    fn index(&self, name: &str) -> &Value {
        self.as_document().map_or(&Value::Null, |document| &document[name])
    }
}

/// An object whose fields keep their order, which also matters for equality. Build one with
/// [`doc!`](crate::doc). Looking up a field takes linear time.
#[derive(Clone, Default, PartialEq)]
pub struct Document(Vec<(String, Value)>);

impl Document {
    /// Returns an empty document. As a filter it matches every document.
    pub const fn new() -> Self {
        Self(Vec::new())
    }

    /// Returns the value of a field.
    pub fn get(&self, name: &str) -> Option<&Value> {
        self.iter().find_map(|(each, value)| (each == name).then_some(value))
    }

    /// Sets a field and returns its previous value. A new field goes last.
    pub fn insert(&mut self, name: impl Into<String>, value: impl Into<Value>) -> Option<Value> {
        let (name, value) = (name.into(), value.into());
        if let Some((_, old)) = self.0.iter_mut().find(|(each, _)| *each == name) {
            return Some(std::mem::replace(old, value));
        }
        self.0.push((name, value));
        None
    }

    /// Removes a field and returns its value.
    pub fn remove(&mut self, name: &str) -> Option<Value> {
        let index = self.0.iter().position(|(each, _)| each == name)?;
        Some(self.0.remove(index).1)
    }

    /// Returns the fields in order.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&str, &Value)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value))
    }
}

/// Returns null for a missing field.
impl Index<&str> for Document {
    type Output = Value;

    fn index(&self, name: &str) -> &Value {
        self.get(name).unwrap_or(&Value::Null)
    }
}

impl From<Vec<(String, Value)>> for Document {
    fn from(fields: Vec<(String, Value)>) -> Self {
        Self(fields)
    }
}

impl<K: Into<String>, V: Into<Value>> FromIterator<(K, V)> for Document {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(fields: I) -> Self {
        Self(fields.into_iter().map(|(name, value)| (name.into(), value.into())).collect())
    }
}

impl IntoIterator for Document {
    type Item = (String, Value);
    type IntoIter = std::vec::IntoIter<Self::Item>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}

impl fmt::Debug for Document {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

impl Serialize for Document {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.iter())
    }
}

impl Serialize for Value {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Null => serializer.serialize_unit(),
            Self::Bool(value) => value.serialize(serializer),
            Self::Int(value) => value.serialize(serializer),
            Self::UInt(value) => value.serialize(serializer),
            Self::Float32(value) => value.serialize(serializer),
            Self::Float(value) => value.serialize(serializer),
            Self::String(value) => value.serialize(serializer),
            Self::Binary(value) => value.serialize(serializer),
            Self::Array(value) => value.serialize(serializer),
            Self::Document(value) => value.serialize(serializer),
            Self::Ext(tag, data) => serializer
                .serialize_newtype_struct(rmp_serde::MSGPACK_EXT_STRUCT_NAME, &(tag, data)),
        }
    }
}

impl<'de> Deserialize<'de> for Document {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match Value::deserialize(deserializer)? {
            Value::Document(document) => Ok(document),
            _ => Err(de::Error::custom("expected an object")),
        }
    }
}

impl<'de> Deserialize<'de> for Value {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ValueVisitor)
    }
}

struct ValueVisitor;

macro_rules! visit {
    ($($method:ident: $type:ty),*) => {$(
        fn $method<E>(self, value: $type) -> Result<Value, E> {
            Ok(value.into())
        }
    )*};
}

impl<'de> Visitor<'de> for ValueVisitor {
    type Value = Value;

    visit!(visit_bool: bool, visit_i64: i64, visit_u64: u64, visit_str: &str);
    visit!(visit_f32: f32, visit_f64: f64);

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a MessagePack value")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_bytes<E>(self, bytes: &[u8]) -> Result<Value, E> {
        Ok(Binary(bytes.to_vec()).into())
    }

    // rmp-serde presents an extension as a newtype around its type and data.
    fn visit_newtype_struct<D: Deserializer<'de>>(self, inner: D) -> Result<Value, D::Error> {
        match Deserialize::deserialize(inner)? {
            (Value::Int(tag), data) => Ok(Value::Ext(tag as i8, data)),
            // From Serde's buffer; see `foreign/forms.rs`.
            (Value::UInt(tag), data) => Ok(Value::Ext(tag as i8, data)),
            _ => Err(de::Error::custom("expected an extension")),
        }
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<Value, A::Error> {
        let mut items = Vec::with_capacity(seq.size_hint().unwrap_or(0).min(1024));
        while let Some(item) = seq.next_element()? {
            items.push(item);
        }
        Ok(Value::Array(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Value, A::Error> {
        let mut fields = Vec::with_capacity(map.size_hint().unwrap_or(0).min(1024));
        while let Some(field) = map.next_entry()? {
            fields.push(field);
        }
        Ok(Document(fields).into())
    }
}
