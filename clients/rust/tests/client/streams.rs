//! Cursors and change streams.

use std::time::Duration;

use nexadb::model::ChangeType;
use nexadb::{doc, Binary, ChangeStream, Document, ErrorKind, OperationType, RequestType};

use crate::support::{client, client_of, collection, eventually, fails, unique, Node, NODE};

#[tokio::test]
async fn an_unread_cursor_blocks_nothing_and_a_dropped_one_is_released() {
    let c = collection::<Document>();
    c.insert_many((0..100).map(|n| doc! {"n": n})).await.unwrap();
    let mut unread = c.find(doc! {}).batch_size(2).await.unwrap();
    // A connection may have 16 open streams.
    for _ in 0..40 {
        let mut cursor = c.find(doc! {}).batch_size(2).await.unwrap();
        assert!(cursor.try_next().await.unwrap().is_some());
    }
    assert_eq!(c.delete_many(doc! {}).await.unwrap(), 100);
    // The cursor alone keeps the client open.
    drop(c);
    for n in 0..100 {
        assert_eq!(unread.try_next().await.unwrap().unwrap()["n"], n.into());
    }
    assert_eq!(unread.try_next().await.unwrap(), None);
}

#[tokio::test]
async fn a_cursor_without_an_overflow_connection_waits_until_its_timeout() {
    let node = Node::create().start(&["--max-connections", "1"]);
    let c = client_of(&node.address, "").collection::<Document>("c");
    c.insert_many((0..10).map(|n| doc! {"n": n})).await.unwrap();
    let mut held = Vec::new();
    while held.len() < 16 {
        held.push(c.find(doc! {}).batch_size(1).await.unwrap());
    }
    let (waiting, ()) = tokio::join!(async { c.find(doc! {}).batch_size(1).await }, async {
        let hasty = c.find(doc! {}).batch_size(1).timeout(Duration::from_secs(1));
        fails(hasty.await, ErrorKind::Overloaded, "max-streams");
        held.pop();
    });
    assert_eq!(waiting.unwrap().try_next().await.unwrap().unwrap()["n"], 0.into());
}

#[tokio::test]
async fn a_change_stream_resumes_after_a_token() {
    let c = collection::<Document>();
    let mut changes = c.watch().await.unwrap();
    let start = changes.resume_token().clone();
    c.insert(&doc! {"_id": "a", "n": 1}).await.unwrap();
    c.update("a", doc! {"$inc": {"n": 1}}).await.unwrap();
    c.delete("a").await.unwrap();
    c.drop().await.unwrap();
    let first = changes.try_next().await.unwrap().unwrap();
    assert_eq!((first.operation, first.key.as_deref()), (OperationType::Insert, Some("a")));
    assert_eq!(*changes.resume_token(), first.resume_token);

    let mut rest = c.watch().resume_after(first.resume_token).await.unwrap();
    let update = rest.try_next().await.unwrap().unwrap();
    assert_eq!(update.update.unwrap().updated_fields["n"], 2.into());
    assert_eq!(update.document.unwrap()["n"], 2.into());
    for operation in [OperationType::Delete, OperationType::DropCollection] {
        assert_eq!(rest.try_next().await.unwrap().unwrap().operation, operation);
    }
    let mut later = c.watch().after(first.position).await.unwrap();
    assert_eq!(later.try_next().await.unwrap().unwrap().operation, OperationType::Update);
    let mut deletes =
        c.watch().resume_after(start).operations(&[ChangeType::Delete]).await.unwrap();
    assert_eq!(deletes.try_next().await.unwrap().unwrap().operation, OperationType::Delete);
    fails(
        c.watch().resume_after(nexadb::Binary(vec![1])).await,
        ErrorKind::Validation,
        "resume_after",
    );
}

/// Polls a stream that has no event, which lets it process heartbeats.
async fn idle(changes: &mut ChangeStream<Document>) -> Binary {
    assert!(tokio::time::timeout(Duration::ZERO, changes.try_next()).await.is_err());
    changes.resume_token().clone()
}

#[tokio::test]
async fn a_heartbeat_advances_the_consumer_only_past_acknowledged_events() {
    let db = client("").database(&unique("d"));
    let position = async || db.list_consumers().await.unwrap().remove(0).resume_token;
    let c = db.collection::<Document>("c");
    let start = db.create_consumer("billing").await.unwrap();
    c.insert(&doc! {}).await.unwrap();
    let mut changes = c.watch().consumer("billing").await.unwrap();
    let event = changes.try_next().await.unwrap().unwrap().resume_token;
    // An advance by the first heartbeat would be complete by the second.
    for _ in 0..2 {
        let earlier = changes.resume_token().clone();
        db.collection("other").insert(&doc! {}).await.unwrap();
        eventually!(idle(&mut changes).await != earlier);
    }
    assert_eq!(position().await, start);
    changes.ack().await.unwrap();
    assert_eq!(position().await, event);
    eventually!(idle(&mut changes).await != event && position().await != event);
}

#[tokio::test]
async fn a_consumer_excludes_a_start_position_and_is_needed_for_an_acknowledgement() {
    let c = collection::<Document>();
    let mut changes = c.watch().await.unwrap();
    fails(changes.ack().await, ErrorKind::Validation, "consumer");
    let both = c.watch().consumer("billing").resume_after(changes.resume_token().clone());
    fails(both.await, ErrorKind::Validation, "not both");
}

#[tokio::test]
async fn streams_and_commands_use_the_database_of_the_address() {
    let name = unique("d");
    let client = client_of(&format!("{}/{name}", NODE.address), "");
    let c = client.collection::<Document>("c");
    c.insert(&doc! {"_id": "a", "list": [1, 2, 3]}).await.unwrap();
    let mut changes = c.watch().await.unwrap();
    c.update("a", doc! {"$pop": {"list": 1}}).await.unwrap();
    let event = changes.try_next().await.unwrap().unwrap();
    assert_eq!(event.database, name);
    assert_eq!(event.update.unwrap().truncated_arrays, [doc! {"field": "list", "newSize": 2}]);

    let missing = || doc! {"collection": "missing"};
    let compact = client.command::<Document>(RequestType::Compact, missing());
    fails(compact.await, ErrorKind::Server, &name);
    let (other, c) = (client.database(&unique("d")), unique("c"));
    other.collection(&c).insert(&doc! {}).await.unwrap();
    let count = other.command::<Document>(RequestType::Count, doc! {"collection": c});
    assert_eq!(count.await.unwrap()["count"], 1.into());
}
