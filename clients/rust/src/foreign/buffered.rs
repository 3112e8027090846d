//! Chooses the forms of typed values that Serde buffers.
//!
//! For `flatten` and for tagged and untagged enums, Serde copies values into a buffer before it
//! knows which type will read them. The first attempt buffers them as they are stored. If the
//! program's type refuses that, further attempts find forms that it accepts, and then undo each
//! conversion that it does not need, so that a `Document` beside a chrono time stays exact. Values
//! of one type under one field name form a group, and each group costs up to two attempts.

use std::cell::{Cell, RefCell};

use super::forms::Form::{self, *};
use crate::Value;

/// The values of further groups are not converted.
const GROUPS_MAX: usize = 256;

/// The extension type, if any, and the name of the field.
type Group<'de> = (Option<i8>, &'de str);

/// The state of the attempts to decode one value.
pub struct Choices<'de> {
    /// The last string that was read, which is the name of the field of a typed value.
    pub(super) name: Cell<&'de str>,
    /// The form for a new group of times, of UUIDs, and of other values.
    defaults: [Form; 3],
    groups: RefCell<Vec<(Group<'de>, Form)>>,
}

impl Default for Choices<'_> {
    fn default() -> Self {
        Self::new([Stored; 3])
    }
}

impl<'de> Choices<'de> {
    fn new(defaults: [Form; 3]) -> Self {
        Self { name: Cell::default(), defaults, groups: RefCell::default() }
    }

    pub(super) fn form(&self, value: &Value) -> Form {
        let tag = if let Value::Ext(tag, _) = value { Some(*tag) } else { None };
        let (group, mut groups) = ((tag, self.name.get()), self.groups.borrow_mut());
        if let Some((_, form)) = groups.iter().find(|(each, _)| *each == group) {
            return *form;
        } else if groups.len() == GROUPS_MAX {
            return Stored;
        }
        let [time, uuid, other] = self.defaults;
        let form = match tag {
            Some(-1) => time,
            Some(96) => uuid,
            _ => other,
        };
        groups.push((group, form));
        form
    }

    /// Decodes again after an attempt with `self` has failed. `None` if no forms help.
    #[cold]
    pub fn retry<T>(&self, attempt: impl Fn(&Self) -> Option<T>) -> Option<T> {
        if self.groups.borrow().is_empty() {
            return None;
        }
        let mut candidates = [Text, Json, SystemTime, OffsetDateTime]
            .into_iter()
            .flat_map(|time| [Text, Stored].map(|uuid| (time, uuid)))
            .flat_map(|(time, uuid)| [Stored, Json].map(|other| Self::new([time, uuid, other])));
        let (mut best, choices) = candidates.find_map(|it| Some((attempt(&it)?, it)))?;
        let count = choices.groups.borrow().len();
        for index in 0..count {
            let set = |form| std::mem::replace(&mut choices.groups.borrow_mut()[index].1, form);
            let working = set(Stored);
            let mut better = [Stored, Json].into_iter().take_while(|form| *form != working);
            match better.find_map(|form| {
                set(form);
                attempt(&choices)
            }) {
                Some(value) => best = value,
                None => _ = set(working),
            }
        }
        Some(best)
    }
}
