//! Finds a field that a flattened `Option` has refused.
//!
//! Serde reads such a part with `T::deserialize(buffer).ok()`, so one field of the wrong type makes
//! it `None`, and writing the struct back would erase all its fields. The error is still created
//! through `refusal`, but so is the harmless one of an untagged enum that goes on to its next
//! variant. To tell them apart, the object is decoded again with fields repeated, removed or
//! replaced: only a reader that got past a field notices its repetition.
//!
//! Serde reads flattened parts after the last field of their object, which is how `read` finds the
//! suspects. An object within the buffer of an enum or of another flattened part never reaches
//! `read`, and is not examined.

use std::collections::BTreeSet;

use super::refusal::{watch, Refusals};
use super::Choices;
use crate::wire::codec::{put, put_array, put_map};
use crate::wire::scan::{self, Head};

/// Of the fields of an object that no struct takes, further ones are not examined.
const FIELDS_MAX: usize = 256;
/// `{nil: nil}`, which no type reads, not even one for any value.
const UNREADABLE: &[u8] = &[0x81, 0xC0, 0xC0];
const NIL: &[u8] = &[0xC0];

/// An object that was read although its flattened parts had errors.
#[derive(Clone, Copy)]
pub struct Suspect {
    /// The addresses in the input of the last string before the object, or 0, and the last in it.
    pub before: usize,
    pub last: usize,
    pub mismatch_count: u32,
}

/// A refused field, and the key of the document that has it.
pub struct Loss<'de> {
    pub name: &'de [u8],
    pub key: Option<&'de [u8]>,
}

/// Decodes the program's type, and drops the result.
pub type Decode = for<'de> fn(&'de [u8], &Choices<'de>);

/// The suspects of one attempt, with the forms that it gave to typed values.
pub struct Suspects<'de> {
    objects: Vec<Suspect>,
    choices: Choices<'de>,
}

type Field<'de> = (&'de [u8], &'de [u8]);

impl<'de> Suspects<'de> {
    /// Takes those of the attempt that has just ended, and readies `choices` for the next.
    #[inline]
    pub fn take(choices: &Choices<'de>) -> Option<Box<Self>> {
        choices.name.take();
        let objects = choices.suspects.take();
        (!objects.is_empty()).then(|| Box::new(Self { objects, choices: choices.copy() }))
    }

    #[cold]
    pub fn loss(&self, input: &'de [u8], decode: Decode) -> Option<Loss<'de>> {
        let mut objects = self.objects.clone();
        let outside = |each: &&mut Suspect| !input.as_ptr_range().contains(&(each.before as _));
        objects.iter_mut().filter(outside).for_each(|each| each.before = 0);
        self.search(input, objects, &[], decode)
    }

    /// `path` encodes the containers around `value` without their other contents, so that the cost
    /// of examining an object does not grow with the response.
    fn search(
        &self,
        value: &'de [u8],
        mut suspects: Vec<Suspect>,
        path: &[u8],
        decode: Decode,
    ) -> Option<Loss<'de>> {
        let is_map = matches!(scan::head(&mut &*value), Some(Head::Map(_)));
        let is_own = |each: &Suspect| is_map && each.before <= value.as_ptr() as usize;
        let own = suspects.iter().find(|each| is_own(each)).and_then(|suspect| {
            let object = Object { path, choices: &self.choices, decode };
            object.refused_field(&Vec::from_iter(scan::entries(value)), suspect.mismatch_count)
        });
        suspects.retain(|each| !is_own(each));
        let fields = scan::entries(value).map(|(name, it)| (Some(name), it));
        let mut children = fields.chain(scan::elements(value).map(|it| (None, it)));
        let inner = |(name, child): (Option<&[u8]>, &'de [u8])| {
            // Suspects are in the order of their ends.
            let up_to = |at: *const u8| suspects.partition_point(|each| each.last <= at as usize);
            let within = &suspects[up_to(child.as_ptr())..up_to(child.as_ptr_range().end)];
            within.first()?;
            let mut path = path.to_vec();
            match name {
                Some(name) => put_fields(&mut path, &[(name, &[])]),
                None => put_array(&mut path, 1),
            }
            self.search(child, within.to_vec(), &path, decode)
        };
        let loss = own.map(|name| Loss { name, key: None }).or_else(|| children.find_map(inner))?;
        Some(Loss { key: loss.key.or_else(|| scan::field(value, "_id")), ..loss })
    }
}

fn put_fields(out: &mut Vec<u8>, fields: &[Field<'_>]) {
    put_map(out, fields.len());
    for (name, value) in fields {
        put(out, &String::from_utf8_lossy(name));
        out.extend_from_slice(value);
    }
}

/// The place of a suspect, where other fields can be tried.
struct Object<'a, 'de> {
    path: &'a [u8],
    choices: &'a Choices<'de>,
    decode: Decode,
}

impl<'de> Object<'_, 'de> {
    /// Returns the number of hidden mismatches, which is 0 if the object cannot be read.
    fn read(&self, fields: impl Iterator<Item = Field<'de>>) -> (u32, Refusals) {
        let mut input = self.path.to_vec();
        put_fields(&mut input, &Vec::from_iter(fields));
        let choices = self.choices.copy();
        let ((), refusals) = watch(|| (self.decode)(&input, &choices));
        let within = input[self.path.len()..].as_ptr_range();
        let own =
            choices.suspects.take().into_iter().find(|it| !within.contains(&(it.before as _)));
        (own.map_or(0, |it| it.mismatch_count), refusals)
    }

    fn refused_field(&self, fields: &[Field<'de>], mismatch_count: u32) -> Option<&'de [u8]> {
        let all = || fields.iter().copied();
        // In a tuple or an enum, an object without its neighbors may be read as another type.
        if self.read(all()).0 != mismatch_count {
            return None;
        }
        // Each round learns of one more field that a struct takes.
        let mut open = BTreeSet::from_iter(all().map(|(name, _)| name));
        let repeated = loop {
            let times = |name| 1 + usize::from(open.contains(name));
            let (count, refusals) = self.read(all().flat_map(|it| vec![it; times(it.0)]));
            match refusals.duplicate {
                Some(name) if open.remove(name.as_bytes()) => {}
                duplicate => break duplicate.is_none().then_some(count),
            }
        };
        // If each error of the other fields occurs twice now, none of them has stopped a reader.
        let taken = self.read(all().filter(|(name, _)| !open.contains(name))).0;
        if repeated.is_some_and(|count| count + taken >= 2 * mismatch_count) {
            return None;
        }
        let candidates = all().enumerate().filter(|(_, (name, _))| open.contains(name));
        candidates.take(FIELDS_MAX).find_map(|(index, field)| {
            // A later field may be wrong too, and would stop the reader in place of this one.
            let later = fields[index + 1..].iter().filter(|(name, _)| !open.contains(name));
            let with = |middle: &[Field<'de>]| {
                self.read(
                    [&fields[..index], middle].concat().into_iter().chain(later.clone().copied()),
                )
            };
            is_refused(field, with).then_some(field.0)
        })
    }
}

/// `with` reads the object with other fields in place of this one. Null counts as missing.
fn is_refused<'de>(field: Field<'de>, with: impl Fn(&[Field<'de>]) -> (u32, Refusals)) -> bool {
    let ((count, present), (count_without, absent)) = (with(&[field]), with(&[]));
    // An enum takes the field that names its variant without looking at a repetition.
    let is_variant = absent.missing_variant_count > present.missing_variant_count;
    if field.1 == NIL || count <= count_without || is_variant {
        return false;
    }
    let (count_twice, twice) = with(&[field, field]);
    // A variant for any object does not mind a repetition, but refuses this value too.
    count_twice == count
        && twice.duplicate.is_none()
        && (1..=count).contains(&with(&[(field.0, UNREADABLE)]).0)
}
