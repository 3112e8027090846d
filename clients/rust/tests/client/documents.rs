//! Types, limits and the requests that the shared cases do not reach.

use std::collections::BTreeMap;
use std::future::IntoFuture;
use std::time::{Duration, UNIX_EPOCH};

use nexadb::ErrorKind::*;
use nexadb::{doc, from_value, to_value, Binary, Document, Operation, RequestType};
use nexadb::{Timestamp, Value, Vector};
use serde::{Deserialize, Serialize};

use crate::support::{client, collection, fails, unique};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Item {
    _id: Option<String>,
    _rev: Option<u64>,
    sizes: Vec<u8>,
}

#[tokio::test]
async fn a_struct_with_id_and_rev_round_trips_through_insert_and_replace() {
    let items = collection::<Item>();
    let key = items.insert(&Item::default()).await.unwrap();
    let first = items.get(&key).rev(true).await.unwrap().unwrap();
    assert_eq!(first._id.as_ref(), Some(&key));
    let replace = || items.batch([Operation::put(&key, &first).if_match(first._rev.unwrap())]);
    replace().await.unwrap();
    fails(replace().await, Conflict, "");
    items.replace_one(doc! {"_id": &key}, &Item { sizes: vec![1], ..first.clone() }).await.unwrap();
    let last = items.get(&key).rev(true).await.unwrap().unwrap();
    assert!(last._rev > first._rev && last.sizes == [1], "{last:?}");
    assert_eq!(items.get(&key).await.unwrap().unwrap()._rev, None);
}

#[tokio::test]
async fn a_decoding_error_names_the_document_and_the_field() {
    let c = collection::<Document>();
    let sizes = [("a", Value::from(300)), ("b", 1.5.into()), ("c", (-1).into()), ("d", 7.into())];
    c.insert_many(sizes.map(|(key, size)| doc! {"_id": key, "sizes": [0, size]})).await.unwrap();
    let items = c.with_type::<Item>();
    fails(items.get("a").await, Decode, "document \"a\" at sizes[1]: invalid value: integer `300`");
    let mut cursor = items.find(doc! {}).await.unwrap();
    for key in ["a", "b", "c"] {
        fails(cursor.try_next().await, Decode, &format!("document {key:?} at sizes[1]"));
    }
    assert_eq!(cursor.try_next().await.unwrap().unwrap().sizes, [0, 7]);
    fails(items.get_many(&["d", "x", "b"]).await, Decode, "document \"b\" at [2].sizes[1]");
}

#[tokio::test]
async fn an_encoding_error_names_the_field() {
    let c = collection::<Document>();
    let numbered = BTreeMap::from([("scores", BTreeMap::from([(1, 2)]))]);
    fails(c.insert_and_get(&numbered).await, Validation, "not a string at scores");
    let early = BTreeMap::from([("at", UNIX_EPOCH - Duration::from_secs(1))]);
    fails(c.insert_and_get(&early).await, Validation, "UNIX_EPOCH at at");
    fails(c.insert_and_get(&7).await, Validation, "must be a struct or a map");
}

#[tokio::test]
async fn a_filter_loses_no_condition() {
    let c = collection::<Document>();
    c.insert(&doc! {"n": 1}).await.unwrap();
    assert_eq!(c.delete_many(doc! {"n": None::<i32>}).await.unwrap(), 0);
    fails(c.delete_many(doc! {"n": 2, "n": 1}).await, Validation, "duplicate key at n");
    let null_filter = doc! {"collection": c.name(), "filters": null, "many": true};
    let request = client("").command::<Document>(RequestType::DeleteByFilter, null_filter);
    fails(request.await, Validation, "filters must not be");
    assert_eq!(c.count(doc! {}).await.unwrap(), 1);
}

#[tokio::test]
async fn the_nesting_limit_is_that_of_the_node() {
    let c = collection::<Document>();
    let nested = |depth| (1..depth).fold(doc! {}, |inner, _| doc! {"a": inner});
    let key = c.insert(&nested(99)).await.unwrap();
    assert_eq!(c.get(&key).await.unwrap().unwrap()["a"], nested(98).into());
    c.insert_many([nested(98)]).await.unwrap();
    c.put("k", &nested(97)).await.unwrap();
    let errors = [
        fails(c.insert(&nested(100)).await, Validation, "too deep"),
        fails(
            c.insert_many([doc! {}, nested(99)]).await,
            Validation,
            "document 1: nesting too deep",
        ),
        fails(c.put("k", &nested(98)).await, Validation, "too deep"),
    ];
    assert!(errors.iter().all(|error| error.code().is_none()), "refused before sending");
}

#[tokio::test]
async fn special_values_keep_their_type() {
    let c = collection::<Document>();
    let far = Duration::new(1 << 35, 5);
    for time in
        [UNIX_EPOCH, UNIX_EPOCH + Duration::new(1 << 33, 7), UNIX_EPOCH + far, UNIX_EPOCH - far]
    {
        let value = to_value(&Timestamp(time)).unwrap();
        let stored = c.insert_and_get(&doc! {"at": value}).await.unwrap();
        assert_eq!(from_value::<Timestamp>(&stored["at"]).unwrap().0, time);
    }
    assert_eq!(c.count(doc! {"at": {"$gt": Timestamp(UNIX_EPOCH)}}).await.unwrap(), 2);
    let values =
        doc! {"f": 0.1_f32, "ext": Value::Ext(5, Binary(vec![1; 3])), "v": Vector(vec![0.5])};
    let stored = c.insert_and_get(&values).await.unwrap();
    assert!(values.iter().all(|(name, value)| stored[name] == *value), "{stored:?}");
    assert_eq!(to_value(&std::net::Ipv4Addr::LOCALHOST).unwrap(), "127.0.0.1".into());
    let token: Binary =
        serde_json::from_str(&serde_json::to_string(&Binary(vec![9])).unwrap()).unwrap();
    assert_eq!(token.0, [9]);
}

#[tokio::test]
async fn compressed_documents_round_trip() {
    let (name, plain, packed) = (unique("c"), client(""), client("compress=lz4"));
    let mut state = 1_u32;
    for (size, alphabet) in [(1100, 1), (1500, 256), (5000, 2), (70_000, 4), (200_000, 1)] {
        let bytes = std::iter::repeat_with(|| {
            state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            ((state >> 24) % alphabet) as u8
        });
        let document = doc! {"bytes": Binary(bytes.take(size).collect())};
        let key = packed.collection(&name).insert(&document).await.unwrap();
        for client in [&plain, &packed] {
            let stored = client.collection::<Document>(&name).get(&key).await.unwrap().unwrap();
            assert!(stored["bytes"] == document["bytes"]);
        }
    }
}

#[tokio::test]
async fn results_above_max_frame_are_streamed_and_such_requests_are_refused() {
    let c = collection::<Document>();
    let large = |mib: usize| doc! {"bytes": Binary(vec![0; mib << 20])};
    fails(c.insert(&large(17)).await, TooLarge, "max_frame");
    for _ in 0..3 {
        c.insert(&large(6)).await.unwrap();
    }
    assert_eq!(c.find(doc! {}).to_vec().await.unwrap().len(), 3);
    fails(c.find(doc! {}).page(3, None).await, TooLarge, "");
    c.drop().await.unwrap();
}

#[tokio::test]
async fn a_pipeline_returns_its_documents_in_order() {
    let client = client("poolSize=2");
    for database in [client.default_database(), client.database(&unique("db"))] {
        let c = database.collection::<Document>(&unique("c"));
        c.insert_many((0..500).map(|n| doc! {"_id": format!("k{}", n * 2), "n": n * 2}))
            .await
            .unwrap();
        let mut pipeline = c.pipeline();
        assert_eq!(pipeline.execute().await.unwrap().len(), 0);
        for n in 0..1000 {
            pipeline.get(format!("k{n}"));
        }
        let responses = pipeline.execute().await.unwrap();
        assert_eq!(responses.raw().flatten().count(), 500);
        let numbers = responses.map(|it| it.unwrap().and_then(|it| it["n"].as_u64()));
        assert!(numbers.eq((0..1000).map(|n| (n % 2 == 0).then_some(n))));
        pipeline.clear();
        fails(pipeline.get("k0").get("").execute().await, Validation, "key");
    }
}

#[tokio::test]
async fn a_bulk_writer_reports_each_failed_operation() {
    for (ordered, acknowledged, failed) in [(true, 5, &[4][..]), (false, 10, &[4, 7])] {
        let c = collection::<Document>();
        c.insert_many([doc! {"_id": "4"}, doc! {"_id": "7"}]).await.unwrap();
        let mut writer = c.bulk_writer().ordered(ordered).batch_limits(3, 1 << 20);
        fails(writer.write(Operation::delete("")).await, Validation, "key");
        for n in 0..10 {
            assert!(writer.insert(&doc! {"_id": n.to_string()}).await.is_ok() || ordered);
        }
        fails(writer.flush().await, DuplicateKey, "operation 4");
        assert_eq!(writer.acknowledged(), acknowledged);
        assert_eq!(Vec::from_iter(writer.errors().iter().map(|it| it.index)), failed);
        assert_eq!(c.count(doc! {}).await.unwrap(), 2 + acknowledged - failed.len() as u64);
    }
}

#[tokio::test]
async fn a_change_of_many_documents_reports_how_far_it_came() {
    let c = collection::<Document>();
    let value = |n: u64| if n == 300 { Value::from("text") } else { n.into() };
    c.insert_many((0..400).map(|n| doc! {"_id": format!("{n:03}"), "n": value(n)})).await.unwrap();
    let increment = || c.update_many(doc! {}, doc! {"$inc": {"n": 1}});
    let progress = fails(increment().await, IncompleteWrite, "BAD_UPDATE").details().clone();
    c.delete("300").await.unwrap();
    let rest = increment().start_after(progress["next"].as_str().unwrap()).await.unwrap();
    assert_eq!(progress["modified"].as_u64().unwrap() + rest.modified, 399);
}

#[tokio::test]
async fn indexes_and_databases_are_created_listed_and_dropped() {
    let (client, name) = (client(""), unique("db"));
    let database = client.database(&name);
    database.create().await.unwrap();
    let c = database.collection::<Document>("c");
    c.create().await.unwrap();
    let index = c.create_index(doc! {"n": 1}).unique(true).await.unwrap();
    c.insert(&doc! {"n": 1}).await.unwrap();
    let error = fails(c.insert(&doc! {"n": 1}).await, DuplicateKey, "");
    assert_eq!(error.details()["index"].as_str(), Some(&*index.name));
    let plan = c.find(doc! {"n": 1}).hint("none").hint(&index.name).explain().await.unwrap();
    assert_eq!(plan["plan"]["access"].as_str(), Some("index"));
    c.create_index(doc! {"m": -1}).in_background().await.unwrap();
    c.drop_index(&index.name).await.unwrap();
    assert_eq!(c.list_indexes().await.unwrap().len(), 1);
    assert!(client.list_databases().await.unwrap().contains(&name));
    database.drop().await.unwrap();
    assert!(!client.list_databases().await.unwrap().contains(&name));
}

#[tokio::test]
async fn a_collection_is_validated_renamed_and_altered() {
    let database = client("").database(&unique("db"));
    let (a, b) = (database.collection::<Document>("a"), database.collection::<Document>("b"));
    a.create().validator(doc! {"$jsonSchema": {"required": ["n"]}}).await.unwrap();
    let error = a.insert(&doc! {}).await.unwrap_err();
    assert_eq!(error.details()["rule"].as_str(), Some("required"));
    a.create_index(doc! {"at": 1}).await.unwrap();
    a.alter_index("at_1", 60).await.unwrap();
    b.create().await.unwrap();
    a.rename("b").drop_target(true).await.unwrap();
    assert_eq!(b.list_indexes().await.unwrap()[0].expire_after, Some(60));
    assert_eq!(b.describe().await.unwrap()["validation_level"].as_str(), Some("strict"));
    b.alter().validator(doc! {}).await.unwrap();
    b.insert(&doc! {}).await.unwrap();
    assert_eq!(b.materialize([doc! {"$out": "a"}]).await.unwrap(), 1);
}

#[tokio::test]
async fn the_generic_call_refuses_what_it_would_ignore() {
    let client = client("");
    let send = |kind, fields| client.command::<Document>(kind, fields);
    fails(send(RequestType::Count, doc! {"fliters": {}}).await, Validation, "did you mean filters");
    fails(send(RequestType::Begin, doc! {}).await, Validation, "managed by the client");
    let log = send(RequestType::SlowQueries, doc! {"limit": 1}).await.unwrap();
    assert!(log["queries"].as_array().is_some());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cancelled_and_timed_out_requests_never_shift_responses() {
    let c = collection::<Document>();
    c.insert_many((0..8).map(|n| doc! {"_id": n.to_string()})).await.unwrap();
    let tasks = Vec::from_iter((0..8).map(|n| {
        let (c, key) = (c.clone(), n.to_string());
        tokio::spawn(async move {
            for round in 0..50 {
                let mut dropped = c.get("other").into_future();
                // A timeout of zero polls the request once, which sends it.
                let _ = tokio::time::timeout(Duration::ZERO, &mut dropped).await;
                let hurried = c.get(&key).timeout(Duration::from_micros(1 + round * 20)).await;
                drop(dropped);
                assert!(hurried
                    .map_or_else(|it| it.is_timeout(), |it| it.unwrap()["_id"] == (&key).into()));
                assert_eq!(c.get(&key).await.unwrap().unwrap()["_id"], (&key).into());
            }
        })
    }));
    for task in tasks {
        task.await.unwrap();
    }
}

#[tokio::test]
async fn a_closed_client_refuses_every_call() {
    let client = client("");
    let c = client.collection::<Document>(&unique("c"));
    let mut changes = c.watch().await.unwrap();
    client.clone().close();
    fails(c.get("k").await, Closed, "closed");
    fails(c.insert(&doc! {}).await, Closed, "closed");
    fails(c.watch().await, Closed, "closed");
    fails(changes.try_next().await, Closed, "closed");
    fails(client.transaction().run(|_| async { Ok(()) }).await, Closed, "closed");
    fails(changes.try_next().await, Closed, "closed");
}
