//! Keys that are not strings.

use std::time::{Duration, UNIX_EPOCH};

use nexadb::model::Metric;
use nexadb::{doc, Binary, Decimal, Document, ErrorKind, ObjectId, Operation};
use nexadb::{Timestamp, Uuid, Value, WriteModel};
use serde::{Deserialize, Serialize};

use crate::support::{client, collection, fails, unique};

/// A key as the methods by key take it.
fn argument(key: &Value) -> Value {
    key.as_document().map_or(key.clone(), |_| doc! {"_id": key.clone()}.into())
}

#[tokio::test]
async fn a_key_keeps_its_type_in_requests_results_and_events() {
    // In key order.
    let keys: [Value; 16] = [
        i64::MIN.into(),
        7.into(),
        "7.1".parse::<Decimal>().unwrap().into(),
        7.5.into(),
        u64::MAX.into(),
        f64::INFINITY.into(),
        "7".into(),
        doc! {"z": "x", "a": [null, 1]}.into(),
        Binary(vec![]).into(),
        Binary(vec![7]).into(),
        false.into(),
        true.into(),
        Timestamp(UNIX_EPOCH - Duration::from_millis(500)).into(),
        Timestamp(UNIX_EPOCH + Duration::new(1_709_210_090, 7)).into(),
        Uuid([7; 16]).into(),
        ObjectId([7; 12]).into(),
    ];
    let c = collection::<Document>();
    let mut changes = c.watch().await.unwrap();
    let arguments = keys.each_ref().map(argument);
    let puts =
        arguments.iter().zip(0..).map(|(key, n)| Operation::put(key, &doc! {"vector": [n, 1]}));
    let batch = c.batch(puts).await.unwrap();
    assert_eq!(batch.id_values, keys);
    let texts = [
        "Decimal128('7.1')",
        "Double('7.5')",
        "Long('18446744073709551615')",
        "Double('inf')",
        "7",
        r#"Object({"z": "x", "a": [null, Long('1')]})"#,
        "Binary('')",
        "Binary('07')",
        "Boolean('false')",
        "Boolean('true')",
        "Date('1969-12-31T23:59:59.5Z')",
        "Date('2024-02-29T12:34:50.000000007Z')",
        "UUID('07070707-0707-0707-0707-070707070707')",
        "ObjectId('070707070707070707070707')",
    ];
    assert_eq!(batch.ids[2..], texts.map(|text| Some(text.to_owned())));
    let hits = c.vector_search_like(&keys[0]).metric(Metric::L2).limit(20).await.unwrap();
    assert_eq!(Vec::from_iter(hits.into_iter().map(|hit| hit.id_value)), keys[1..]);
    let found = c.get_many(&arguments).await.unwrap();
    for (n, key) in keys.iter().enumerate() {
        assert_eq!(changes.try_next().await.unwrap().unwrap().key_value, *key);
        assert_eq!(found[n].as_ref().unwrap()["_id"], *key);
        let read = c.pipeline().get(&arguments[n]).execute().await.unwrap().next().unwrap();
        assert_eq!(read.unwrap().unwrap()["_id"], *key);
        let rest = c.update_many(doc! {}, doc! {"n": n}).start_after(key).await.unwrap();
        assert_eq!(rest.matched, 15 - n as u64);
        assert_eq!(c.update(&arguments[n], doc! {"n": n}).await.unwrap().unwrap()["_id"], *key);
        assert!(c.delete(&arguments[n]).await.unwrap());
        let made = c.update_one(doc! {"_id": key.clone()}, doc! {"n": n}).upsert(true).await;
        assert_eq!(made.unwrap().upserted_id_value, *key);
    }
}

#[tokio::test]
async fn a_struct_with_an_integer_key() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct User {
        _id: u32,
        n: u8,
    }

    let c = collection::<User>();
    assert_eq!(c.insert(&User { _id: 7, n: 0 }).await.unwrap(), "Long('7')");
    assert_eq!(c.get(7).await.unwrap(), Some(User { _id: 7, n: 0 }));
    assert_eq!(c.get("7").await.unwrap(), None);
    let bulk = c.bulk_write([WriteModel::insert_one(&User { _id: 8, n: 0 })]).await.unwrap();
    assert_eq!(bulk.inserted_ids[&0], 8.into());
    fails(c.update(7, doc! {"n": 300}).await, ErrorKind::Decode, "Long('7')");
    fails(c.delete(None::<u32>).await, ErrorKind::Validation, "key");
    fails(c.pipeline().get([7]).execute().await, ErrorKind::Validation, "key");
}

#[tokio::test]
async fn a_filter_is_no_key() {
    let c = collection::<Document>();
    c.insert(&doc! {"_id": 7}).await.unwrap();
    for filter in [doc! {"a": 1}, doc! {}, doc! {"_id": 7, "a": 1}] {
        for result in [
            c.get(&filter).await.map(drop),
            c.get_many(&[&filter]).await.map(drop),
            c.pipeline().get(&filter).execute().await.map(drop),
            c.update(&filter, doc! {"n": 1}).await.map(drop),
            c.put(&filter, &doc! {}).await.map(drop),
            c.delete(&filter).await.map(drop),
            c.vector_search_like(&filter).await.map(drop),
        ] {
            fails(result, ErrorKind::Validation, "a filter needs find_one");
        }
    }
    fails(c.delete(doc! {"_id": {"$gt": 0}}).await, ErrorKind::Validation, "must be a string");
    assert!(c.delete(doc! {"_id": 7}).await.unwrap());
}

#[tokio::test]
async fn a_struct_keeps_a_key_that_is_stored_as_another_number() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Price {
        currency: char,
        amount: Decimal,
    }
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Offer {
        _id: Price,
    }

    let c = collection::<Offer>();
    let offer =
        |text: &str| Offer { _id: Price { currency: '€', amount: text.parse().unwrap() } };
    let same = ["-Infinity", "18446744073709551616"].map(|text| (text, text));
    for (given, read) in [("7.0", "7"), ("2.50", "2.5"), ("0.10", "0.1")].into_iter().chain(same) {
        assert_eq!(c.insert_and_get(&offer(given)).await.unwrap(), offer(read));
        assert_eq!(c.get(offer(read)).await.unwrap(), Some(offer(read)));
    }
    assert!(nexadb::from_value::<Decimal>(&0.1.into()).is_err());
}

#[tokio::test]
async fn a_result_with_nan_in_its_key_equals_itself() {
    let c = collection::<Document>();
    let upsert = c.update_one(doc! {"_id": {"a": f64::NAN}}, doc! {"n": 1}).upsert(true);
    let result = upsert.await.unwrap();
    assert!(result.upserted_id_value["a"].as_f64().unwrap().is_nan());
    assert_eq!(result, result.clone());
}

#[tokio::test]
async fn an_incomplete_write_resumes_after_an_object() {
    let c = collection::<Document>();
    let key = |n: u64| doc! {"z": n, "a": "x"};
    c.insert_many((0..1000).map(|n| doc! {"_id": key(n)})).await.unwrap();
    c.update(doc! {"_id": key(999)}, doc! {"n": "text"}).await.unwrap();
    let result = c.update_many(doc! {}, doc! {"$inc": {"n": 1}}).await;
    let error = fails(result, ErrorKind::IncompleteWrite, "Object(");
    let (next, modified) =
        (&error.details()["next"], error.details()["modified"].as_u64().unwrap());
    assert_eq!(*next, key(modified - 1).into());
    assert_eq!(c.delete_many(doc! {}).start_after(next).await.unwrap(), 1000 - modified);
}

#[tokio::test]
async fn an_incomplete_write_has_its_last_key() {
    let c = collection::<Document>();
    c.insert_many((0..5000).map(|n| doc! {"_id": n})).await.unwrap();
    c.update(4999, doc! {"n": "text"}).await.unwrap();
    let result = c.update_many(doc! {}, doc! {"$inc": {"n": 1}}).await;
    let error = fails(result, ErrorKind::IncompleteWrite, "Long(");
    let details = error.details();
    assert_eq!(details["next"].as_u64().unwrap() + 1, details["modified"].as_u64().unwrap());
}

#[derive(Debug, Serialize, Deserialize)]
struct Keyed<K> {
    #[serde(skip_serializing_if = "Option::is_none")]
    _id: Option<K>,
    n: u8,
}

#[tokio::test]
async fn every_insert_and_upsert_generates_the_declared_key() {
    let c = collection::<Keyed<uuid::Uuid>>();
    let (unset, n) = (|n| Keyed { _id: None, n }, |n: u8| doc! {"n": n});
    c.insert(&unset(0)).await.unwrap();
    c.insert_many([unset(1), unset(2)]).await.unwrap();
    c.batch([Operation::insert(&unset(3))]).await.unwrap();
    let upsert = WriteModel::update_many(n(5), n(5)).upsert(true);
    c.bulk_write([WriteModel::insert_one(&unset(4)), upsert]).await.unwrap();
    let mut writer = c.bulk_writer();
    writer.insert(&unset(6)).await.unwrap();
    writer.flush().await.unwrap();
    let mut channel = c.channel("source").await.unwrap();
    channel.insert(&unset(7)).unwrap();
    channel.write(Operation::insert(&unset(8))).unwrap();
    channel.advance("1").await.unwrap();
    channel.close().await.unwrap();
    for _ in 0..2 {
        c.replace_one(n(9), &unset(9)).upsert(true).await.unwrap();
        c.update_one(n(10), doc! {"$set": {"m": 1}}).upsert(true).await.unwrap();
    }
    assert_eq!(c.count(doc! {"_id": {"$type": "uuid"}}).await.unwrap(), 11);
    assert_eq!(c.find(doc! {}).to_vec().await.unwrap().len(), 11);

    let numbered = c.with_type::<Keyed<i64>>();
    let refused = numbered.update_one(doc! {"_id": {"$gt": 0}}, n(11)).upsert(true).await;
    fails(refused, ErrorKind::Validation, "cannot be generated");
    let pattern = nexadb::Regex { pattern: "^a".into(), options: String::new() };
    let refused = numbered.update_one(doc! {"_id": pattern}, n(11)).upsert(true).await;
    fails(refused, ErrorKind::Validation, "cannot be generated");
    numbered.update_one(doc! {"_id": {"$in": [1]}}, n(11)).upsert(true).await.unwrap();
    numbered.update_one(n(12), doc! {"$setOnInsert": {"_id": 2}}).upsert(true).await.unwrap();
    let either = |second: f64| numbered.update_one(doc! {"_id": {"$in": [7, 7, second]}}, n(13));
    fails(either(7.5).upsert(true).await, ErrorKind::Validation, "cannot be generated");
    either(7.0).upsert(true).await.unwrap();
    assert_eq!(c.count(doc! {"_id": {"$in": [1, 2, 7]}}).await.unwrap(), 3);
}

#[tokio::test]
async fn a_key_that_serde_buffers_has_the_declared_type() {
    #[derive(Debug, Serialize, Deserialize)]
    struct Flat<K> {
        name: String,
        #[serde(flatten)]
        base: Keyed<K>,
    }
    #[derive(Debug, Serialize, Deserialize)]
    #[serde(tag = "kind")]
    enum Tagged {
        User { _id: Option<uuid::Uuid> },
    }
    fn unset<K>() -> Flat<K> {
        Flat { name: "a".into(), base: Keyed { _id: None, n: 1 } }
    }

    let c = collection::<Flat<nexadb::ObjectId>>();
    c.insert(&unset()).await.unwrap();
    c.insert_many([unset()]).await.unwrap();
    c.replace_one(doc! {"n": 2}, &unset()).upsert(true).await.unwrap();
    assert_eq!(c.find(doc! {}).to_vec().await.unwrap().len(), 3);
    c.with_type::<Flat<String>>().insert_and_get(&unset::<String>()).await.unwrap();
    c.with_type::<Tagged>().insert_and_get(&Tagged::User { _id: None }).await.unwrap();
    let refused = c.with_type::<Flat<i64>>().insert(&unset()).await;
    fails(refused, ErrorKind::Validation, "cannot be generated");
}

#[tokio::test]
async fn id_is_an_ordinary_field() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Row {
        id: Option<u8>,
    }

    let c = collection::<Row>();
    for id in [None, Some(7), Some(7)] {
        assert_eq!(c.insert_and_get(&Row { id }).await.unwrap(), Row { id });
    }
    assert_eq!(c.insert_and_get(&doc! {}).await.unwrap(), Row { id: None });
    assert_eq!(c.get(7).await.unwrap(), None);
    assert_eq!(c.count(doc! {"id": {"$exists": true}}).await.unwrap(), 3);
}

#[tokio::test]
async fn a_verbatim_client_reads_what_it_wrote() {
    let c = client("verbatim=true").collection::<Document>(&unique("c"));
    let stored = c.insert_and_get(&doc! {"n": 1}).await.unwrap();
    let key: ObjectId = nexadb::from_value(&stored["_id"]).unwrap();
    assert_eq!(c.get(key).await.unwrap(), Some(doc! {"_id": key, "n": 1}));
    let text = c.with_type::<Keyed<String>>().insert_and_get(&doc! {"n": 2}).await;
    assert!(text.unwrap()._id.is_some());
}

#[tokio::test]
async fn an_unset_key_is_generated_in_the_type_that_reads_it() {
    let c = collection::<Keyed<ObjectId>>();
    let unset = Keyed::<ObjectId> { _id: None, n: 1 };
    let first = c.insert_and_get(&unset).await.unwrap()._id.unwrap();
    assert_ne!(c.insert_and_get(&unset).await.unwrap()._id.unwrap(), first);
    let refused = c.with_type::<Keyed<i64>>().insert_and_get(&unset).await;
    fails(refused, ErrorKind::Validation, "cannot be generated");
    assert_eq!(c.find(doc! {}).to_vec().await.unwrap().len(), 2);
    let uuid = c.with_type::<Keyed<Uuid>>().insert_and_get(&unset).await.unwrap()._id.unwrap();
    assert_eq!(uuid.0[6] >> 4, 4);
    let text = c.with_type::<Keyed<String>>().insert_and_get(&unset).await.unwrap()._id.unwrap();
    assert_eq!(text.len(), 16);
}
