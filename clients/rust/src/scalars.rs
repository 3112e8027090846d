//! Values whose MessagePack form differs from what Serde gives the standard types.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde::{de, Deserialize, Deserializer, Serialize, Serializer};

use crate::Value;

/// A byte string. Serde would store a plain `Vec<u8>` as an array of numbers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Binary(pub Vec<u8>);

impl Serialize for Binary {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.0)
    }
}

impl<'de> Deserialize<'de> for Binary {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let binary = match Value::deserialize(deserializer)? {
            Value::Binary(binary) => Some(binary),
            // JSON has no byte strings, and is where programs often keep a resume token.
            Value::Array(items) => {
                let bytes = items.iter().map(|item| u8::try_from(item.as_u64()?).ok());
                bytes.collect::<Option<_>>().map(Self)
            }
            _ => None,
        };
        binary.ok_or_else(|| de::Error::custom("expected a byte string"))
    }
}

/// An embedding, stored as little-endian float32 values. It also decodes from an array of numbers.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Vector(pub Vec<f32>);

pub(crate) fn pack_vector(vector: &[f32]) -> Binary {
    Binary(vector.iter().flat_map(|number| number.to_le_bytes()).collect())
}

impl From<Vector> for Value {
    fn from(vector: Vector) -> Self {
        pack_vector(&vector.0).into()
    }
}

impl Serialize for Vector {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        pack_vector(&self.0).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Vector {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let packed = |bytes: &[u8]| bytes.try_into().ok().map(f32::from_le_bytes);
        let number = |item: &Value| Some(item.as_f64().or(item.as_i64().map(|n| n as f64))? as f32);
        let numbers = match Value::deserialize(deserializer)? {
            Value::Binary(bytes) => bytes.0.chunks(4).map(packed).collect(),
            Value::Array(items) => items.iter().map(number).collect(),
            _ => None,
        };
        numbers.map(Self).ok_or_else(|| de::Error::custom("expected a vector"))
    }
}

/// A MessagePack timestamp, which filters, TTL indexes and pipelines treat as a time. It also
/// decodes from RFC 3339 text, such as `_created_at`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Timestamp(pub SystemTime);

impl Timestamp {
    pub(crate) fn from_ext(data: &[u8]) -> Option<Self> {
        let bits = data.iter().fold(0, |bits: u128, byte| bits << 8 | u128::from(*byte));
        let (seconds, nanos) = match data.len() {
            4 | 8 => (bits as i64 & ((1 << 34) - 1), bits >> 34),
            12 => (bits as i64, bits >> 64),
            _ => return None,
        };
        Self::from_parts(seconds, nanos as u32)
    }

    pub(crate) fn from_parts(seconds: i64, nanos: u32) -> Option<Self> {
        let whole = Duration::from_secs(seconds.unsigned_abs());
        let time = match seconds {
            0.. => UNIX_EPOCH.checked_add(whole),
            _ => UNIX_EPOCH.checked_sub(whole),
        };
        time?.checked_add(Duration::from_nanos(nanos.into())).map(Self)
    }

    /// The seconds since 1970, rounded down, and the nanoseconds after them.
    pub(crate) fn parts(self) -> (i64, u32) {
        let total = match self.0.duration_since(UNIX_EPOCH) {
            Ok(after) => after.as_nanos() as i128,
            Err(before) => -(before.duration().as_nanos() as i128),
        };
        (total.div_euclid(1_000_000_000) as i64, total.rem_euclid(1_000_000_000) as u32)
    }
}

impl From<SystemTime> for Value {
    fn from(time: SystemTime) -> Self {
        Timestamp(time).into()
    }
}

impl From<Timestamp> for Value {
    fn from(timestamp: Timestamp) -> Self {
        let (seconds, nanos) = timestamp.parts();
        let data = match seconds >> 34 {
            0 => (u64::from(nanos) << 34 | seconds as u64).to_be_bytes().to_vec(),
            _ => [&nanos.to_be_bytes()[..], &seconds.to_be_bytes()].concat(),
        };
        Self::Ext(-1, Binary(data))
    }
}

impl Serialize for Timestamp {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Value::from(*self).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Timestamp {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let timestamp = match Value::deserialize(deserializer)? {
            Value::Ext(-1, data) => Self::from_ext(&data.0),
            Value::String(text) => Self::from_text(&text),
            _ => None,
        };
        timestamp.ok_or_else(|| de::Error::custom("expected a timestamp"))
    }
}

/// A position in the replicated log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Position {
    /// The term of the leader that wrote the record.
    pub epoch: u64,
    /// The log sequence number.
    pub lsn: u64,
}
