//! A flattened `Option`, which Serde turns into `None` at any error.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use chrono::{DateTime, Utc};
use nexadb::{doc, from_value, to_value, Binary, Decimal, Document, ErrorKind, ObjectId, Regex};
use nexadb::{Result, Timestamp, Value, Vector};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};
use time::OffsetDateTime;

use crate::support::fails;

#[derive(Debug, PartialEq, Deserialize)]
struct Flat<T> {
    #[serde(flatten)]
    part: Option<T>,
}

#[derive(Debug, PartialEq, Deserialize)]
struct Pair<A, B> {
    a: A,
    b: B,
}

#[derive(Debug, PartialEq, Deserialize)]
struct Both<X, Y> {
    #[serde(flatten)]
    first: X,
    #[serde(flatten)]
    second: Y,
}

#[derive(Debug, PartialEq, Deserialize)]
struct Base {
    id: Either,
}

#[derive(Debug, PartialEq, Deserialize)]
#[serde(untagged)]
enum Either {
    Number(u8),
    Text(String),
}

fn read<T: DeserializeOwned>(document: Document) -> Result<T> {
    from_value(&document.into())
}

fn instant() -> SystemTime {
    UNIX_EPOCH + Duration::from_millis(1_709_210_090_007)
}

#[test]
fn a_field_of_the_wrong_type_is_an_error() {
    type Numbers = Flat<Pair<u8, u8>>;
    let wrong: [Value; 6] =
        ["x".into(), 256.into(), (-1).into(), 1.5.into(), vec![1].into(), instant().into()];
    for value in wrong {
        let stored = doc! {"_id": "k", "other": "", "a": 1, "b": value, "more": {"b": ""}};
        fails(read::<Numbers>(stored), ErrorKind::Decode, "document \"k\" at b");
    }
    fails(read::<Numbers>(doc! {"a": "x", "b": "y"}), ErrorKind::Decode, "at a");
    fails(read::<Numbers>(doc! {"b": "y"}), ErrorKind::Decode, "at b");
    let nested = doc! {"a": 1, "b": {"a": 1, "b": "x"}};
    fails(read::<Flat<Pair<u8, Pair<u8, u8>>>>(nested.clone()), ErrorKind::Decode, "at b");
    fails(read::<Pair<u8, Numbers>>(nested), ErrorKind::Decode, "at b");
    let dated = doc! {"a": instant(), "b": "x"};
    fails(read::<Flat<Pair<DateTime<Utc>, u8>>>(dated), ErrorKind::Decode, "flattened");
    fails(read::<Flat<Base>>(doc! {"id": true}), ErrorKind::Decode, "at id");
    fails(read::<Flat<BTreeMap<String, u8>>>(doc! {"a": 1, "b": ""}), ErrorKind::Decode, "at b");

    // The same type reads it as `None` from JSON.
    assert_eq!(serde_json::from_str::<Numbers>(r#"{"a": 1, "b": "x"}"#).unwrap().part, None);
}

#[test]
fn it_is_found_among_other_parts_and_documents() {
    type Part = Option<Pair<u8, u8>>;
    let stored = |b: Value| doc! {"_id": 7, "id": "text", "a": 1, "b": b};
    fails(read::<Both<Base, Part>>(stored("x".into())), ErrorKind::Decode, "at b");
    fails(read::<Both<Part, Base>>(stored("x".into())), ErrorKind::Decode, "at b");
    fails(read::<Both<Part, Document>>(stored("x".into())), ErrorKind::Decode, "at b");
    let mut all = vec![stored(2.into()); 50];
    assert!(from_value::<Vec<Both<Base, Part>>>(&all.clone().into()).unwrap()[49].second.is_some());
    all[30] = doc! {"_id": "bad", "id": "", "a": false};
    fails(from_value::<Vec<Both<Base, Part>>>(&all.into()), ErrorKind::Decode, "\"bad\" at a");
}

#[test]
fn a_missing_or_null_field_is_none() {
    for stored in [doc! {}, doc! {"a": 1}, doc! {"a": null, "b": null}, doc! {"c": "x"}] {
        assert_eq!(read::<Flat<Pair<u8, u8>>>(stored).unwrap().part, None);
    }
}

#[test]
fn an_error_that_loses_nothing_stays_hidden() {
    fn or_none<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u8>, D::Error> {
        Ok(u8::deserialize(from).ok())
    }
    #[derive(Debug, PartialEq, Deserialize)]
    struct Lenient {
        #[serde(deserialize_with = "or_none")]
        n: Option<u8>,
    }
    #[derive(Debug, PartialEq, Deserialize)]
    #[serde(untagged)]
    enum Shape {
        Numbers(Pair<u8, u8>),
        Texts(Pair<String, String>),
        Other(Document),
    }
    #[derive(Debug, PartialEq, Deserialize)]
    enum Named {
        Key(Either),
    }
    #[track_caller]
    fn reads<T: DeserializeOwned + PartialEq + Debug>(stored: Document, part: T) {
        assert_eq!(read::<Both<T, ()>>(stored.clone()).unwrap().first, part);
        assert_eq!(read::<Flat<T>>(stored).unwrap().part, Some(part));
    }

    let text = || Either::Text("x".into());
    reads(doc! {"id": "x", "other": 1}, Base { id: text() });
    reads(doc! {"a": "x", "b": "x"}, BTreeMap::from(["a", "b"].map(|it| (it.to_owned(), text()))));
    reads(doc! {"n": "x"}, Lenient { n: None });
    reads(doc! {"a": "x", "b": "y"}, Shape::Texts(Pair { a: "x".into(), b: "y".into() }));
    reads(doc! {"a": 1, "b": true}, Shape::Other(doc! {"a": 1, "b": true}));
    reads(doc! {"Key": "x", "other": 1}, Named::Key(text()));
}

#[test]
fn a_value_that_is_read_elsewhere_is_read_there_too() {
    #[track_caller]
    fn reads<T: Serialize + DeserializeOwned + PartialEq + Debug + Clone>(a: T) {
        let stored = doc! {"a": to_value(&a).unwrap(), "b": instant()};
        assert_eq!(read::<Pair<T, Timestamp>>(stored.clone()).unwrap().a, a);
        let exact = read::<Flat<_>>(stored.clone()).unwrap().part;
        assert_eq!(exact, Some(Pair { a: a.clone(), b: Timestamp(instant()) }));
        let converted = read::<Flat<_>>(stored).unwrap().part;
        assert_eq!(converted, Some(Pair { a, b: DateTime::<Utc>::from(instant()) }));
    }

    reads((i8::MIN, i16::MIN, i32::MIN, i64::MIN, isize::MIN, -1_i64, 1_i64));
    reads((u8::MAX, u16::MAX, u32::MAX, u64::MAX, usize::MAX, 0_u64));
    reads((1.5_f32, 0.1_f64, f64::INFINITY, 'x', true, (), std::net::Ipv4Addr::LOCALHOST));
    reads(Timestamp(instant()));
    reads(instant());
    reads(OffsetDateTime::from(instant()));
    reads(DateTime::<Utc>::from(instant()));
    reads(vec![Some(DateTime::<Utc>::from(instant())), None]);
    reads(DateTime::<Utc>::from(instant()).naive_utc());
    reads(OffsetDateTime::from(instant()).date());
    reads(Duration::from_millis(1500));
    reads(uuid::Uuid::from_u128(7));
    reads(nexadb::Uuid([7; 16]));
    reads(ObjectId([7; 12]));
    reads("19.90".parse::<Decimal>().unwrap());
    reads(Regex { pattern: "^a".into(), options: "i".into() });
    reads((Binary(vec![1]), Vector(vec![0.5])));
    reads(serde_json::json!({"$oid": "070707070707070707070707"}));

    // Serde's buffer cannot give a 128-bit integer to anybody.
    let wide = doc! {"a": 1, "b": to_value(&u128::MAX).unwrap()};
    fails(read::<Flat<Pair<u8, u128>>>(wide), ErrorKind::Decode, "at b");
}
