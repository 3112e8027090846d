//! A cluster of three. The tests take turns with it.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, LazyLock};

use nexadb::{doc, Client, Collection, Document, ErrorKind, Position, ReadPreference};
use tokio::sync::Mutex;

use crate::support::{client_of, eventually, fails, launch, unique};
use crate::transactions::{increment, run};

static NODES: LazyLock<Mutex<Vec<String>>> =
    LazyLock::new(|| Mutex::new(launch("cluster", &["--failover-timeout", "1s"])));

/// A client that knows one node, and has to discover the others.
fn client(nodes: &[String], options: &str) -> Client {
    client_of(&nodes[0], &format!("timeoutMS=90000&serverSelectionTimeoutMS=90000&{options}"))
}

#[tokio::test]
async fn reads_from_followers_observe_the_clients_writes() {
    let nodes = NODES.lock().await;
    launch("settle", &nodes);
    let (client, other) = (
        client(&nodes, "readPreference=secondary&w=1"),
        client(&nodes, "readPreference=secondary"),
    );
    let c: Collection = client.collection(&unique("c"));
    for n in 0..30 {
        c.put("k", &doc! {"n": n}).await.unwrap();
        other.advance_to(client.position().unwrap());
        let found = match n % 3 {
            0 => c.get("k").await,
            1 => c.pipeline().get("k").execute().await.unwrap().next().unwrap(),
            _ => other.collection(c.name()).find_one(doc! {}).await,
        };
        assert_eq!(found.unwrap().unwrap()["n"], n.into());
    }
    assert!(client.default_database().list_collections().await.unwrap().contains(&c.name().into()));
    assert_ne!(client.status().await.unwrap()["role_in_cluster"], "leader".into());
    let leader = client.status().read_preference(ReadPreference::Primary).await.unwrap();
    assert_eq!(leader["role_in_cluster"], "leader".into());
}

#[tokio::test]
async fn a_read_only_transaction_leaves_a_former_leader() {
    let nodes = NODES.lock().await;
    launch("settle", &nodes);
    let (reader, name) = (client(&nodes, ""), unique("c"));
    reader.collection::<Document>(&name).get("k").await.unwrap();
    // This blocks the runtime, so the reader cannot notice the change by polling.
    launch("switchover", &nodes);
    let reader = &reader;
    let read = |c: Collection| Box::pin(async move { c.get("k").await.map(drop) }) as _;
    run(reader.transaction().read_only(), &name, &read).await.unwrap();
    // Only NOT_LEADER from BEGIN can have sent the client to the new leader.
    assert_eq!(reader.status().await.unwrap()["role_in_cluster"], "leader".into());
}

#[tokio::test]
async fn a_client_that_only_reads_leaves_a_deposed_leader() {
    let nodes = NODES.lock().await;
    launch("settle", &nodes);
    let reader = client(&nodes, "localThresholdMS=60000");
    reader.status().await.unwrap();
    // The first probes of a new client may reveal an early switchover, but not the third.
    for _ in 0..3 {
        launch("switchover", &nodes);
        // Counting reads instead of time spares a slow machine. The idle poll would take 500.
        let mut reads = 0;
        while reader.status().await.unwrap()["role_in_cluster"] != "leader".into() {
            reads += 1;
            assert!(reads < 200, "reads still go to the deposed leader");
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn counters_and_a_change_stream_are_exact_through_five_failovers() {
    let nodes = NODES.lock().await;
    launch("settle", &nodes);
    let client = client(&nodes, "");
    let c: Collection = client.collection(&unique("c"));
    c.put("counter", &doc! {"n": 0}).await.unwrap();
    let first_epoch = client.position().unwrap().epoch;
    let mut changes = c.watch().await.unwrap();
    let (done, is_over) =
        (Arc::new([0, 0, 0].map(AtomicU64::new)), Arc::new(AtomicBool::new(false)));
    let writers = [0, 1, 2].map(|index| {
        let (client, c, done, is_over) = (client.clone(), c.clone(), done.clone(), is_over.clone());
        tokio::spawn(async move {
            while !is_over.load(SeqCst) {
                let add = doc! {"$inc": {"n": 1}};
                match index {
                    0 => drop(c.update("counter", add).await.unwrap()),
                    1 => drop(c.update_many(doc! {}, add).await.unwrap()),
                    _ => run(client.transaction(), c.name(), &increment).await.unwrap(),
                }
                done[index].fetch_add(1, SeqCst);
                tokio::time::sleep(std::time::Duration::from_millis(3)).await;
            }
        })
    });
    let counts = || done.each_ref().map(|count| count.load(SeqCst));
    let is_soak = std::env::var("NEXA_SOAK").is_ok_and(|value| value == "1");
    for round in 0..if is_soak { 50 } else { 5 } {
        let (leader, freezes) = (launch("settle", &nodes), round % 5 == 2);
        launch(if freezes { "freeze" } else { "kill" }, &leader);
        let before = counts();
        eventually!(
            counts().iter().zip(before).all(|(now, before)| *now > before + 2)
                || writers.iter().any(|it| it.is_finished())
        );
        launch(if freezes { "thaw" } else { "start" }, &leader);
    }
    is_over.store(true, SeqCst);
    for writer in writers {
        writer.await.unwrap();
    }
    let total = counts().iter().sum();
    assert_eq!(c.get("counter").await.unwrap().unwrap()["n"].as_u64(), Some(total));
    for n in 1..=total {
        let event = changes.try_next().await.unwrap().unwrap();
        assert_eq!(event.document.unwrap()["n"].as_u64(), Some(n));
    }

    // A write that a failover discarded is reported by one read, and by no later one.
    let stranded = self::client(&nodes, "");
    stranded.advance_to(Position { epoch: first_epoch, lsn: 1 << 40 });
    let c: Collection = stranded.collection(c.name());
    fails(c.get("counter").await, ErrorKind::StaleRead, "TOKEN_LOST");
    assert!(c.get("counter").await.unwrap().is_some());
}
