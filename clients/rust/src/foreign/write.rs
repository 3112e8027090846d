//! Passes a serializer through, and replaces the values of other crates by the node's types.
//!
//! | value | recognized by |
//! |---|---|
//! | `serde_json::Value`, `time::OffsetDateTime` | the name of the type |
//! | `chrono::DateTime` | the name of the type that it passes to `collect_str` |
//! | `SystemTime`, the types of bson | the name that they pass to `serialize_struct` |
//! | `uuid::Uuid` | its text after a call of `is_human_readable`, which no `String` makes |

use std::any::type_name;
use std::cell::Cell;
use std::fmt::Display;

use serde::ser::{self, Error, Serialize, Serializer};

use super::extended_json::{interpret, typed};
use super::forms::time_of_tuple;
use crate::{Document, Timestamp, Uuid, Value};

/// Serializes a value with the node's types.
pub struct Typed<'a, T: ?Sized>(pub &'a T);

impl<T: Serialize + ?Sized> Serialize for Typed<'_, T> {
    fn serialize<S: Serializer>(&self, inner: S) -> Result<S::Ok, S::Error> {
        let name = pointee(type_name::<T>());
        let value = if name.starts_with("serde_json::") {
            compact(self.0).and_then(interpret)
        } else if name.starts_with("time::") && name.ends_with("::OffsetDateTime") {
            compact(self.0).and_then(|tuple| timestamp(time_of_tuple(&tuple), name))
        } else {
            return self.0.serialize(Writing { inner, has_two_forms: Cell::new(false) });
        };
        emit(value, inner)
    }
}

/// The type behind references and smart pointers, which a serializer does not see.
#[inline]
fn pointee(name: &str) -> &str {
    let boxed = |pointer| name.strip_prefix(pointer)?.strip_suffix('>');
    let inner = name.strip_prefix("&mut ").or(name.strip_prefix('&'));
    let inner = inner.or_else(|| boxed("alloc::boxed::Box<"));
    inner
        .or_else(|| boxed("alloc::sync::Arc<"))
        .or_else(|| boxed("alloc::rc::Rc<"))
        .map_or(name, pointee)
}

/// The value in its own Serde form, not the readable one.
fn compact<T: Serialize + ?Sized>(value: &T) -> Result<Value, String> {
    let bytes = rmp_serde::to_vec_named(value).map_err(|error| error.to_string())?;
    rmp_serde::from_slice(&bytes).map_err(|error| error.to_string())
}

fn timestamp(time: Option<Timestamp>, what: &str) -> Result<Value, String> {
    time.map(Value::from).ok_or_else(|| format!("a timestamp cannot hold this {what}"))
}

fn emit<S: Serializer>(value: Result<Value, String>, inner: S) -> Result<S::Ok, S::Error> {
    value.map_err(Error::custom)?.serialize(inner)
}

/// The serializer of one value.
struct Writing<S> {
    inner: S,
    has_two_forms: Cell<bool>,
}

macro_rules! forward {
    ($($method:ident($($name:ident: $type:ty),*))*) => {$(
        fn $method(self, $($name: $type),*) -> Result<S::Ok, S::Error> {
            self.inner.$method($($name),*)
        }
    )*};
}

macro_rules! forward_containers {
    ($($method:ident($($name:ident: $type:ty),*) -> $kind:ident)*) => {$(
        type $kind = Container<S::$kind>;

        fn $method(self, $($name: $type),*) -> Result<Self::$kind, S::Error> {
            self.inner.$method($($name),*).map(Container)
        }
    )*};
}

type Name = &'static str;

impl<S: Serializer> Serializer for Writing<S> {
    type Ok = S::Ok;
    type Error = S::Error;
    type SerializeStruct = Struct<S>;

    forward! {
        serialize_bool(it: bool) serialize_char(it: char) serialize_bytes(it: &[u8])
        serialize_i8(it: i8) serialize_i16(it: i16) serialize_i32(it: i32) serialize_i64(it: i64)
        serialize_u8(it: u8) serialize_u16(it: u16) serialize_u32(it: u32) serialize_u64(it: u64)
        serialize_i128(it: i128) serialize_u128(it: u128) serialize_f32(it: f32)
        serialize_f64(it: f64) serialize_none() serialize_unit() serialize_unit_struct(name: Name)
        serialize_unit_variant(name: Name, index: u32, variant: Name)
    }

    forward_containers! {
        serialize_seq(count: Option<usize>) -> SerializeSeq
        serialize_map(count: Option<usize>) -> SerializeMap
        serialize_tuple(count: usize) -> SerializeTuple
        serialize_tuple_struct(name: Name, count: usize) -> SerializeTupleStruct
        serialize_tuple_variant(name: Name, index: u32, variant: Name, count: usize)
            -> SerializeTupleVariant
        serialize_struct_variant(name: Name, index: u32, variant: Name, count: usize)
            -> SerializeStructVariant
    }

    fn is_human_readable(&self) -> bool {
        self.has_two_forms.set(true);
        true
    }

    fn serialize_str(self, text: &str) -> Result<S::Ok, S::Error> {
        let may_be_uuid = self.has_two_forms.get() && text.len() == 36;
        match may_be_uuid.then(|| text.parse::<Uuid>()) {
            Some(Ok(uuid)) => uuid.serialize(self.inner),
            _ => self.inner.serialize_str(text),
        }
    }

    fn collect_str<T: Display + ?Sized>(self, value: &T) -> Result<S::Ok, S::Error> {
        if !type_name::<T>().starts_with("chrono::datetime::serde::") {
            return self.inner.collect_str(value);
        }
        emit(timestamp(Timestamp::from_text(&value.to_string()), "chrono::DateTime"), self.inner)
    }

    fn serialize_struct(self, name: Name, count: usize) -> Result<Struct<S>, S::Error> {
        match name == "SystemTime" && count == 2 || name.starts_with('$') {
            true => Ok(Struct::Captured(self.inner, name, Document::new())),
            false => self.inner.serialize_struct(name, count).map(Struct::Ordinary),
        }
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<S::Ok, S::Error> {
        self.inner.serialize_some(&Typed(value))
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        name: Name,
        value: &T,
    ) -> Result<S::Ok, S::Error> {
        match name {
            rmp_serde::MSGPACK_EXT_STRUCT_NAME => self.inner.serialize_newtype_struct(name, value),
            _ => self.inner.serialize_newtype_struct(name, &Typed(value)),
        }
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        name: Name,
        index: u32,
        variant: Name,
        value: &T,
    ) -> Result<S::Ok, S::Error> {
        self.inner.serialize_newtype_variant(name, index, variant, &Typed(value))
    }
}

struct Container<C>(C);

macro_rules! containers {
    ($($kind:ident::$method:ident($($name:ident)?) { $($more:item)? })*) => {$(
        impl<C: ser::$kind> ser::$kind for Container<C> {
            type Ok = C::Ok;
            type Error = C::Error;

            fn $method<T>(&mut self, $($name: Name,)? value: &T) -> Result<(), C::Error>
            where
                T: Serialize + ?Sized,
            {
                self.0.$method($($name,)? &Typed(value))
            }

            fn end(self) -> Result<C::Ok, C::Error> {
                self.0.end()
            }

            $($more)?
        }
    )*};
}

containers! {
    SerializeSeq::serialize_element() {}
    SerializeTuple::serialize_element() {}
    SerializeTupleStruct::serialize_field() {}
    SerializeTupleVariant::serialize_field() {}
    SerializeStructVariant::serialize_field(name) {}
    SerializeMap::serialize_value() {
        // The name of a field is a string, also if it is a UUID or a time.
        fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), C::Error> {
            self.0.serialize_key(key)
        }
    }
}

enum Struct<S: Serializer> {
    Ordinary(S::SerializeStruct),
    /// One that stands for a typed value, with its name and its fields so far.
    Captured(S, Name, Document),
}

impl<S: Serializer> ser::SerializeStruct for Struct<S> {
    type Ok = S::Ok;
    type Error = S::Error;

    fn serialize_field<T>(&mut self, name: Name, value: &T) -> Result<(), S::Error>
    where
        T: Serialize + ?Sized,
    {
        match self {
            Self::Ordinary(inner) => inner.serialize_field(name, &Typed(value)),
            Self::Captured(_, _, fields) => {
                fields.insert(name, compact(value).map_err(Error::custom)?);
                Ok(())
            }
        }
    }

    fn end(self) -> Result<S::Ok, S::Error> {
        match self {
            Self::Ordinary(inner) => inner.end(),
            Self::Captured(inner, name, fields) => emit(captured(name, fields), inner),
        }
    }
}

fn captured(name: Name, fields: Document) -> Result<Value, String> {
    match (fields["secs_since_epoch"].as_i64(), fields["nanos_since_epoch"].as_u64()) {
        (Some(seconds), Some(nanos)) => {
            timestamp(Timestamp::from_parts(seconds, nanos as u32), name)
        }
        // A program's own struct of that name.
        _ if name == "SystemTime" => Ok(fields.into()),
        _ => typed(&fields).unwrap_or_else(|| Err(format!("a document cannot hold a {name}"))),
    }
}
