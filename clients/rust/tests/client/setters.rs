//! Every setter that is not generated has its effect. A scan of the sources finds one without a
//! case.

use std::collections::BTreeSet;
use std::fs;
use std::time::Duration;

use nexadb::model::{ChangeType, Collation, Durability, ReadConcern};
use nexadb::RequestType::*;
use nexadb::{doc, Binary, Document, Error, ErrorKind, Operation, Position, ReadPreference};
use nexadb::{Value, WriteConcern, WriteModel};

use crate::scripted::scripted;
use crate::support::{fails, root};
use crate::transactions::run;

const HOUR: Duration = Duration::from_secs(3600);

/// Each `Type::method` that takes `self` by value or returns `&mut Self`. The macros that define
/// the methods of all builders call their type `$name`.
fn setters() -> BTreeSet<String> {
    let folders = ["src", "src/api"].map(|it| fs::read_dir(root().join("clients/rust").join(it)));
    let paths = folders.into_iter().flat_map(Result::unwrap).map(|entry| entry.unwrap().path());
    let mut found = BTreeSet::new();
    for path in paths.filter(|path| path.is_file()) {
        let source = fs::read_to_string(path).unwrap();
        for (start, _) in source.match_indices("pub fn ") {
            let signature = source[start + 7..].split('{').next().unwrap().replace([' ', '\n'], "");
            let (name, parameters) = signature.split_once('(').unwrap();
            let mut earlier = source[..start].lines().rev().map(str::trim);
            if ["self", "mutself"].iter().any(|it| parameters.starts_with(it))
                || parameters.ends_with("&mutSelf")
            {
                let header = earlier.find(|line| line.starts_with("impl")).unwrap();
                let owner = header.split(' ').nth_back(1).unwrap();
                let [owner, name] = [owner, name].map(|it| it.split('<').next().unwrap());
                found.insert(format!("{owner}::{name}"));
            }
        }
    }
    // These types are private, and `options.rs` tests the generated setters.
    found.retain(|it| !it.starts_with("Call::") && !it.starts_with("Reply::"));
    assert!(found.remove("$name::$setter"));
    found
}

#[tokio::test]
async fn every_setter_has_its_effect() {
    let mut untested = setters();
    let mut covers = |names: &[&str]| {
        names.iter().for_each(|name| assert!(untested.remove(*name), "there is no {name}"));
    };
    covers(&fields_of_requests().await);
    covers(&time_limits().await);
    covers(&read_preferences().await);
    covers(&counts_of_requests().await);
    assert_eq!(untested, BTreeSet::new(), "add cases for these");
}

/// Checks that a call sends a field with a value, and that the call without the setter does not.
/// Whether it succeeds does not matter here.
async fn fields_of_requests() -> Vec<&'static str> {
    let (client, c, script) = scripted("").await;
    let mut names = Vec::new();
    let last = |kind, path: &str| {
        let (field, inner) = path.split_once('.').unwrap_or((path, ""));
        let value = script.sent(kind, field).pop().unwrap_or_default();
        script.requests.lock().unwrap().clear();
        value.as_array().filter(|_| !inner.is_empty()).map_or(&value, |it| &it[0][inner]).clone()
    };
    macro_rules! cases {
        ($owner:literal, $kind:ident, $call:expr, |$it:ident| $send:expr,
            $($setter:ident($($argument:expr),*) => $path:literal = $value:expr),*) => {$(
            names.push(concat!($owner, "::", stringify!($setter)));
            let $it = $call;
            let _ = Box::pin(async { $send.await.map(drop) }).await;
            assert_ne!(last($kind, $path), Value::from($value), "without {}", stringify!($setter));
            let $it = $call.$setter($($argument),*);
            let _ = Box::pin(async { $send.await.map(drop) }).await;
            assert_ne!(script.sent($kind, ""), [], "{} sent nothing", stringify!($setter));
            assert_eq!(last($kind, $path), Value::from($value), "{}", stringify!($setter));
        )*};
    }
    let (all, n, majority) = (Document::default, || doc! {"n": 1}, WriteConcern::Majority);
    cases!("$name", Delete, c.delete("k"), |it| it,
        write_concern(majority) => "w" = "majority", durability(Durability::Os) => "durability" = "os",
        traceparent("00") => "traceparent" = "00");
    cases!("$name", Read, c.get("k"), |it| it, read_concern(ReadConcern::Local) => "read_concern" = "local");
    cases!("$name", Explain, c.find(n()), |it| it, explain() => "filters" = n());
    cases!("Query", Query, c.find(all()), |it| it,
        to_vec() => "stream" = Value::Null, page(7, None) => "limit" = 7);
    cases!("Aggregate", Aggregate, c.aggregate::<Document>([]), |it| it, to_vec() => "stream" = Value::Null);
    cases!("CreateIndex", CreateIndex, c.create_index(n()), |it| it, in_background() => "wait" = false);
    cases!("UpdateByFilter", UpdateByFilter, c.find_one_and_update(all(), n()), |it| it,
        return_after() => "return" = "after");
    cases!("Operation", BatchWrite, Operation::update("k", n()), |it| c.batch([it]),
        collection("d") => "operations.collection" = "d", upsert(true) => "operations.upsert" = true,
        if_match(7) => "operations.if_match" = 7, guard(n()) => "operations.filters" = n());
    cases!("WriteModel", UpdateByFilter, WriteModel::update_one(all(), n()), |it| c.bulk_write([it]),
        upsert(true) => "upsert" = true, sort(n()) => "sort" = n(), hint("none") => "hint" = "none",
        any_order(true) => "any_order" = true,
        collation(Collation::default()) => "collation" = nexadb::to_value(&Collation::default()).unwrap());
    cases!("BulkWrite", BatchWrite, c.bulk_write([WriteModel::insert_one(&n())]), |it| it,
        ordered(false) => "ordered" = false, write_concern(majority) => "w" = "majority",
        durability(Durability::Os) => "durability" = "os");
    cases!("BulkWriter", BatchWrite, c.bulk_writer(),
        |it| async { let mut writer = it; writer.insert(&n()).await?; writer.flush().await },
        ordered(false) => "ordered" = false);
    let opened = doc! {"database": "d", "collection": "c", "name": "n", "owner": 1, "source_offset": "0",
    "sequence": 0, "written": 0, "rejected": 0, "updated_at": 0.0};
    script.respond(OpenChannel, vec![opened; 6]);
    cases!("OpenChannel", ChannelWrite, c.channel("n"),
        |it| async { let mut writer = it.await?; writer.advance("1").await?; writer.close().await },
        dead_letters("d") => "dead_letters" = "d", write_concern(majority) => "w" = "majority",
        durability(Durability::Os) => "durability" = "os");
    // `channels.rs` has their effects.
    names.extend(["OpenChannel::batch_limits", "OpenChannel::in_flight"]);
    cases!("Watch", SubscribeChanges, c.watch(), |it| it,
        operations(&[ChangeType::Insert]) => "operations" = vec!["insert"],
        resume_after(Binary(vec![7])) => "resume_after" = Binary(vec![7]),
        after(Position { epoch: 1, lsn: 7 }) => "after" = vec![1, 7],
        include_vector(true) => "include_vector" = true, filter(n()) => "filters" = n(),
        event_filter(n()) => "event_filters" = n(), projection(n()) => "projection" = n(),
        live(true) => "live" = true, before_images(false) => "before_images" = false);
    cases!("Watch", CreateConsumer, c.watch(), |it| it, consumer("billing") => "name" = "billing");
    let nothing = |_| async { Ok::<_, Error>(()) };
    cases!("TransactionBuilder", Begin, client.transaction(), |it| it.run(nothing),
        read_only() => "read_only" = true);
    cases!("TransactionBuilder", Commit, client.transaction(), |it| it.run(nothing),
        write_concern(majority) => "w" = "majority", durability(Durability::Os) => "durability" = "os");
    names
}

async fn time_limits() -> Vec<&'static str> {
    let (client, c, script) = scripted("").await;
    let is_long = |kind| script.sent(kind, "timeout_ms").pop().unwrap().as_u64() > Some(1_800_000);
    c.delete("k").timeout(HOUR).await.unwrap();
    c.bulk_write([WriteModel::delete_one(doc! {})]).timeout(HOUR).await.unwrap();
    client.transaction().timeout(HOUR).run(|_| async { Ok::<_, Error>(()) }).await.unwrap();
    drop(c.channel("n").timeout(HOUR).await);
    assert!(is_long(OpenChannel) && is_long(Delete) && is_long(DeleteByFilter) && is_long(Begin));

    // A read by key has no time limit on the node. Without the setter, this one has none at all.
    let (_, c, script) = scripted("timeoutMS=0").await;
    script.respond(Read, [doc! {"silent": true}]);
    let mut pipeline = c.pipeline().timeout(Duration::from_millis(50));
    let result = tokio::time::timeout(Duration::from_secs(90), pipeline.get("k").execute()).await;
    fails(result.unwrap(), ErrorKind::Timeout, "");
    vec![
        "$name::timeout",
        "OpenChannel::timeout",
        "BulkWrite::timeout",
        "TransactionBuilder::timeout",
        "Pipeline::timeout",
    ]
}

/// The client wants a follower and there is none, so only the setter lets a request through.
async fn read_preferences() -> Vec<&'static str> {
    let (client, c, script) = scripted("readPreference=secondary").await;
    let leader = ReadPreference::Primary;
    c.get("k").read_preference(leader).await.unwrap();
    c.pipeline().read_preference(leader).get("k").execute().await.unwrap();
    script.respond(SubscribeChanges, [doc! {"resume_token": Binary(vec![7])}]);
    drop(c.watch().read_preference(leader).await.unwrap());
    let transaction = client.transaction().read_only().read_preference(leader);
    transaction.run(|_| async { Ok::<_, Error>(()) }).await.unwrap();
    vec![
        "$name::read_preference",
        "Pipeline::read_preference",
        "Watch::read_preference",
        "TransactionBuilder::read_preference",
    ]
}

async fn counts_of_requests() -> Vec<&'static str> {
    let (client, c, script) = scripted("").await;
    assert_eq!(c.pipeline().get("a").get("b").execute().await.unwrap().len(), 2);

    for (operations, bytes) in [(1, usize::MAX), (usize::MAX, 1)] {
        script.respond(BatchWrite, vec![doc! {"ids": ["k"], "count": 1}; 2]);
        let mut writer = c.bulk_writer().batch_limits(operations, bytes);
        for _ in 0..2 {
            writer.insert(&doc! {}).await.unwrap();
        }
        writer.flush().await.unwrap();
    }
    assert_eq!(script.sent(BatchWrite, "").len(), 4);

    script.respond(Commit, vec![doc! {"code": "TRANSACTION_CONFLICT", "error": "scripted"}; 3]);
    let result = run(client.transaction().max_attempts(2), "c", &|_| Box::pin(async { Ok(()) }));
    fails(result.await, ErrorKind::TransactionConflict, "scripted");
    assert_eq!(script.sent(Commit, "").len(), 2);
    vec!["Pipeline::get", "BulkWriter::batch_limits", "TransactionBuilder::max_attempts"]
}
