//! A call does all that it was asked, or returns an error.

use nexadb::{doc, Document, Error, ErrorKind::*, RequestType, Value};

use crate::scripted::scripted;
use crate::support::{client, fails, unique};

fn insert_twice(collection: &str) -> Document {
    let documents = vec![doc! {"_id": "a"}; 2];
    doc! {"collection": collection, "atomic": false, "documents": documents}
}

#[tokio::test]
async fn a_command_reports_a_failed_operation_of_a_batch() {
    let request =
        client("").command::<Document>(RequestType::BatchWrite, insert_twice(&unique("c")));
    let error = fails(request.await, IncompleteWrite, "operation 1");
    assert_eq!(error.code(), Some("DUPLICATE"));
    assert_eq!(error.batch_result().unwrap().count, 1);
}

#[tokio::test]
async fn a_command_reports_a_write_that_stopped_early() {
    let (client, _, script) = scripted("").await;
    script.respond(RequestType::DeleteByFilter, [doc! {"deleted": 2, "done": false, "next": "b"}]);
    let fields = doc! {"collection": "c", "filters": {}, "many": true};
    let request = client.command::<Document>(RequestType::DeleteByFilter, fields);
    let error = fails(request.await, IncompleteWrite, "stopped early");
    assert_eq!(*error.details(), doc! {"matched": 2, "modified": 2, "next": "b"});
}

#[tokio::test]
async fn an_ignored_failure_of_a_command_or_bulk_writer_aborts_its_transaction() {
    let (client, name) = (client(""), &unique("c"));
    for uses_writer in [true, false] {
        let transaction = client.transaction().run(|tx| async move {
            tx.collection(name).insert(&doc! {"_id": "half"}).await?;
            if uses_writer {
                let refused = tx.collection(name).bulk_writer().insert(&doc! {}).await;
                fails(refused, Server, "cannot be part");
            } else {
                let request = tx
                    .database("default")
                    .command::<Document>(RequestType::BatchWrite, insert_twice(name));
                fails(request.await, DuplicateKey, "");
            }
            Ok::<_, Error>(())
        });
        fails(transaction.await, TransactionAborted, "");
    }
    assert_eq!(client.collection::<Document>(name).count(doc! {}).await.unwrap(), 0);
}

#[tokio::test]
async fn missing_grants_are_not_sent() {
    let (client, _, _) = scripted("").await;
    let restricted = client.alter_user("ann").databases([].into());
    fails(restricted.await, Validation, "at least one grant");
    for grants in [Value::Null, doc! {}.into()] {
        let fields = doc! {"username": "ann", "password": "correct horse", "databases": grants};
        fails(
            client.command::<Document>(RequestType::CreateUser, fields).await,
            Validation,
            "databases",
        );
    }
}

#[tokio::test]
async fn an_index_whose_build_has_failed_is_an_error_also_in_the_background() {
    let (_, c, script) = scripted("").await;
    let keys = Vec::<Value>::new();
    let failed = doc! {
        "name": "n_1", "keys": keys, "state": "failed", "error": "duplicates",
        "disk_bytes": 0, "uses": 0,
    };
    script.respond(RequestType::CreateIndex, [failed]);
    fails(c.create_index(doc! {"n": 1}).in_background().await, Server, "duplicates");
}
