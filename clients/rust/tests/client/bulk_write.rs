//! Bulk writes by filter, and updates by pipeline.

use nexadb::ErrorKind::*;
use nexadb::{doc, Collection, Document, Error, WriteModel};

use crate::support::{client, collection, fails, unique};
use crate::transactions::run;

async fn keys(c: &Collection) -> String {
    let documents = c.find(doc! {}).to_vec().await.unwrap();
    documents.iter().map(|document| document["_id"].as_str().unwrap()).collect()
}

fn insert(key: &str) -> WriteModel {
    WriteModel::insert_one(&doc! {"_id": key, "n": 1})
}

#[tokio::test]
async fn a_bulk_write_stops_or_continues_at_a_failure() {
    let models = [
        insert("a"),
        insert("b"),
        WriteModel::update_many(doc! {"n": 1}, doc! {"$inc": {"n": 1}}),
        WriteModel::insert_one(&doc! {"_id": "c", "n": "text"}),
        insert("a"),
        insert("d"),
        WriteModel::update_many(doc! {}, doc! {"$inc": {"n": 1}}),
        WriteModel::update_one(doc! {"_id": "e"}, doc! {"n": 9}).upsert(true),
        WriteModel::replace_one(doc! {"n": 2}, &doc! {"n": 7}).sort(doc! {"_id": -1}),
        WriteModel::delete_one(doc! {"_id": "none"}),
        WriteModel::delete_many(doc! {"n": 2}),
    ];
    for (is_ordered, counts, new, errors, stored) in [
        (true, [2, 2, 0, 5], "0a 1b 3c", "4DUPLICATE", "abc"),
        (false, [3, 3, 1, 11], "0a 1b 3c 5d 7e", "4DUPLICATE 6BAD_UPDATE", "bcde"),
    ] {
        let c = collection::<Document>();
        let failure = c.bulk_write(models.clone()).ordered(is_ordered).await.unwrap_err();
        let r = &failure.result;
        assert_eq!([r.matched, r.modified, r.deleted, r.acknowledged], counts);
        let ids = r
            .inserted_ids
            .iter()
            .chain(&r.upserted_ids)
            .map(|(at, id)| format!("{at}{}", id.as_str().unwrap()));
        assert_eq!(ids.collect::<Vec<_>>().join(" "), new);
        let failed = r.errors.iter().map(|error| format!("{}{}", error.index, error.code));
        assert_eq!(failed.collect::<Vec<_>>().join(" "), errors);
        assert_eq!(keys(&c).await, stored);
        assert_eq!(failure.error.kind(), DuplicateKey);
        fails(Err::<(), _>(Error::from(failure)), IncompleteWrite, "operation 4");
    }
}

#[tokio::test]
async fn a_bulk_write_numbers_inserts_across_batches() {
    let models = (0..2500).map(|n| insert(&format!("k{}", n % 2499)));
    let result = collection::<Document>().bulk_write(models).await.unwrap_err().result;
    assert_eq!((result.inserted_ids.len(), result.errors[0].index), (2499, 2499));
    assert_eq!(result.inserted_ids[&2498], "k2498".into());
}

#[tokio::test]
async fn a_mistake_stops_a_bulk_write_before_its_first_write() {
    let c = collection::<Document>();
    for mistake in [
        WriteModel::insert_one(&7),
        insert("b").hint("none"),
        WriteModel::delete_many(doc! {}).upsert(true),
    ] {
        let result = c.bulk_write([insert("a"), mistake]).await;
        fails(result.map_err(Error::from), Validation, "operation 1");
    }
    assert_eq!(c.bulk_write([]).await.unwrap().acknowledged, 0);
    assert_eq!(keys(&c).await, "");
}

#[tokio::test]
async fn a_bulk_write_in_a_transaction_is_atomic() {
    let (client, name) = (client(""), unique("c"));
    let c = client.collection::<Document>(&name);
    c.bulk_write([insert("a")]).await.unwrap();
    let result = run(client.transaction(), &name, &|c| {
        let models = [WriteModel::delete_many(doc! {}), insert("b"), insert("b")];
        Box::pin(async move { Ok(c.bulk_write(models).await.map(drop)?) })
    });
    fails(result.await, DuplicateKey, "");
    let unordered = run(client.transaction(), &name, &|c| {
        let models = [insert("b"), insert("a"), insert("c")];
        Box::pin(async move { Ok(c.bulk_write(models).ordered(false).await.map(drop)?) })
    });
    fails(unordered.await, DuplicateKey, "");
    assert_eq!(keys(&c).await, "a");
    let unordered = run(client.transaction(), &name, &|c| {
        Box::pin(async move { Ok(c.bulk_write([insert("b")]).ordered(false).await.map(drop)?) })
    });
    unordered.await.unwrap();
    assert_eq!(c.count(doc! {}).await.unwrap(), 2);
}

#[tokio::test]
async fn an_update_can_be_a_pipeline() {
    let c = collection::<Document>();
    let double = || doc! {"$pipeline": [{"$set": {"n": {"$multiply": ["$n", 2]}}}]};
    let models = [insert("a"), insert("b"), WriteModel::update_one(doc! {"_id": "b"}, double())];
    assert_eq!(c.bulk_write(models).await.unwrap().modified, 1);
    assert_eq!(c.update_many(doc! {}, double()).await.unwrap().modified, 2);
    assert_eq!(c.update("b", double()).await.unwrap().unwrap()["n"].as_u64(), Some(8));
    let grouping = doc! {"$pipeline": [{"$group": {"_id": 1}}]};
    fails(c.update_one(doc! {}, grouping).await, Validation, "$group");
}
