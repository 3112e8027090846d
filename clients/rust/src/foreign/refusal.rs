//! Notices when a type of another crate refuses a value from Serde's buffer.
//!
//! A flattened `Option` turns such an error into `None`, and an untagged enum into a later variant,
//! so the result does not show it. Serde creates errors through functions without a receiver, which
//! leaves a thread-local as the only place for the record.

use std::cell::Cell;
use std::fmt::{self, Display};

use serde::de::{Error, Expected, Unexpected};

use super::forms::Form::{self, *};

/// A form for times, one for UUIDs, and one for other values.
pub type Forms = [Form; 3];
pub const AS_STORED: Forms = [Stored; 3];

/// A part of what a visitor says that it expects, and the forms that it reads.
const VISITORS: [(&str, Forms); 6] = [
    ("date and time string", [Text, Stored, Stored]),
    ("RFC3339", [Text, Stored, Stored]),
    ("`OffsetDateTime`", [OffsetDateTime, Stored, Stored]),
    ("struct SystemTime", [SystemTime, Stored, Stored]),
    ("UUID string", [Stored, Text, Stored]),
    ("valid JSON value", [Json; 3]),
];

thread_local! {
    static WANTED: Cell<Forms> = const { Cell::new(AS_STORED) };
}

/// Runs an attempt, and also returns the forms that the types which refused a value read.
pub fn watch<T>(attempt: impl FnOnce() -> T) -> (T, Forms) {
    let outer = WANTED.replace(AS_STORED);
    (attempt(), WANTED.replace(outer))
}

/// Each form only moves from `Stored` over `Json` to another, so repeated merging ends.
pub fn merge(old: Forms, new: Forms) -> Forms {
    std::array::from_fn(|at| match (old[at], new[at]) {
        (old, Stored) => old,
        (Stored | Json, new) => new,
        (old, _) => old,
    })
}

fn note(expected: &str) {
    if let Some((_, forms)) = VISITORS.iter().find(|(part, _)| expected.contains(part)) {
        WANTED.set(merge(WANTED.get(), *forms));
    }
}

/// The error that a program's type sees in place of `E`.
#[derive(Debug)]
pub struct Noted<E>(pub E);

impl<E: Error> Display for Noted<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Display::fmt(&self.0, f)
    }
}

impl<E: Error> std::error::Error for Noted<E> {}

impl<E: Error> Error for Noted<E> {
    fn custom<T: Display>(message: T) -> Self {
        Self(E::custom(message))
    }

    // A buffered value is a newtype as it is stored, and a map as Extended JSON.
    fn invalid_type(found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        if matches!(found, Unexpected::NewtypeStruct | Unexpected::Map) {
            note(&expected.to_string());
        }
        Self(E::invalid_type(found, expected))
    }

    fn unknown_field(name: &str, expected: &'static [&'static str]) -> Self {
        if expected.contains(&"secs_since_epoch") {
            note("struct SystemTime");
        }
        Self(E::unknown_field(name, expected))
    }
}
