//! Walks MessagePack without decoding it.
//!
//! Every payload is validated here before Serde sees it or a node gets it. rmp-serde alone would
//! accept trailing bytes, keys that are not strings, and invalid UTF-8, which it presents as bytes.

use std::fmt;

use rmp::Marker;

/// Why a value is invalid, and where.
pub struct Flaw {
    reason: &'static str,
    /// The path, innermost segment first.
    segments: Vec<String>,
}

impl Flaw {
    fn new(reason: &'static str) -> Self {
        Self { reason, segments: Vec::new() }
    }

    fn within(mut self, segment: impl ToString) -> Self {
        self.segments.push(segment.to_string());
        self
    }
}

impl fmt::Display for Flaw {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.reason)?;
        let mut path = self.segments.iter().rev().enumerate();
        path.try_for_each(|(at, segment)| {
            write!(f, "{}{segment}", if at == 0 { " at " } else { "." })
        })
    }
}

/// The start of a value: all of a scalar, or the header of a container.
pub enum Head<'a> {
    Nil,
    Unsigned,
    Str(&'a [u8]),
    Array(usize),
    Map(usize),
    Other,
}

#[inline]
fn take<'a>(input: &mut &'a [u8], count: usize) -> Option<&'a [u8]> {
    let (taken, rest) = input.split_at_checked(count)?;
    *input = rest;
    Some(taken)
}

#[inline]
fn length(input: &mut &[u8], width: usize) -> Option<usize> {
    Some(take(input, width)?.iter().fold(0, |length, byte| length << 8 | usize::from(*byte)))
}

#[inline]
fn sized<'a>(input: &mut &'a [u8], width: usize) -> Option<&'a [u8]> {
    length(input, width).and_then(|count| take(input, count))
}

/// Consumes the start of a value. Returns `None` if it is truncated or has the reserved marker.
#[inline]
pub fn head<'a>(input: &mut &'a [u8]) -> Option<Head<'a>> {
    let rest = match Marker::from_u8(take(input, 1)?[0]) {
        Marker::Null => return Some(Head::Nil),
        Marker::FixPos(_) => return Some(Head::Unsigned),
        Marker::U8 => return take(input, 1).map(|_| Head::Unsigned),
        Marker::U16 => return take(input, 2).map(|_| Head::Unsigned),
        Marker::U32 => return take(input, 4).map(|_| Head::Unsigned),
        Marker::U64 => return take(input, 8).map(|_| Head::Unsigned),
        Marker::FixStr(count) => return take(input, count.into()).map(Head::Str),
        Marker::Str8 => return sized(input, 1).map(Head::Str),
        Marker::Str16 => return sized(input, 2).map(Head::Str),
        Marker::Str32 => return sized(input, 4).map(Head::Str),
        Marker::FixArray(count) => return Some(Head::Array(count.into())),
        Marker::Array16 => return length(input, 2).map(Head::Array),
        Marker::Array32 => return length(input, 4).map(Head::Array),
        Marker::FixMap(count) => return Some(Head::Map(count.into())),
        Marker::Map16 => return length(input, 2).map(Head::Map),
        Marker::Map32 => return length(input, 4).map(Head::Map),
        Marker::Reserved => return None,
        Marker::FixNeg(_) | Marker::True | Marker::False => 0,
        Marker::I8 => 1,
        Marker::I16 | Marker::FixExt1 => 2,
        Marker::FixExt2 => 3,
        Marker::I32 | Marker::F32 => 4,
        Marker::FixExt4 => 5,
        Marker::I64 | Marker::F64 => 8,
        Marker::FixExt8 => 9,
        Marker::FixExt16 => 17,
        Marker::Bin8 => length(input, 1)?,
        Marker::Bin16 => length(input, 2)?,
        Marker::Bin32 => length(input, 4)?,
        Marker::Ext8 => length(input, 1)? + 1,
        Marker::Ext16 => length(input, 2)? + 1,
        Marker::Ext32 => length(input, 4)?.checked_add(1)?,
    };
    take(input, rest).map(|_| Head::Other)
}

/// Checks that `bytes` is exactly one value with at most `depth_max` levels of containers.
/// `unique_keys` also rejects a repeated key, at the cost of sorting the keys of each map.
pub fn validate(mut bytes: &[u8], depth_max: usize, unique_keys: bool) -> Result<(), Flaw> {
    walk(&mut bytes, depth_max, unique_keys)?;
    bytes.is_empty().then_some(()).ok_or_else(|| Flaw::new("trailing bytes"))
}

fn walk(input: &mut &[u8], depth_max: usize, unique_keys: bool) -> Result<(), Flaw> {
    let is_text = |bytes: &[u8]| bytes.is_ascii() || std::str::from_utf8(bytes).is_ok();
    match head(input).ok_or_else(|| Flaw::new("malformed MessagePack"))? {
        Head::Str(text) if !is_text(text) => Err(Flaw::new("invalid UTF-8")),
        Head::Array(_) | Head::Map(_) if depth_max == 0 => Err(Flaw::new("nesting too deep")),
        Head::Array(count) => (0..count).try_for_each(|index| {
            walk(input, depth_max - 1, unique_keys).map_err(|flaw| flaw.within(index))
        }),
        Head::Map(count) => {
            let mut keys = Vec::new();
            for _ in 0..count {
                let key = match head(input) {
                    Some(Head::Str(key)) if is_text(key) => key,
                    _ => return Err(Flaw::new("a key that is not a string")),
                };
                walk(input, depth_max - 1, unique_keys)
                    .map_err(|flaw| flaw.within(String::from_utf8_lossy(key)))?;
                if unique_keys && count > 1 {
                    keys.push(key);
                }
            }
            keys.sort_unstable();
            keys.windows(2).find(|pair| pair[0] == pair[1]).map_or(Ok(()), |pair| {
                Err(Flaw::new("a duplicate key").within(String::from_utf8_lossy(pair[0])))
            })
        }
        _ => Ok(()),
    }
}

/// Consumes one value of a validated payload and returns its bytes.
pub fn next<'a>(input: &mut &'a [u8]) -> Option<&'a [u8]> {
    let (start, mut missing) = (*input, 1_usize);
    while missing > 0 {
        missing -= 1;
        match head(input)? {
            Head::Array(count) => missing += count,
            Head::Map(count) => missing += 2 * count,
            _ => {}
        }
    }
    Some(&start[..start.len() - input.len()])
}

/// The keys and encoded values of a validated map; nothing for any other value.
pub fn entries(mut map: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
    let count = if let Some(Head::Map(count)) = head(&mut map) { count } else { 0 };
    (0..count).map_while(move |_| match head(&mut map)? {
        Head::Str(key) => Some((key, next(&mut map)?)),
        _ => None,
    })
}

/// The encoded elements of a validated array; nothing for any other value.
pub fn elements(mut array: &[u8]) -> impl Iterator<Item = &[u8]> {
    let count = if let Some(Head::Array(count)) = head(&mut array) { count } else { 0 };
    (0..count).map_while(move |_| next(&mut array))
}

/// The encoded value of a field of a validated map.
pub fn field<'a>(map: &'a [u8], name: &str) -> Option<&'a [u8]> {
    entries(map).find_map(|(key, value)| (key == name.as_bytes()).then_some(value))
}
