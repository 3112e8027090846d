//! The values of chrono, time, uuid, serde_json and bson.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use chrono::{DateTime, FixedOffset, Utc};
use nexadb::{doc, from_value, to_value, Binary, Decimal, Document, ErrorKind, ObjectId, Regex};
use nexadb::{Timestamp, Value};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;
use time::{OffsetDateTime, UtcOffset};
use uuid::Uuid;

use crate::support::{collection, fails};

const TEXT: &str = "2024-02-29T12:34:50.000000007Z";
const NANOS: u64 = 1_709_210_090_000_000_007;
const UUID: Uuid = Uuid::from_u128(0xff);

fn instant() -> SystemTime {
    UNIX_EPOCH + Duration::from_nanos(NANOS)
}

fn stored_time() -> Value {
    Value::Ext(-1, Binary((7 << 34 | 1_709_210_090_u64).to_be_bytes().into()))
}

fn stored_uuid() -> Value {
    Value::Ext(96, Binary([&[0; 15][..], &[0xff]].concat()))
}

fn chrono_time() -> DateTime<Utc> {
    TEXT.parse().unwrap()
}

#[track_caller]
fn is_stored_as<T>(value: T, stored: impl Into<Value>)
where
    T: Serialize + DeserializeOwned + PartialEq + Debug,
{
    let stored = stored.into();
    assert_eq!(to_value(&value).unwrap(), stored);
    assert_eq!(from_value::<T>(&stored).unwrap(), value);
}

#[test]
fn times_are_timestamps() {
    let time = OffsetDateTime::from_unix_timestamp_nanos(NANOS.into()).unwrap();
    let tokyo: DateTime<FixedOffset> = "2024-02-29T21:34:50.000000007+09:00".parse().unwrap();
    is_stored_as(instant(), stored_time());
    is_stored_as(chrono_time(), stored_time());
    is_stored_as(tokyo, stored_time());
    is_stored_as(time, stored_time());
    is_stored_as(
        Some(Box::new(time.to_offset(UtcOffset::from_hms(-9, -30, 0).unwrap()))),
        stored_time(),
    );
    let leap: DateTime<Utc> = "2016-12-31T23:59:60Z".parse().unwrap();
    fails(to_value(&leap), ErrorKind::Validation, "chrono::DateTime");
}

#[test]
fn the_calendar_agrees_with_chrono_and_time() {
    // About 8,000 years to either side of 1970 for time, and 95,000 for chrono.
    for step in -3000..3000_i64 {
        let at = |seconds: i64| match Duration::from_secs(seconds.unsigned_abs()) {
            span if seconds < 0 => UNIX_EPOCH - span,
            span => UNIX_EPOCH + span,
        };
        let (near, far) = (at(step * 83_999_989), at(step * 999_999_937));
        is_stored_as(OffsetDateTime::from(near), near);
        is_stored_as(DateTime::<Utc>::from(far), far);
    }
}

#[test]
fn a_uuid_is_a_uuid_and_its_text_is_text() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    #[serde(transparent)]
    struct UserId(Uuid);

    is_stored_as(UUID, stored_uuid());
    is_stored_as(UserId(UUID), stored_uuid());
    is_stored_as(UUID.to_string(), UUID.to_string());
    is_stored_as(BTreeMap::from([(UUID, 1)]), doc! {(UUID.to_string()): 1});
    fails(from_value::<String>(&stored_uuid()), ErrorKind::Decode, "a string");
}

#[test]
fn the_serde_forms_of_these_types_are_read() {
    assert_eq!(from_value::<DateTime<Utc>>(&TEXT.into()).unwrap(), chrono_time());
    assert_eq!(from_value::<Uuid>(&UUID.to_string().into()).unwrap(), UUID);
    let parts = doc! {"secs_since_epoch": 1_709_210_090, "nanos_since_epoch": 7};
    assert_eq!(from_value::<SystemTime>(&parts.into()).unwrap(), instant());
    let tuple = vec![2024, 60, 12, 34, 50, 7, 0, 0, 0];
    assert_eq!(from_value::<OffsetDateTime>(&tuple.into()).unwrap(), instant());
}

#[test]
fn json_has_the_forms_of_the_gateway() {
    let price: Decimal = "19.90".parse().unwrap();
    let rule = Regex { pattern: "^a".into(), options: "i".into() };
    for (form, value) in [
        (json!({"$date": TEXT}), stored_time()),
        (json!({"$uuid": "00000000-0000-0000-0000-0000000000ff"}), stored_uuid()),
        (json!({"$oid": "070707070707070707070707"}), ObjectId([7; 12]).into()),
        (json!({"$numberDecimal": "19.90"}), price.into()),
        (json!({"$regularExpression": {"pattern": "^a", "options": "i"}}), rule.into()),
        (json!({"$binary": "Zm9vYg=="}), Binary(b"foob".into()).into()),
        (
            json!({"$binary": {"base64": "Zm8=", "subType": "80"}}),
            Value::Ext(100, Binary(b"\x80fo".into())),
        ),
        (json!({"$ext": {"type": 7, "data": "Zm9v"}}), Value::Ext(7, Binary(b"foo".into()))),
        (json!({"$double": "-Infinity"}), f64::NEG_INFINITY.into()),
        (json!({"$gt": 1}), doc! {"$gt": 1}.into()),
    ] {
        is_stored_as(json!({"a": [form]}), doc! {"a": [value]});
    }
    assert_eq!(
        from_value::<serde_json::Value>(&f64::NAN.into()).unwrap(),
        json!({"$double": "NaN"})
    );
    for wrong in [json!({"$date": "2023-02-29"}), json!({"$date": 1, "a": 1})] {
        fails(to_value(&wrong), ErrorKind::Validation, "$date");
    }
}

#[test]
fn values_that_serde_buffers_keep_their_types() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    #[serde(tag = "kind")]
    enum Event {
        Login {
            at: DateTime<Utc>,
            user: Uuid,
            due: Timestamp,
            json: serde_json::Value,
            more: Document,
        },
        Logout {
            at: SystemTime,
            device: nexadb::Uuid,
        },
    }
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Open {
        #[serde(flatten)]
        rest: BTreeMap<String, serde_json::Value>,
    }

    let (json, more) = (json!({"seen": {"$date": TEXT}}), doc! {"other": stored_uuid()});
    let stored = doc! {"kind": "Login", "at": stored_time(), "user": stored_uuid(),
    "due": stored_time(), "json": {"seen": stored_time()}, "more": more.clone()};
    let (at, due) = (chrono_time(), Timestamp(instant()));
    is_stored_as(Event::Login { at, user: UUID, due, json, more }, stored);
    let logout = Event::Logout { at: instant(), device: nexadb::Uuid(UUID.into_bytes()) };
    is_stored_as(logout, doc! {"kind": "Logout", "at": stored_time(), "device": stored_uuid()});
    let rest = BTreeMap::from([("a".into(), json!({"$binary": "AQ=="}))]);
    is_stored_as(Open { rest }, doc! {"a": Binary(vec![1])});
}

#[test]
fn serde_does_not_hide_that_a_buffered_value_was_refused() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Audit<T> {
        at: T,
        by: Uuid,
        exact: Value,
    }
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Row<T> {
        #[serde(flatten)]
        audit: Option<Audit<T>>,
    }
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    #[serde(tag = "kind")]
    enum Event {
        Edit { due: DateTime<Utc>, row: Row<DateTime<Utc>> },
    }
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    #[serde(untagged)]
    enum Task {
        Done { n: u8, at: DateTime<Utc> },
        Open { n: u8 },
    }
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    #[serde(untagged)]
    enum Cell {
        Text(String),
        Id(Uuid),
        Other(Value),
    }

    fn row<T>(at: T) -> Row<T> {
        Row { audit: Some(Audit { at, by: UUID, exact: stored_time() }) }
    }
    let stored = doc! {"at": stored_time(), "by": stored_uuid(), "exact": stored_time()};
    is_stored_as(row(chrono_time()), stored.clone());
    is_stored_as(row(instant()), stored.clone());
    is_stored_as(row(OffsetDateTime::from(instant())), stored.clone());
    is_stored_as(row(json!({"$date": TEXT})), stored.clone());
    let edit = Event::Edit { due: chrono_time(), row: row(chrono_time()) };
    is_stored_as(edit, doc! {"kind": "Edit", "due": stored_time(), "row": stored});
    is_stored_as(Task::Done { n: 1, at: chrono_time() }, doc! {"n": 1, "at": stored_time()});
    is_stored_as(Task::Open { n: 1 }, doc! {"n": 1});
    is_stored_as(Cell::Other(stored_time()), stored_time());
}

#[test]
fn buffered_times_may_have_different_types() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    #[serde(tag = "kind")]
    enum Event {
        All { a: SystemTime, b: DateTime<Utc>, c: OffsetDateTime, d: Timestamp, e: SystemTime },
    }

    let (at, time) = (instant(), stored_time);
    let event = Event::All { a: at, b: at.into(), c: at.into(), d: Timestamp(at), e: at };
    let stored =
        doc! {"kind": "All", "a": time(), "b": time(), "c": time(), "d": time(), "e": time()};
    is_stored_as(event, stored);
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Flat<T> {
    #[serde(flatten)]
    part: Option<T>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Pair<A, B> {
    a: A,
    b: B,
}

#[test]
fn a_flattened_option_may_hold_different_types_of_time() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct All {
        c: SystemTime,
        d: DateTime<Utc>,
        e: Uuid,
        f: ObjectId,
        g: serde_json::Value,
        h: Timestamp,
        i: OffsetDateTime,
    }

    let (at, time, id) = (instant(), stored_time, ObjectId([7; 12]));
    let stored = || doc! {"a": time(), "b": time()};
    is_stored_as(Flat { part: Some(Pair { a: at, b: chrono_time() }) }, stored());
    is_stored_as(Flat { part: Some(Pair { a: chrono_time(), b: at }) }, stored());
    is_stored_as(Flat { part: Some(Pair { a: at, b: OffsetDateTime::from(at) }) }, stored());
    let g = json!({"$date": TEXT});
    let all = All { c: at, d: at.into(), e: UUID, f: id, g, h: Timestamp(at), i: at.into() };
    let stored = doc! {
        "c": time(), "d": time(), "e": stored_uuid(), "f": id, "g": time(), "h": time(), "i": time()
    };
    is_stored_as(Flat { part: Some(all) }, stored);
}

#[test]
fn different_types_of_time_under_one_name_are_an_error() {
    type Nested<A, B> = Flat<Pair<A, Pair<B, u8>>>;
    let stored = doc! {"a": stored_time(), "b": {"a": stored_time(), "b": 1}}.into();
    let cause = "fields of the same name";
    fails(from_value::<Nested<SystemTime, DateTime<Utc>>>(&stored), ErrorKind::Decode, cause);
    fails(from_value::<Nested<DateTime<Utc>, SystemTime>>(&stored), ErrorKind::Decode, cause);
    fails(from_value::<Nested<SystemTime, OffsetDateTime>>(&stored), ErrorKind::Decode, cause);
    fails(from_value::<Nested<OffsetDateTime, SystemTime>>(&stored), ErrorKind::Decode, cause);
}

/// These types refuse a value as `ObjectId` and `DateTime` of bson do, and with their messages.
#[test]
fn a_flattened_option_may_hold_values_of_bson() {
    use serde::de::{Deserializer, Error, MapAccess, SeqAccess, Visitor};

    /// Reads the text of an Extended JSON object.
    struct Spelled(&'static str);
    impl<'de> Visitor<'de> for Spelled {
        type Value = String;

        fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            f.write_str(self.0)
        }
        fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<String, A::Error> {
            Ok(map.next_entry::<String, String>()?.unwrap().1)
        }
        fn visit_newtype_struct<D: Deserializer<'de>>(self, inner: D) -> Result<String, D::Error> {
            match self.0 {
                "a Bson" => inner.deserialize_any(self),
                _ => Err(Error::invalid_type(serde::de::Unexpected::NewtypeStruct, &self)),
            }
        }
        fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<String, A::Error> {
            let number: u64 = seq.next_element()?.unwrap();
            Err(Error::custom(format!("cannot represent {number} as a signed number")))
        }
    }
    #[derive(Debug, PartialEq)]
    struct Foreign<const IS_ID: bool>(String);
    impl<'de, const IS_ID: bool> Deserialize<'de> for Foreign<IS_ID> {
        fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
            let expected = if IS_ID { "expecting an ObjectId" } else { "a Bson" };
            from.deserialize_any(Spelled(expected)).map(Self)
        }
    }
    #[track_caller]
    fn reads<A, B>(stored: [Value; 2], a: A, b: B)
    where
        Pair<A, B>: DeserializeOwned + PartialEq + Debug,
    {
        let [first, second] = stored;
        let read = from_value::<Flat<_>>(&doc! {"a": first, "b": second}.into());
        assert_eq!(read.unwrap().part, Some(Pair { a, b }));
    }

    let (own, time) = (ObjectId([7; 12]), stored_time);
    let (id, date) = (|| Foreign::<true>(own.to_string()), || Foreign::<false>(TEXT.into()));
    reads([own.into(), time()], id(), date());
    reads([own.into(), own.into()], own, id());
    reads([time(), Binary(vec![1]).into()], date(), Binary(vec![1]));
    reads([time(), time()], date(), chrono_time());
    reads([time(), time()], instant(), date());
}

#[test]
fn a_function_that_writes_a_time_as_text_is_followed() {
    struct Shown(DateTime<Utc>);
    impl Serialize for Shown {
        fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
            serializer.collect_str(&self.0)
        }
    }
    assert_eq!(to_value(&Shown(chrono_time())).unwrap(), chrono_time().to_string().into());
}

/// Debian does not package the crate bson. These structs have the Serde names of its types.
#[test]
fn the_structs_of_bson_are_typed_values_or_refused() {
    macro_rules! named {
        ($name:literal, $body:expr) => {{
            #[derive(Serialize)]
            #[serde(rename = $name)]
            struct Named<T> {
                #[serde(rename = $name)]
                body: T,
            }
            to_value(&Named { body: $body })
        }};
    }
    assert_eq!(named!("$oid", "07".repeat(12)).unwrap(), ObjectId([7; 12]).into());
    let before = UNIX_EPOCH - Duration::from_millis(1500);
    assert_eq!(named!("$date", doc! {"$numberLong": "-1500"}).unwrap(), before.into());
    let uuid = doc! {"base64": "AAAAAAAAAAAAAAAAAAAA/w==", "subType": "04"};
    assert_eq!(named!("$binary", uuid).unwrap(), stored_uuid());
    fails(named!("$timestamp", doc! {"t": 1, "i": 1}), ErrorKind::Validation, "$timestamp");
    fails(named!("$minKey", 1), ErrorKind::Validation, "$minKey");
}

#[tokio::test]
async fn the_node_sees_times_and_uuids() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Visit {
        _id: Uuid,
        _created_at: DateTime<Utc>,
        at: DateTime<Utc>,
    }

    let c = collection::<Visit>();
    let created = "2001-09-09T01:46:40.123456Z";
    let visit = Visit { _id: UUID, _created_at: created.parse().unwrap(), at: chrono_time() };
    c.insert(&visit).await.unwrap();
    assert_eq!(c.get(UUID).await.unwrap(), Some(visit));
    let filter = doc! {"_id": {"$type": "uuid"}, "at": {"$gt": UNIX_EPOCH, "$type": "date"}};
    let found = c.with_type::<serde_json::Value>().find_one(filter).await.unwrap().unwrap();
    assert_eq!((&found["at"], &found["_created_at"]), (&json!({"$date": TEXT}), &json!(created)));
}
