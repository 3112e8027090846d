//! The shapes in which the types of other crates expect a typed value.

use std::marker::PhantomData;

use serde::de::value::{MapDeserializer, SeqDeserializer};
use serde::de::{Error, IntoDeserializer, Visitor};
use serde::{forward_to_deserialize_any, Deserializer};

use super::extended_json::{spell, spell_for_bson, spell_known};
use crate::calendar::{civil_from_days, days_from_civil};
use crate::{doc, Timestamp, Value};

#[derive(Clone, Copy, PartialEq)]
pub enum Form {
    /// As it is stored, for the types of this crate.
    Stored,
    /// A string, for chrono and uuid.
    Text,
    /// Extended JSON, for `serde_json::Value`.
    Json,
    /// Extended JSON for extensions only, with times in milliseconds.
    Bson,
    /// Seconds and nanoseconds, as a map, which the other types of time refuse as a whole.
    SystemTime,
    /// The nine numbers of `time::OffsetDateTime`.
    OffsetDateTime,
}

impl Form {
    /// The form for the visitor with this type name. `None` for the one that fills Serde's buffer.
    pub fn of_visitor(name: &str) -> Option<Self> {
        let (origin, rest) = name.split_once("::").unwrap_or_default();
        Some(match origin {
            "chrono" if rest.starts_with("datetime::") => Self::Text,
            "uuid" => Self::Text,
            "time" if rest.contains("Rfc3339") => Self::Text,
            "time" if rest.ends_with("::OffsetDateTime>") => Self::OffsetDateTime,
            "serde_json" => Self::Json,
            "bson" => Self::Bson,
            "serde" | "serde_core" if rest.ends_with("::ContentVisitor") => return None,
            "serde" | "serde_core" if rest.contains("::ContentVisitor<") => return None,
            "serde" | "serde_core" if rest.contains("::SystemTime>::") => Self::SystemTime,
            _ => Self::Stored,
        })
    }

    /// Converts an extension, a byte string or a float that JSON lacks. A value that has no such
    /// form stays as it is, for the visitor to refuse.
    pub fn convert(self, value: Value) -> Result<Value, &'static str> {
        if self == Self::Json {
            return Ok(spell(&value).into());
        }
        let Value::Ext(tag, data) = &value else { return Ok(value) };
        let time = Timestamp::from_ext(&data.0).filter(|_| *tag == -1).map(Timestamp::parts);
        let converted = match (self, time) {
            (Self::Text, _) => spell_known(*tag, &data.0)
                .and_then(|object| object.into_iter().next())
                .and_then(|(_, body)| body.as_str().map(Value::from)),
            (Self::SystemTime, Some((seconds, nanos))) => {
                Some(doc! {"secs_since_epoch": seconds, "nanos_since_epoch": nanos}.into())
            }
            (Self::OffsetDateTime, Some((seconds, nanos))) => Some(tuple_of_time(seconds, nanos)),
            (Self::Bson, Some((_, nanos))) if nanos % 1_000_000 != 0 => {
                return Err("bson::DateTime cannot hold a fraction of a millisecond");
            }
            (Self::Bson, Some((seconds, nanos))) => {
                let millis = i128::from(seconds) * 1000 + i128::from(nanos / 1_000_000);
                Some(doc! {"$date": {"$numberLong": millis.to_string()}}.into())
            }
            (Self::Bson, None) => {
                Some(spell_for_bson(*tag, &data.0).ok_or("bson has no such extension type")?.into())
            }
            _ => None,
        };
        Ok(converted.unwrap_or(value))
    }
}

/// Year, day of the year, hour, minute, second, nanosecond, and the three parts of the offset.
fn tuple_of_time(seconds: i64, nanos: u32) -> Value {
    let (days, second) = (seconds.div_euclid(86_400), seconds.rem_euclid(86_400));
    let (year, ..) = civil_from_days(days);
    let ordinal = days - days_from_civil(year, 1, 1) + 1;
    vec![year, ordinal, second / 3600, second / 60 % 60, second % 60, nanos.into(), 0, 0, 0].into()
}

/// The inverse of [`tuple_of_time`], for any offset.
pub fn time_of_tuple(tuple: &Value) -> Option<Timestamp> {
    let numbers: Vec<i64> = tuple.as_array()?.iter().map(Value::as_i64).collect::<Option<_>>()?;
    let [year, ordinal, hour, minute, second, nanos, hours, minutes, seconds] = numbers[..] else {
        return None;
    };
    let days = days_from_civil(year, 1, 1) + ordinal - 1;
    let clock = (hour - hours) * 3600 + (minute - minutes) * 60 + second - seconds;
    Timestamp::from_parts(days * 86_400 + clock, nanos.try_into().ok()?)
}

/// Presents a converted value to a visitor.
pub struct Converted<E>(Value, PhantomData<E>);

impl<E> Converted<E> {
    pub fn new(value: Value) -> Self {
        Self(value, PhantomData)
    }
}

impl<E: Error> IntoDeserializer<'_, E> for Converted<E> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

impl<'de, E: Error> Deserializer<'de> for Converted<E> {
    type Error = E;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, E> {
        match self.0 {
            Value::Null => visitor.visit_unit(),
            Value::Bool(flag) => visitor.visit_bool(flag),
            Value::Int(number) => visitor.visit_i64(number),
            Value::UInt(number) => visitor.visit_u64(number),
            Value::Float32(number) => visitor.visit_f32(number),
            Value::Float(number) => visitor.visit_f64(number),
            Value::String(text) => visitor.visit_string(text),
            Value::Binary(bytes) => visitor.visit_byte_buf(bytes.0),
            Value::Array(items) => {
                visitor.visit_seq(SeqDeserializer::new(items.into_iter().map(Self::new)))
            }
            Value::Document(fields) => {
                let fields = fields.into_iter().map(|(name, value)| (name, Self::new(value)));
                visitor.visit_map(MapDeserializer::new(fields))
            }
            Value::Ext(tag, data) => {
                // bson would take the plain pair for an array, but refuses an integer of this size.
                let tag = Value::UInt(u64::MAX << 8 | u64::from(tag as u8));
                visitor.visit_newtype_struct(Self::new(Value::Array(vec![tag, data.into()])))
            }
        }
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit
        unit_struct newtype_struct seq tuple tuple_struct map struct enum identifier ignored_any
    }
}
