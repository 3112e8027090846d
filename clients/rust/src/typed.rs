//! Decimals, UUIDs, ObjectIds and regular expressions, which are MessagePack extensions.

use std::fmt::{self, Display, Formatter};
use std::str::FromStr;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::LazyLock;
use std::time::UNIX_EPOCH;

use serde::{de, Deserialize, Deserializer, Serialize, Serializer};

use crate::sequence::{process_value, Sequence};
use crate::{Binary, Error, Value};

/// Converts to `Value` and implements Serde, given `to_ext` and `from_ext`. `$convert` reads a
/// value that is not the extension.
macro_rules! extension {
    ($name:ident, $tag:literal, $expected:literal $(, $convert:path)?) => {
        impl From<$name> for Value {
            fn from(value: $name) -> Self {
                Self::Ext($tag, Binary(value.to_ext()))
            }
        }

        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                Value::Ext($tag, Binary(self.to_ext())).serialize(serializer)
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let value = match Value::deserialize(deserializer)? {
                    Value::Ext($tag, data) => Self::from_ext(&data.0),
                    _other => None$(.or_else(|| $convert(&_other)))?,
                };
                value.ok_or_else(|| de::Error::custom($expected))
            }
        }
    };
}

/// Defines an identifier of `$size` bytes whose text has a hyphen before each of `$hyphens`.
macro_rules! identifier {
    ($(#[$doc:meta])* $name:ident, $size:literal, $hyphens:expr) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(pub [u8; $size]);

        impl $name {
            fn to_ext(self) -> Vec<u8> {
                self.0.to_vec()
            }

            pub(crate) fn from_ext(data: &[u8]) -> Option<Self> {
                data.try_into().ok().map(Self)
            }
        }

        impl Display for $name {
            fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
                let hyphens: &[usize] = &$hyphens;
                let hyphen = |at| if hyphens.contains(&at) { "-" } else { "" };
                self.0.iter().enumerate().try_for_each(|(at, byte)| write!(f, "{}{byte:02x}", hyphen(at)))
            }
        }

        impl FromStr for $name {
            type Err = Error;

            fn from_str(text: &str) -> Result<Self, Error> {
                let digits = text.replace('-', "");
                let is_valid = digits.len() == 2 * $size && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
                let bits = u128::from_str_radix(&digits, 16).ok().filter(|_| is_valid);
                bits.and_then(|bits| Self::from_ext(&bits.to_be_bytes()[16 - $size..]))
                    .ok_or_else(|| Error::invalid(format!("{text:?} is not {} hexadecimal digits", 2 * $size)))
            }
        }
    };
}

identifier!(
    /// A UUID, for programs without the crate uuid.
    Uuid, 16, [4, 6, 8, 10]
);
identifier!(
    /// MongoDB's identifier of 12 bytes.
    ObjectId, 12, []
);
extension!(Uuid, 96, "expected a UUID");
extension!(ObjectId, 97, "expected an ObjectId");
extension!(Decimal, 98, "expected a decimal", Decimal::exactly);
extension!(Regex, 99, "expected a regular expression");

fn random<const SIZE: usize>() -> [u8; SIZE] {
    let mut bytes = [0; SIZE];
    getrandom::getrandom(&mut bytes).expect("the operating system provides random bytes");
    bytes
}

impl Uuid {
    /// Returns a random UUID, of version 4.
    pub fn generate() -> Self {
        let mut bytes = random();
        (bytes[6], bytes[8]) = (bytes[6] & 0x0f | 0x40, bytes[8] & 0x3f | 0x80);
        Self(bytes)
    }
}

/// Distinguishes the ObjectIds of forked processes, which inherit the random value and the counter.
static PID: AtomicU32 = AtomicU32::new(0);

/// Called for each new client, which a forked process needs. Asking per id would cost a system call.
pub(crate) fn note_process() {
    PID.store(std::process::id(), Ordering::Relaxed);
}

impl ObjectId {
    /// Returns a new ObjectId: the current second, a random value of this process and a counter.
    /// It is greater than every earlier one of this process, even if the clock is set back.
    /// A forked process gets its own value when it creates a client.
    pub fn generate() -> Self {
        // The counter starts below 2^23, which leaves at least as many ids for each second.
        static PROCESS: LazyLock<(u32, [u8; 5], Sequence)> = LazyLock::new(|| {
            (std::process::id(), random(), Sequence::new(u32::from_be_bytes(random()) >> 9))
        });
        let (first_pid, value, sequence) = &*PROCESS;
        let seconds = UNIX_EPOCH.elapsed().unwrap_or_default().as_secs() as u32;
        let number = sequence.next(seconds).to_be_bytes();
        let mut bytes = [0; 12];
        bytes[..4].copy_from_slice(&number[1..5]);
        let pid = PID.load(Ordering::Relaxed);
        bytes[4..9].copy_from_slice(&process_value(*value, *first_pid, pid));
        bytes[9..].copy_from_slice(&number[5..]);
        Self(bytes)
    }
}

/// A regular expression. In a filter it matches strings.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Regex {
    /// In the syntax of RE2.
    pub pattern: String,
    /// Any of the letters i, m, s and x, in this order.
    pub options: String,
}

impl Regex {
    fn to_ext(&self) -> Vec<u8> {
        format!("{}\0{}", self.pattern, self.options).into_bytes()
    }

    pub(crate) fn from_ext(data: &[u8]) -> Option<Self> {
        let (pattern, options) = std::str::from_utf8(data).ok()?.rsplit_once('\0')?;
        Some(Self { pattern: pattern.into(), options: options.into() })
    }
}

/// An exact number of up to 34 digits (IEEE 754 decimal128), made and read as text. It has no
/// arithmetic, and two are equal only with the same digits: 1.0 is not 1.00.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Decimal(u128);

const DIGITS_MAX: usize = 34;
const EXPONENT_MIN: i64 = -6176;
const EXPONENT_MAX: i64 = 6111;

impl Decimal {
    fn to_ext(self) -> Vec<u8> {
        [&b"d128"[..], &self.0.to_le_bytes()].concat()
    }

    pub(crate) fn from_ext(data: &[u8]) -> Option<Self> {
        Some(Self(u128::from_le_bytes(data.strip_prefix(b"d128")?.try_into().ok()?)))
    }

    /// The node stores a decimal in a key as the integer or double that equals it.
    fn exactly(number: &Value) -> Option<Self> {
        let text = match (number, number.as_f64()) {
            (Value::Int(integer), _) => integer.to_string(),
            (Value::UInt(integer), _) => integer.to_string(),
            // A float has at most 1,074 decimal places.
            (_, float) => {
                format!("{:.1074}", float?).trim_end_matches('0').replace("inf", "Infinity")
            }
        };
        text.parse().ok()
    }

    /// The bits of a number without a sign.
    fn finite(text: &str) -> Option<u128> {
        let (mantissa, power) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let all = [whole, fraction].concat();
        if all.is_empty() || !all.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let written = i64::from(power.parse::<i32>().ok()?) - fraction.len() as i64;
        let digits = all.trim_matches('0');
        // Trailing zeros may be added or dropped to bring the digits and the exponent into their ranges.
        let highest = written + (all.len() - all.trim_end_matches('0').len()) as i64;
        let lowest = EXPONENT_MIN.max(highest - DIGITS_MAX as i64 + digits.len() as i64);
        let (coefficient, exponent) = if digits.is_empty() {
            (0, written.clamp(EXPONENT_MIN, EXPONENT_MAX))
        } else if lowest <= highest.min(EXPONENT_MAX) {
            let exponent = written.clamp(lowest, EXPONENT_MAX);
            (digits.parse::<u128>().ok()? * 10u128.pow((highest - exponent) as u32), exponent)
        } else {
            return None;
        };
        Some(((exponent - EXPONENT_MIN) as u128) << 113 | coefficient)
    }
}

impl FromStr for Decimal {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let bits = match text.strip_prefix(['+', '-']).unwrap_or(text) {
            "NaN" => Some(0x7c << 120),
            "Infinity" => Some(0x78 << 120),
            number => Self::finite(number),
        };
        bits.map(|bits| Self(u128::from(text.starts_with('-')) << 127 | bits)).ok_or_else(|| {
            Error::invalid(format!("{text:?} is not a decimal of at most 34 digits"))
        })
    }
}

impl Display for Decimal {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let sign = if self.0 >> 127 == 1 { "-" } else { "" };
        let (digits, exponent) = match self.0 >> 122 & 31 {
            31 => return f.write_str("NaN"),
            30 => return write!(f, "{sign}Infinity"),
            24.. => ("0".into(), self.0 >> 111),
            _ => ((self.0 << 15 >> 15).to_string(), self.0 >> 113),
        };
        // A coefficient of more than 34 digits stands for 0.
        let digits = if digits.len() > DIGITS_MAX { "0" } else { &digits };
        let exponent = (exponent & 0x3fff) as i64 + EXPONENT_MIN;
        let adjusted = exponent + digits.len() as i64 - 1;
        let is_plain = exponent <= 0 && adjusted >= -6;
        let places = if is_plain { -exponent as usize } else { digits.len() - 1 };
        let padded = format!("{digits:0>width$}", width = places + 1);
        let (whole, fraction) = padded.split_at(padded.len() - places);
        write!(f, "{sign}{whole}{}{fraction}", if places > 0 { "." } else { "" })?;
        if is_plain {
            Ok(())
        } else {
            write!(f, "E{adjusted:+}")
        }
    }
}

impl fmt::Debug for Decimal {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "Decimal({self})")
    }
}
