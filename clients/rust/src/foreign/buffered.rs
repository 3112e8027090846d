//! Chooses the forms of typed values that Serde buffers.
//!
//! For `flatten` and for tagged and untagged enums, Serde copies values into a buffer before it
//! knows which type will read them. The first attempt buffers them as they are stored. If the
//! program's type refuses that, even if Serde hides the error, further attempts find forms that it
//! accepts, and then undo each conversion that it does not need, so that a `Document` beside a
//! chrono time stays exact. Values of one type under one field name form a group, and each group
//! costs up to two attempts.

use std::cell::{Cell, RefCell};

use super::forms::Form::{self, *};
use super::refusal::{merge, watch, Forms, AS_STORED};
use crate::Value;

/// The values of further groups are not converted.
const GROUPS_MAX: usize = 256;

/// The extension type, if any, and the name of the field.
type Group<'de> = (Option<i8>, &'de str);

type Attempt<'a, 'de, T> = &'a dyn Fn(&Choices<'de>) -> Option<T>;

/// The state of the attempts to decode one value.
pub struct Choices<'de> {
    /// The last string that was read, which is the name of the field of a typed value.
    pub(super) name: Cell<&'de str>,
    /// The form for a new group.
    defaults: Forms,
    groups: RefCell<Vec<(Group<'de>, Form)>>,
}

impl Default for Choices<'_> {
    fn default() -> Self {
        Self::new(AS_STORED)
    }
}

impl<'de> Choices<'de> {
    fn new(defaults: Forms) -> Self {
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

    /// Whether Serde has buffered a typed value.
    pub fn has_groups(&self) -> bool {
        !self.groups.borrow().is_empty()
    }

    /// Decodes with the first forms that fit. `None` if there are none.
    pub fn decode<T>(attempt: impl Fn(&Self) -> Option<T>) -> Option<T> {
        let choices = Self::default();
        let (first, wanted) = watch(|| attempt(&choices));
        if first.is_some() && wanted == AS_STORED || !choices.has_groups() {
            return first;
        }
        Self::retry(first, wanted, &attempt)
    }

    /// A refusal may be that of a variant which no form fits, so it is tolerated in the end.
    #[cold]
    fn retry<T>(first: Option<T>, wanted: Forms, attempt: Attempt<'_, 'de, T>) -> Option<T> {
        let strict = |choices: &Self| match watch(|| attempt(choices)) {
            (value, wanted) if wanted == AS_STORED => value,
            _ => None,
        };
        Self::follow(wanted, attempt)
            .map(|(value, choices)| choices.undo(value, &strict))
            .or(first)
            .or_else(|| Self::search(&strict))
            .or_else(|| Self::search(attempt))
    }

    /// Uses the forms that the refusing types read, until none refuses.
    fn follow<T>(mut wanted: Forms, attempt: Attempt<'_, 'de, T>) -> Option<(T, Self)> {
        let mut tried = AS_STORED;
        while wanted != tried {
            let choices = Self::new(wanted);
            let (value, more) = watch(|| attempt(&choices));
            if more == AS_STORED {
                return Some((value.or_else(|| choices.mix_times(attempt))?, choices));
            }
            (tried, wanted) = (wanted, merge(wanted, more));
        }
        None
    }

    /// Gives each group of times a form of its own. Serde does not say which value a type refused,
    /// so one group at a time becomes Extended JSON, and a refusal of that shows its form. An attempt
    /// ends at its first error, so a round may reach only one more group.
    fn mix_times<T>(&self, attempt: Attempt<'_, 'de, T>) -> Option<T> {
        let count = self.groups.borrow().len();
        let is_time = |index: &usize| self.groups.borrow()[*index].0 .0 == Some(-1);
        // The types of this crate read text too.
        (0..count).filter(is_time).for_each(|index| _ = self.set(index, Text));
        for _ in 0..count {
            let mut is_changed = false;
            for index in (0..count).filter(is_time) {
                let old = self.set(index, Json);
                let (_, [wanted, ..]) = watch(|| attempt(self));
                let form = if matches!(wanted, Stored | Json) { old } else { wanted };
                self.set(index, form);
                is_changed |= form != old;
            }
            if !is_changed {
                break;
            } else if let Some(value) = attempt(self) {
                return Some(value);
            }
        }
        None
    }

    /// Returns the previous form of the group.
    fn set(&self, index: usize, form: Form) -> Form {
        std::mem::replace(&mut self.groups.borrow_mut()[index].1, form)
    }

    /// Tries all combinations of forms, for types that `refusal` does not know.
    fn search<T>(attempt: Attempt<'_, 'de, T>) -> Option<T> {
        [Text, Json, SystemTime, OffsetDateTime]
            .into_iter()
            .flat_map(|time| [Text, Stored].map(|uuid| (time, uuid)))
            .flat_map(|(time, uuid)| [Stored, Json].map(|other| Self::new([time, uuid, other])))
            .find_map(|choices| Some(choices.undo(attempt(&choices)?, attempt)))
    }

    /// Undoes each conversion without which the attempt succeeds too.
    fn undo<T>(&self, mut best: T, attempt: Attempt<'_, 'de, T>) -> T {
        let count = self.groups.borrow().len();
        for index in 0..count {
            let set = |form| self.set(index, form);
            let working = set(Stored);
            let mut better = [Stored, Json].into_iter().take_while(|form| *form != working);
            match better.find_map(|form| {
                set(form);
                attempt(self)
            }) {
                Some(value) => best = value,
                None => _ = set(working),
            }
        }
        best
    }
}
