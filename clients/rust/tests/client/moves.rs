//! Positions across a move. `harness.rs` runs the cases that all clients share.

use nexadb::{doc, Document, ErrorKind, Position};

use crate::support::{client_of, fails, launch, unique, Node};

#[tokio::test]
async fn a_position_belongs_to_the_cluster_of_the_default_database() {
    let (source, name) = (Node::create().start(&[]).address, unique("shop"));
    let nodes = launch("cluster", &[""; 0]);
    launch("settle", &nodes);
    let options = "timeoutMS=90000&serverSelectionTimeoutMS=90000&readPreference=secondary&w=1";
    let [client, other] = [(); 2].map(|()| client_of(&format!("{source}/{name}"), options));
    let c = client.collection::<Document>("c");
    c.put("before", &doc! {}).await.unwrap();
    let arguments = ["move", &name, "--host", &source, "--to", &nodes.join(",")].map(String::from);
    tokio::task::spawn_blocking(move || launch("run", &arguments)).await.unwrap();

    let early = client_of(&format!("{source}/{name}"), "timeoutMS=90000");
    let watch = early.collection::<Document>("c").watch().after(Position { epoch: 0, lsn: 1 });
    fails(watch.await, ErrorKind::Server, "position");
    assert_eq!(c.count(doc! {}).await.unwrap(), 1);
    assert!(client.position().is_some());
    c.put("after", &doc! {}).await.unwrap();

    // It gets a position of the target before it has heard of the move.
    let position = client.position();
    other.advance_to(position.unwrap());
    assert_eq!(other.collection::<Document>("c").count(doc! {}).await.unwrap(), 2);
    assert!(other.position() >= position);
    nodes.iter().chain([&source]).for_each(|node| drop(launch("kill", &[node])));
}
