//! Passes a deserializer through, and gives each typed value the form that its visitor expects.

use std::any::type_name;
use std::fmt;

use serde::de::{DeserializeSeed, EnumAccess, Error, MapAccess, SeqAccess, VariantAccess, Visitor};
use serde::{Deserialize, Deserializer};

use super::flattened::Suspect;
use super::forms::{Converted, Form};
use super::refusal::{mismatch_count, Noted};
use super::Choices;
use crate::{Binary, Value};

/// Wraps a deserializer, and in turn each visitor, seed and access that it meets.
pub struct Reading<'a, 'de, X>(pub X, pub &'a Choices<'de>);

macro_rules! forward_hints {
    ($($method:ident($($name:ident: $type:ty),*))*) => {$(
        fn $method<V: Visitor<'de>>(self, $($name: $type,)* visitor: V) -> Result<V::Value, Self::Error> {
            self.0.$method($($name,)* Reading(visitor, self.1)).map_err(Noted)
        }
    )*};
}

impl<'de, D: Deserializer<'de>> Deserializer<'de> for Reading<'_, 'de, D> {
    type Error = Noted<D::Error>;

    forward_hints! {
        deserialize_any() deserialize_bool() deserialize_char() deserialize_f32() deserialize_f64()
        deserialize_i8() deserialize_i16() deserialize_i32() deserialize_i64() deserialize_i128()
        deserialize_u8() deserialize_u16() deserialize_u32() deserialize_u64() deserialize_u128()
        deserialize_str() deserialize_string() deserialize_bytes() deserialize_byte_buf()
        deserialize_option() deserialize_unit() deserialize_seq() deserialize_map()
        deserialize_identifier() deserialize_unit_struct(name: &'static str)
        deserialize_tuple(count: usize) deserialize_tuple_struct(name: &'static str, count: usize)
        deserialize_struct(name: &'static str, fields: &'static [&'static str])
        deserialize_enum(name: &'static str, variants: &'static [&'static str])
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Self::Error> {
        self.0.deserialize_ignored_any(visitor).map_err(Noted)
    }

    // No wrapped visitor takes part, so whatever reaches one as a newtype is an extension.
    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Self::Error> {
        match name {
            rmp_serde::MSGPACK_EXT_STRUCT_NAME => {
                self.0.deserialize_newtype_struct(name, visitor).map_err(Noted)
            }
            _ => visitor.visit_newtype_struct(self),
        }
    }
}

impl<'de, V: Visitor<'de>> Reading<'_, 'de, V> {
    fn form() -> Option<Form> {
        Form::of_visitor(type_name::<V>())
    }

    /// Whether the visitor may be one that reads neither byte strings nor NaN.
    fn may_be_json() -> bool {
        type_name::<V>().starts_with("serde") && matches!(Self::form(), None | Some(Form::Json))
    }

    fn present<E: Error>(self, value: Value) -> Result<V::Value, E> {
        let form = Self::form().unwrap_or_else(|| self.1.form(&value));
        Converted::new(form.convert(value).map_err(E::custom)?).deserialize_any(self.0)
    }
}

macro_rules! forward_visits {
    ($($method:ident: $type:ty $(, if |$it:ident| $is_typed:expr => $value:expr)?;)*) => {$(
        fn $method<E: Error>(self, value: $type) -> Result<V::Value, E> {
            $(let $it = value;
            if $is_typed && Self::may_be_json() {
                return self.present($value.into());
            })?
            self.0.$method(value)
        }
    )*};
}

impl<'de, V: Visitor<'de>> Visitor<'de> for Reading<'_, 'de, V> {
    type Value = V::Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.expecting(f)
    }

    forward_visits! {
        visit_bool: bool; visit_str: &str; visit_bytes: &[u8];
        visit_i8: i8; visit_i16: i16; visit_i32: i32; visit_i64: i64; visit_i128: i128;
        visit_u8: u8; visit_u16: u16; visit_u32: u32; visit_u64: u64; visit_u128: u128;
        visit_f32: f32, if |it| !it.is_finite() => it;
        visit_f64: f64, if |it| !it.is_finite() => it;
        visit_borrowed_bytes: &'de [u8], if |it| true => Binary(it.to_vec());
    }

    fn visit_borrowed_str<E: Error>(self, text: &'de str) -> Result<V::Value, E> {
        self.1.name.set(text);
        self.0.visit_borrowed_str(text)
    }

    // rmp-serde presents an extension as a newtype around its type and data.
    fn visit_newtype_struct<D: Deserializer<'de>>(self, inner: D) -> Result<V::Value, D::Error> {
        if Self::form() == Some(Form::Stored) {
            return self.0.visit_newtype_struct(inner);
        }
        let (tag, data) = Deserialize::deserialize(inner)?;
        self.present(Value::Ext(tag, data))
    }

    fn visit_unit<E: Error>(self) -> Result<V::Value, E> {
        self.0.visit_unit()
    }

    fn visit_none<E: Error>(self) -> Result<V::Value, E> {
        self.0.visit_none()
    }

    fn visit_some<D: Deserializer<'de>>(self, inner: D) -> Result<V::Value, D::Error> {
        self.0.visit_some(Reading(inner, self.1)).map_err(|error| error.0)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, seq: A) -> Result<V::Value, A::Error> {
        self.0.visit_seq(Reading(seq, self.1)).map_err(|error| error.0)
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<V::Value, A::Error> {
        let Self(visitor, choices) = self;
        let before = choices.name.get().as_ptr() as usize;
        let result = visitor.visit_map(Reading(map, choices));
        // Serde reads the flattened parts of a struct after its last field.
        let count = choices.object_end.take().map_or(0, |end| mismatch_count().wrapping_sub(end));
        if count > 0 && result.is_ok() {
            let last = choices.name.get().as_ptr() as usize;
            choices.suspects.borrow_mut().push(Suspect { before, last, mismatch_count: count });
        }
        result.map_err(|error| error.0)
    }

    fn visit_enum<A: EnumAccess<'de>>(self, data: A) -> Result<V::Value, A::Error> {
        self.0.visit_enum(Reading(data, self.1)).map_err(|error| error.0)
    }
}

impl<'de, S: DeserializeSeed<'de>> DeserializeSeed<'de> for Reading<'_, 'de, S> {
    type Value = S::Value;

    fn deserialize<D: Deserializer<'de>>(self, inner: D) -> Result<S::Value, D::Error> {
        self.0.deserialize(Reading(inner, self.1)).map_err(|error| error.0)
    }
}

macro_rules! forward_seeds {
    ($($method:ident -> $result:ty),*) => {$(
        fn $method<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<$result, Self::Error> {
            self.0.$method(Reading(seed, self.1)).map_err(Noted)
        }
    )*
        fn size_hint(&self) -> Option<usize> {
            self.0.size_hint()
        }
    };
}

impl<'de, A: SeqAccess<'de>> SeqAccess<'de> for Reading<'_, 'de, A> {
    type Error = Noted<A::Error>;

    forward_seeds!(next_element_seed -> Option<S::Value>);
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for Reading<'_, 'de, A> {
    type Error = Noted<A::Error>;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Self::Error> {
        let key = self.0.next_key_seed(Reading(seed, self.1)).map_err(Noted)?;
        if key.is_none() {
            self.1.object_end.set(Some(mismatch_count()));
        }
        Ok(key)
    }

    forward_seeds!(next_value_seed -> S::Value);
}

impl<'a, 'de, A: EnumAccess<'de>> EnumAccess<'de> for Reading<'a, 'de, A> {
    type Error = Noted<A::Error>;
    type Variant = Reading<'a, 'de, A::Variant>;

    fn variant_seed<S: DeserializeSeed<'de>>(
        self,
        seed: S,
    ) -> Result<(S::Value, Self::Variant), Self::Error> {
        let (name, variant) = self.0.variant_seed(Reading(seed, self.1)).map_err(Noted)?;
        Ok((name, Reading(variant, self.1)))
    }
}

impl<'de, A: VariantAccess<'de>> VariantAccess<'de> for Reading<'_, 'de, A> {
    type Error = Noted<A::Error>;

    forward_hints!(tuple_variant(count: usize) struct_variant(fields: &'static [&'static str]));

    fn unit_variant(self) -> Result<(), Self::Error> {
        self.0.unit_variant().map_err(Noted)
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(
        self,
        seed: S,
    ) -> Result<S::Value, Self::Error> {
        self.0.newtype_variant_seed(Reading(seed, self.1)).map_err(Noted)
    }
}
