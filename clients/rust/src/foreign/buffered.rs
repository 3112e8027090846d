//! Chooses the forms of typed values that Serde buffers.
//!
//! For `flatten` and for tagged and untagged enums, Serde copies values into a buffer before it
//! knows which type will read them. The first attempt buffers them as they are stored. If the
//! program's type refuses that, even if Serde hides the error, further attempts find forms that it
//! accepts, and then undo each conversion that it does not need, so that a `Document` beside a
//! chrono time stays exact. Values of one type under one field name form a group, and each group
//! costs a few attempts.

use std::cell::{Cell, RefCell};

use super::flattened::Suspect;
use super::forms::Form::{self, *};
use super::refusal::{merge, watch, Forms, Refusals, AS_STORED};
use crate::Value;

/// The values of further groups are not converted.
const GROUPS_MAX: usize = 256;

/// The extension type, if any, and the name of the field.
type Group<'de> = (Option<i8>, &'de str);

/// The positions in [`Forms`].
const TIME: usize = 0;
const UUID: usize = 1;
const OTHER: usize = 2;

fn kind((tag, _): Group<'_>) -> usize {
    match tag {
        Some(-1) => TIME,
        Some(96) => UUID,
        _ => OTHER,
    }
}

/// The name of a group whose fields have types that read different forms.
pub struct Conflict<'de>(pub &'de str);

#[derive(Clone, Copy)]
struct Choice<'de> {
    group: Group<'de>,
    form: Form,
    /// Whether several fields have the group's name.
    is_shared: bool,
}

type Attempt<'a, 'de, T> = &'a dyn Fn(&Choices<'de>) -> Option<T>;

/// The state of the attempts to decode one value.
pub struct Choices<'de> {
    /// The last string that was read, which is the name of the field of a typed value.
    pub(super) name: Cell<&'de str>,
    /// The count of mismatches when the last field of an object had been read.
    pub(super) object_end: Cell<Option<u32>>,
    pub(super) suspects: RefCell<Vec<Suspect>>,
    /// The form for a new group.
    defaults: Forms,
    groups: RefCell<Vec<Choice<'de>>>,
}

impl Default for Choices<'_> {
    fn default() -> Self {
        Self::new(AS_STORED)
    }
}

impl<'de> Choices<'de> {
    fn new(defaults: Forms) -> Self {
        let (name, object_end, suspects, groups) = Default::default();
        Self { name, object_end, suspects, defaults, groups }
    }

    /// The same forms, for another input.
    pub(super) fn copy<'other>(&self) -> Choices<'other>
    where
        'de: 'other,
    {
        let groups: Vec<Choice<'other>> = self.groups.borrow().clone();
        Choices { groups: RefCell::new(groups), ..Choices::new(self.defaults) }
    }

    pub(super) fn form(&self, value: &Value) -> Form {
        let tag = if let Value::Ext(tag, _) = value { Some(*tag) } else { None };
        let (group, mut groups) = ((tag, self.name.get()), self.groups.borrow_mut());
        if let Some(choice) = groups.iter_mut().find(|each| each.group == group) {
            // A name is borrowed from the input, so its address identifies the field.
            choice.is_shared |= !std::ptr::eq(choice.group.1, group.1);
            return choice.form;
        } else if groups.len() == GROUPS_MAX {
            return Stored;
        }
        let form = self.defaults[kind(group)];
        groups.push(Choice { group, form, is_shared: false });
        form
    }

    /// Whether Serde has buffered a typed value.
    pub fn has_groups(&self) -> bool {
        !self.groups.borrow().is_empty()
    }

    /// Decodes with the first forms that fit. `None` if there are none.
    pub fn decode<T>(attempt: impl Fn(&Self) -> Option<T>) -> Result<Option<T>, Conflict<'de>> {
        let choices = Self::default();
        let (first, Refusals { wanted, .. }) = watch(|| attempt(&choices));
        if first.is_some() && wanted == AS_STORED || !choices.has_groups() {
            return Ok(first);
        }
        Self::retry(first, wanted, &attempt)
    }

    /// A refusal may be that of a variant which no form fits, so it is tolerated in the end.
    #[cold]
    fn retry<T>(
        first: Option<T>,
        wanted: Forms,
        attempt: Attempt<'_, 'de, T>,
    ) -> Result<Option<T>, Conflict<'de>> {
        let strict = |choices: &Self| match watch(|| attempt(choices)) {
            (value, Refusals { wanted, .. }) if wanted == AS_STORED => value,
            _ => None,
        };
        Ok(Self::follow(wanted, attempt)?
            .map(|(value, choices)| choices.undo(value, &strict))
            .or(first)
            .or_else(|| Self::search(&strict))
            .or_else(|| Self::search(attempt)))
    }

    /// Uses the forms that the refusing types read, until none refuses.
    fn follow<T>(
        mut wanted: Forms,
        attempt: Attempt<'_, 'de, T>,
    ) -> Result<Option<(T, Self)>, Conflict<'de>> {
        let (mut tried, mut uniform) = (AS_STORED, None);
        while wanted != tried {
            let choices = Self::new(wanted);
            let (value, refusals) = watch(|| attempt(&choices));
            if !refusals.exist {
                return Ok(value.map(|value| (value, choices)));
            }
            uniform = value.filter(|_| refusals.wanted == AS_STORED).map(|value| (value, choices));
            (tried, wanted) = (wanted, merge(wanted, refusals.wanted));
        }
        if wanted == AS_STORED {
            return Ok(None);
        }
        // Any error, even one that Serde hid, may come from a form that suits only other groups.
        let choices = Self::new([Text, Text, Json]);
        attempt(&choices);
        choices.mix(attempt);
        let (value, refusals) = watch(|| attempt(&choices));
        match (value, choices.conflict(refusals)) {
            (Some(_), Some(conflict)) => Err(conflict),
            (Some(value), None) if refusals.wanted == AS_STORED => Ok(Some((value, choices))),
            _ => Ok(uniform),
        }
    }

    /// Gives each group a form of its own. Serde does not say which value a type refused, so the
    /// groups start in forms whose refusal asks for no other. One at a time is left as stored, and a
    /// refusal of that shows its form. An attempt ends at its first error, so a round may reach only
    /// one more group.
    fn mix<T>(&self, attempt: Attempt<'_, 'de, T>) {
        let forms = || Vec::from_iter(self.groups.borrow().iter().map(|each| each.form));
        let kind = |index: usize| kind(self.groups.borrow()[index].group);
        for round in 0.. {
            let before = forms();
            let all = 0..before.len();
            all.clone().filter(|index| kind(*index) == OTHER).for_each(|at| _ = self.set(at, Json));
            let mut accepted = Vec::new();
            for index in all {
                let old = self.set(index, Stored);
                match watch(|| attempt(self)).1.wanted[kind(index)] {
                    // It may not have been reached, and the types of this crate read text too.
                    Stored if kind(index) != OTHER => {
                        self.set(index, old);
                        accepted.push(index);
                    }
                    wanted => _ = self.set(index, wanted),
                }
            }
            if round == before.len() || forms() == before {
                return accepted.into_iter().for_each(|index| _ = self.set(index, Stored));
            }
        }
    }

    /// Finds a group whose form one of its fields needs and another refused.
    fn conflict(&self, refusals: Refusals) -> Option<Conflict<'de>> {
        let groups = self.groups.borrow();
        let mut shared = groups.iter().filter(|each| each.is_shared && kind(each.group) == TIME);
        shared.find(|each| refusals.has_time(each.form)).map(|each| Conflict(each.group.1))
    }

    /// Returns the previous form of the group.
    fn set(&self, index: usize, form: Form) -> Form {
        std::mem::replace(&mut self.groups.borrow_mut()[index].form, form)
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
