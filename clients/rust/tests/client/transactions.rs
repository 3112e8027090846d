//! Transactions on one node. `cluster.rs` has those that meet a failover.

use std::future::{Future, IntoFuture};
use std::pin::Pin;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use nexadb::ErrorKind::*;
use nexadb::{doc, Client, Collection, Document, Error, Result, Transaction, TransactionBuilder};

use crate::support::{client, fails, unique};

pub type Body<'a> = Pin<Box<dyn Future<Output = Result<()>> + Send + 'a>>;

/// Boxing compiles `run` once for all tests.
pub async fn run<'a>(
    builder: TransactionBuilder,
    name: &str,
    function: &(dyn Fn(Collection) -> Body<'a> + Sync),
) -> Result<()> {
    builder.run(|tx: Transaction| function(tx.collection(name))).await
}

pub fn increment(c: Collection) -> Body<'static> {
    Box::pin(async move {
        let count = c.get("counter").await?.unwrap()["n"].as_u64().unwrap();
        c.put("counter", &doc! {"n": count + 1}).await.map(drop)
    })
}

async fn fresh() -> (Client, Collection) {
    let client = client("");
    let c = client.collection(&unique("c"));
    c.put("counter", &doc! {"n": 0}).await.unwrap();
    (client, c)
}

async fn counter(c: &Collection) -> u64 {
    c.get("counter").await.unwrap().unwrap()["n"].as_u64().unwrap()
}

#[tokio::test]
async fn concurrent_increments_are_serialized() {
    let (client, c) = fresh().await;
    let tasks = [(); 20].map(|()| {
        let (client, c) = (client.clone(), c.clone());
        tokio::spawn(async move { run(client.transaction(), c.name(), &increment).await })
    });
    for task in tasks {
        task.await.unwrap().unwrap();
    }
    assert_eq!(counter(&c).await, 20);
}

#[tokio::test]
async fn a_conflict_is_retried_up_to_max_attempts() {
    let ((client, outside), runs) = (&fresh().await, &AtomicU32::new(0));
    let result = run(client.transaction().max_attempts(3), outside.name(), &|c| {
        Box::pin(async move {
            runs.fetch_add(1, Ordering::Relaxed);
            c.get("counter").await?;
            outside.update("counter", doc! {"$inc": {"n": 10}}).await?;
            increment(c).await
        })
    })
    .await;
    fails(result, TransactionConflict, "");
    assert_eq!((runs.load(Ordering::Relaxed), counter(outside).await), (3, 30));
}

#[tokio::test]
async fn a_write_that_is_invalid_cancelled_or_still_running_aborts() {
    let (client, c) = fresh().await;
    let kept = &std::sync::Mutex::new(Vec::new());
    for (case, mentions) in ["duplicate key", "cancelled", "running"].into_iter().enumerate() {
        let result = run(client.transaction(), c.name(), &|c| {
            Box::pin(async move {
                increment(c.clone()).await?;
                if case == 0 {
                    fails(c.insert(&doc! {"a": 1, "a": 2}).await, Validation, "");
                    return Ok(());
                }
                let mut write = c.insert(&doc! {}).into_future();
                let poll = |cx: &mut std::task::Context| Pin::new(&mut write).poll(cx).into();
                assert!(std::future::poll_fn::<std::task::Poll<_>, _>(poll).await.is_pending());
                kept.lock().unwrap().extend((case == 2).then_some(write));
                Ok(())
            })
        })
        .await;
        fails(result, TransactionAborted, mentions);
    }
    assert_eq!((counter(&c).await, c.count(doc! {}).await.unwrap()), (0, 1));
}

#[tokio::test]
async fn an_error_of_the_program_aborts_and_is_returned() {
    let (client, c) = fresh().await;
    let (name, escaped) = (c.name(), &std::sync::OnceLock::new());
    let result: Result<(), Box<dyn std::error::Error>> = client
        .transaction()
        .run(|tx| async move {
            increment(escaped.get_or_init(|| tx.collection(name)).clone()).await?;
            Err("out of stock".into())
        })
        .await;
    assert_eq!(result.unwrap_err().to_string(), "out of stock");
    fails(escaped.get().unwrap().insert(&doc! {}).await, Closed, "has ended");
    assert_eq!(counter(&c).await, 0);
}

#[tokio::test]
async fn a_dropped_transaction_is_aborted_on_the_node() {
    let (client, c) = fresh().await;
    let has_written = &tokio::sync::Notify::new();
    let stall = |c| -> Body {
        Box::pin(async move {
            increment(c).await?;
            has_written.notify_one();
            std::future::pending().await
        })
    };
    let once = || client.transaction().max_attempts(1);
    // More than the node allows to be open.
    for _ in 0..100 {
        tokio::select! {
            result = run(once(), c.name(), &stall) => panic!("{result:?}"),
            () = has_written.notified() => {}
        }
    }
    assert_eq!(counter(&c).await, 0);
}

#[tokio::test]
async fn what_a_transaction_cannot_do_is_refused() {
    let (client, c) = fresh().await;
    let result = run(client.transaction().read_only(), c.name(), &|c| {
        Box::pin(async move {
            fails(c.list_indexes().await, Server, "cannot be part");
            fails(c.watch().await, Server, "cannot be part");
            let found: Option<Document> =
                c.pipeline().get("counter").execute().await?.next().unwrap()?;
            assert!(found.is_some());
            Ok::<_, Error>(())
        })
    })
    .await;
    result.unwrap();
    assert!(run(client.transaction().read_only(), c.name(), &increment).await.is_err());
    let hurried = client.transaction().timeout(Duration::from_nanos(1));
    fails(run(hurried, c.name(), &increment).await, Timeout, "");
    assert_eq!(counter(&c).await, 0);
}
