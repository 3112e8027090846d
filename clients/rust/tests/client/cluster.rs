//! A cluster of three. The tests take turns with it.

use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, LazyLock};

use nexadb::{doc, Client, Collection, Document, ErrorKind, Position, ReadPreference, Value};
use tokio::sync::Mutex;

use crate::support::{binary, client_of, eventually, fails, free_ports, unique, Node};
use crate::transactions::{increment, run};

static NODES: LazyLock<Mutex<[Node; 3]>> = LazyLock::new(|| {
    let ports = free_ports::<3>();
    let members = [0, 1, 2].map(|n| format!("n{n}=127.0.0.1:{}", ports[n])).join(",");
    Mutex::new([0, 1, 2].map(|n| {
        let (name, first) = (format!("n{n}"), format!("127.0.0.1:{}", ports[0]));
        let options = [
            "--failover-timeout",
            "1s",
            "--node-name",
            &name,
            "--members",
            &members,
            "--follow",
            &first,
        ];
        let mut node = Node::new(ports[n], &options[..if n == 0 { 6 } else { 8 }]);
        node.start();
        node
    }))
});

/// A client that knows one node, and has to discover the others.
fn client(nodes: &[Node; 3], options: &str) -> Client {
    client_of(
        &nodes[0].address(),
        &format!("timeoutMS=90000&serverSelectionTimeoutMS=90000&{options}"),
    )
}

/// Waits until a leader streams to both followers, and returns its index.
async fn settle(nodes: &[Node; 3]) -> usize {
    let (client, mut replication) = (client(nodes, ""), Value::Null);
    eventually!(client.status().await.is_ok_and(|status| {
        replication = status["replication"].clone();
        let followers = replication["followers"].as_array().unwrap_or_default();
        let streaming = followers.iter().filter(|it| it["state"] == "streaming".into());
        replication["role"] == "leader".into() && streaming.count() == 2
    }));
    replication["name"].as_str().unwrap()[1..].parse().unwrap()
}

#[tokio::test]
async fn reads_from_followers_observe_the_clients_writes() {
    let nodes = NODES.lock().await;
    settle(&nodes).await;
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
    let old = settle(&nodes).await;
    let (reader, name) = (client(&nodes, ""), unique("c"));
    reader.collection::<Document>(&name).get("k").await.unwrap();
    let mut switchover = Command::new(binary());
    switchover.args(["switchover", &nodes[old].address(), "--to", &format!("n{}", (old + 1) % 3)]);
    // This blocks the runtime, so the reader cannot notice the change by polling.
    assert!((0..20).any(|_| switchover.output().unwrap().status.success()));
    let reader = &reader;
    let read = |c: Collection| Box::pin(async move { c.get("k").await.map(drop) }) as _;
    run(reader.transaction().read_only(), &name, &read).await.unwrap();
    // Only NOT_LEADER from BEGIN can have sent the client to the new leader.
    assert_eq!(reader.status().await.unwrap()["role_in_cluster"], "leader".into());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn counters_and_a_change_stream_are_exact_through_five_failovers() {
    let mut nodes = NODES.lock().await;
    settle(&nodes).await;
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
        let index = settle(&nodes).await;
        let (leader, freezes) = (&mut nodes[index], round % 5 == 2);
        if freezes {
            leader.signal("STOP")
        } else {
            leader.kill()
        }
        let before = counts();
        eventually!(
            counts().iter().zip(before).all(|(now, before)| *now > before + 2)
                || writers.iter().any(|it| it.is_finished())
        );
        if freezes {
            leader.signal("CONT")
        } else {
            leader.start()
        }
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
