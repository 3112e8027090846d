//! Integers, UUIDs and ObjectIds as keys.

use nexadb::model::Metric;
use nexadb::{doc, Document, ErrorKind, ObjectId, Operation, Uuid, Value, WriteModel};
use serde::{Deserialize, Serialize};

use crate::support::{collection, fails};

#[tokio::test]
async fn a_key_keeps_its_type_in_requests_results_and_events() {
    // In key order.
    let keys: [Value; 6] = [
        i64::MIN.into(),
        7.into(),
        u64::MAX.into(),
        "7".into(),
        Uuid([7; 16]).into(),
        ObjectId([7; 12]).into(),
    ];
    let c = collection::<Document>();
    let mut changes = c.watch().await.unwrap();
    let puts = keys.iter().zip(0..).map(|(key, n)| Operation::put(key, &doc! {"vector": [n, 1]}));
    let batch = c.batch(puts).await.unwrap();
    assert_eq!(batch.id_values, keys);
    let texts = [
        "Long('18446744073709551615')",
        "7",
        "UUID('07070707-0707-0707-0707-070707070707')",
        "ObjectId('070707070707070707070707')",
    ];
    assert_eq!(batch.ids[2..], texts.map(|text| Some(text.to_owned())));
    let hits = c.vector_search_like(&keys[0]).metric(Metric::L2).await.unwrap();
    assert_eq!(Vec::from_iter(hits.into_iter().map(|hit| hit.id_value)), keys[1..]);
    let found = c.get_many(&keys).await.unwrap();
    for (n, key) in keys.iter().enumerate() {
        assert_eq!(changes.try_next().await.unwrap().unwrap().key_value, *key);
        assert_eq!(found[n].as_ref().unwrap()["_id"], *key);
        let read = c.pipeline().get(key).execute().await.unwrap().next().unwrap();
        assert_eq!(read.unwrap().unwrap()["_id"], *key);
        let rest = c.update_many(doc! {}, doc! {"n": n}).start_after(key).await.unwrap();
        assert_eq!(rest.matched, 5 - n as u64);
        assert!(c.delete(key).await.unwrap());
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
    fails(c.pipeline().get(u128::MAX).execute().await, ErrorKind::Validation, "key");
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

#[tokio::test]
async fn an_unset_key_is_generated_in_the_type_that_reads_it() {
    #[derive(Debug, Serialize, Deserialize)]
    struct Keyed<K> {
        #[serde(skip_serializing_if = "Option::is_none")]
        _id: Option<K>,
        n: u8,
    }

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
