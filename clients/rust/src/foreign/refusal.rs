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
const VISITORS: [(&str, Forms); 7] = [
    ("date and time string", [Text, Stored, Stored]),
    ("RFC3339", [Text, Stored, Stored]),
    ("`OffsetDateTime`", [OffsetDateTime, Stored, Stored]),
    ("struct SystemTime", [SystemTime, Stored, Stored]),
    ("UUID string", [Stored, Text, Stored]),
    ("valid JSON value", [Json; 3]),
    ("expecting an ObjectId", [Stored, Stored, Json]),
];

/// Parts of the messages of bson. Most of its types read an extension as an array, and then refuse
/// the first element, which `Converted` makes too large for them.
const MESSAGES: [(&str, Forms); 2] =
    [("as a signed number", [Json; 3]), ("formatted ObjectId", [Stored, Stored, Json])];

/// What the errors of an attempt show, including those that Serde hid.
#[derive(Clone, Copy)]
pub struct Refusals {
    /// Whether there was any error.
    pub exist: bool,
    /// The forms that the refusing types read.
    pub wanted: Forms,
    /// A bit for each form of a time that a type of time refused.
    times: u8,
    /// The last field that a struct found twice.
    pub duplicate: Option<&'static str>,
    /// How many flattened enums found no field with the name of a variant.
    pub missing_variant_count: u8,
}

impl Refusals {
    const NONE: Self = Self {
        exist: false,
        wanted: AS_STORED,
        times: 0,
        duplicate: None,
        missing_variant_count: 0,
    };

    pub fn has_time(&self, form: Form) -> bool {
        self.times & (1 << form as u8) != 0
    }
}

thread_local! {
    static SEEN: Cell<Refusals> = const { Cell::new(Refusals::NONE) };
    static MISMATCH_COUNT: Cell<u32> = const { Cell::new(0) };
}

/// The number of errors on this thread that were about a value and not its absence. It wraps.
#[inline]
pub fn mismatch_count() -> u32 {
    MISMATCH_COUNT.get()
}

/// Runs an attempt, and also returns its refusals.
pub fn watch<T>(attempt: impl FnOnce() -> T) -> (T, Refusals) {
    let outer = SEEN.replace(Refusals::NONE);
    (attempt(), SEEN.replace(outer))
}

/// Each form only moves from `Stored` over `Json` to another, so repeated merging ends.
pub fn merge(old: Forms, new: Forms) -> Forms {
    std::array::from_fn(|at| match (old[at], new[at]) {
        (old, Stored) => old,
        (Stored | Json, new) => new,
        (old, _) => old,
    })
}

fn forms_of(known: &[(&str, Forms)], text: &str) -> Forms {
    known.iter().find(|(part, _)| text.contains(part)).map_or(AS_STORED, |(_, forms)| *forms)
}

fn note(wanted: Forms, time: Option<Form>) {
    let old = SEEN.get();
    let times = old.times | time.map_or(0, |form| 1 << form as u8);
    SEEN.set(Refusals { exist: true, wanted: merge(old.wanted, wanted), times, ..old });
    MISMATCH_COUNT.set(mismatch_count().wrapping_add(1));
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
        let message = message.to_string();
        if message.starts_with("no variant of enum") {
            let old = SEEN.get();
            let missing_variant_count = old.missing_variant_count.saturating_add(1);
            SEEN.set(Refusals { exist: true, missing_variant_count, ..old });
        } else {
            let time = message.contains("expecting DateTime").then_some(Text);
            note(forms_of(&MESSAGES, &message), time);
        }
        Self(E::custom(message))
    }

    fn missing_field(name: &'static str) -> Self {
        SEEN.set(Refusals { exist: true, ..SEEN.get() });
        Self(E::missing_field(name))
    }

    fn duplicate_field(name: &'static str) -> Self {
        SEEN.set(Refusals { exist: true, duplicate: Some(name), ..SEEN.get() });
        Self(E::duplicate_field(name))
    }

    // A buffered value is a newtype as it is stored, and a map as Extended JSON.
    fn invalid_type(found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        let forms = forms_of(&VISITORS, &expected.to_string());
        let time = |form| Some(form).filter(|_| forms[0] != Stored);
        match found {
            Unexpected::NewtypeStruct => note(forms, None),
            Unexpected::Map => note(forms, time(SystemTime)),
            Unexpected::Str(_) => note(AS_STORED, time(Text)),
            Unexpected::Seq => note(AS_STORED, time(OffsetDateTime)),
            _ => note(AS_STORED, None),
        }
        Self(E::invalid_type(found, expected))
    }

    // `SystemTime` reads two of the nine numbers of an `OffsetDateTime`.
    fn invalid_length(count: usize, expected: &dyn Expected) -> Self {
        note(AS_STORED, (count == 9).then_some(OffsetDateTime));
        Self(E::invalid_length(count, expected))
    }

    fn unknown_field(name: &str, expected: &'static [&'static str]) -> Self {
        let is_time = expected.contains(&"secs_since_epoch");
        note(if is_time { [SystemTime, Stored, Stored] } else { AS_STORED }, None);
        Self(E::unknown_field(name, expected))
    }
}
