//! What the client sends after responses that a real node gives only by chance.

use std::collections::VecDeque;
use std::future::{Future, IntoFuture};
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use nexadb::RequestType::{self, *};
use nexadb::{doc, Client, Collection, Document, ErrorKind, Position, Value, WriteConcern};
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};

use crate::faults::frame;
use crate::support::{client_of, eventually, fails};
use crate::transactions::run;

/// A leader that records requests and gives prepared responses. One with a `code` is an error, and
/// one with `silent` is not sent. One with `late` waits for a second connection.
#[derive(Default)]
pub struct Script {
    responses: Mutex<VecDeque<(RequestType, Document)>>,
    pub requests: Mutex<Vec<(u8, Document)>>,
    is_stalled: AtomicBool,
}

impl Script {
    pub fn respond(&self, kind: RequestType, responses: impl IntoIterator<Item = Document>) {
        self.responses.lock().unwrap().extend(responses.into_iter().map(|it| (kind, it)));
    }

    /// The values of a field in the requests of a type.
    pub fn sent(&self, kind: RequestType, field: &str) -> Vec<Value> {
        let requests = self.requests.lock().unwrap();
        requests.iter().filter(|it| it.0 == kind as u8).map(|it| it.1[field].clone()).collect()
    }

    fn response(&self, kind: u8) -> Document {
        let mut responses = self.responses.lock().unwrap();
        match responses.iter().position(|it| it.0 as u8 == kind) {
            Some(index) => responses.remove(index).unwrap().1,
            None => greeting(),
        }
    }

    async fn serve(&self, mut socket: TcpStream) -> std::io::Result<()> {
        socket.set_nodelay(true)?;
        loop {
            let request = frame(&mut socket).await?;
            let has_id = request[7] & 1;
            let (id, payload) = request[12..].split_at(4 * usize::from(has_id));
            let fields = rmp_serde::from_slice(payload).unwrap_or_default();
            self.requests.lock().unwrap().push((request[5], fields));
            let response = self.response(request[5]);
            eventually!(!self.is_stalled.load(SeqCst));
            eventually!(response["late"] == Value::Null || self.sent(Connect, "").len() > 1);
            if response["silent"] == Value::Null {
                let kind = if response["code"] == Value::Null { 0x81 } else { 0x82 };
                let body = [id, &rmp_serde::to_vec(&response).unwrap()].concat();
                let length = (body.len() as u32).to_be_bytes();
                let parts = [&b"NEXA\x01"[..], &[kind, 0, has_id], &length, &body];
                socket.write_all(&parts.concat()).await?;
            }
        }
    }
}

pub fn greeting() -> Document {
    doc! {"version": "1.1.0", "role_in_cluster": "leader", "op_id_window_s": 600}
}

pub async fn scripted(options: &str) -> (Client, Collection, Arc<Script>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = client_of(&listener.local_addr().unwrap().to_string(), options);
    let script = Arc::<Script>::default();
    let shared = script.clone();
    tokio::spawn(async move {
        while let Ok((socket, _)) = listener.accept().await {
            let script = shared.clone();
            tokio::spawn(async move { script.serve(socket).await });
        }
    });
    (client.clone(), client.collection("c"), script)
}

fn error(code: &str) -> Document {
    doc! {"code": code, "error": "scripted"}
}

#[tokio::test]
async fn a_write_is_retried_unchanged_after_corruption_or_a_deposed_leader() {
    let (_, c, script) = scripted("w=2").await;
    let deposed = || doc! {"code": "WRITE_CONCERN_TIMEOUT", "error": "the leadership changed"};
    script.respond(Delete, [error("CORRUPTION"), deposed()]);
    assert!(c.delete("k").await.unwrap());
    let op_ids = script.sent(Delete, "op_id");
    assert!(op_ids[0].as_binary().is_some() && op_ids == vec![op_ids[0].clone(); 3]);
    assert_eq!(script.sent(Delete, "w"), vec![Value::from(2); 3]);

    script.respond(Delete, [error("WRITE_CONCERN_TIMEOUT")]);
    fails(c.delete("k").await, ErrorKind::WriteConcern, "scripted");
    script.respond(Delete, [(); 6].map(|()| deposed()));
    fails(c.delete("k").await, ErrorKind::WriteConcern, "leadership changed");
    assert_eq!(script.sent(Delete, "w").len(), 3 + 1 + 6);
    script.respond(Read, [error("CORRUPTION")]);
    assert!(c.get("k").await.unwrap().is_some());
}

#[tokio::test]
async fn the_requests_of_consumers_are_retried_without_an_op_id() {
    let (client, _, script) = scripted("").await;
    script.respond(DropConsumer, [error("CORRUPTION"), doc! {"dropped": true}]);
    assert!(client.default_database().drop_consumer("billing").await.unwrap());
    assert_eq!(script.sent(DropConsumer, "op_id"), [Value::Null, Value::Null]);
}

#[tokio::test]
async fn a_node_that_seems_far_is_measured_again() {
    // Every sample exceeds this threshold. Regular polls would take 200 s.
    let (client, _, script) = scripted("localThresholdMS=0").await;
    let other = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let members = vec![doc! {"address": other.local_addr().unwrap().to_string()}; 2];
    script.respond(Status, vec![doc! {"replication": {"members": members}}; 21]);
    client.ping().await.unwrap();
    eventually!(script.sent(Status, "").len() > 20);
}

#[tokio::test]
async fn a_traceparent_is_sent_and_a_staleness_of_zero_is_not() {
    let header = "00-0123456789abcdef0123456789abcdef-0123456789abcdef-01";
    let (_, c, script) = scripted("maxStalenessSeconds=0").await;
    c.get("k").traceparent(header).await.unwrap();
    assert_eq!(script.sent(Read, "traceparent"), [header.into()]);
    assert_eq!(script.sent(Read, "max_staleness_ms"), [Value::Null]);
}

#[tokio::test]
async fn a_write_concern_below_one_is_refused() {
    let (client, c, script) = scripted("").await;
    let none = WriteConcern::Nodes(0);
    fails(c.delete("k").write_concern(none).await, ErrorKind::Validation, "at least 1");
    let generic = client.command::<Document>(Delete, doc! {"collection": "c", "key": "k", "w": -1});
    fails(generic.await, ErrorKind::Validation, "at least 1");
    let result = run(client.transaction().write_concern(none), "c", &|_| unreachable!()).await;
    fails(result, ErrorKind::Validation, "at least 1");
    assert_eq!(script.sent(Delete, "w"), []);
}

#[tokio::test]
async fn a_resumed_update_neither_inserts_after_a_match_nor_hides_an_unknown_outcome() {
    let (_, c, script) = scripted("").await;
    let step = |n: u8, done: bool| doc! {"matched": n, "modified": n, "done": done, "next": "k"};
    let update = || c.update_many(doc! {}, doc! {"$inc": {"n": 1}});
    script.respond(UpdateByFilter, [step(0, false), step(2, false), step(0, true)]);
    assert_eq!(update().upsert(true).await.unwrap().matched, 2);
    assert_eq!(script.sent(UpdateByFilter, "upsert"), [true.into(), true.into(), Value::Null]);

    script.respond(UpdateByFilter, [step(2, false), error("READ_ONLY")]);
    fails(update().await, ErrorKind::IncompleteWrite, "READ_ONLY");
    script.respond(UpdateByFilter, [step(2, false), error("CORRUPTION"), error("READ_ONLY")]);
    let unknown = fails(update().await, ErrorKind::UnknownOutcome, "2 documents");
    assert_eq!(unknown.details()["next"], "k".into());
}

#[tokio::test]
async fn a_late_token_lost_keeps_a_newer_position() {
    let (client, c, script) = scripted("").await;
    client.ping().await.unwrap();
    client.advance_to(Position { epoch: 1, lsn: 9 });
    script.respond(Read, [error("TOKEN_LOST")]);
    script.is_stalled.store(true, SeqCst);
    let read = tokio::spawn(c.get("k").into_future());
    eventually!(script.sent(Read, "after").len() == 1);
    client.advance_to(Position { epoch: 2, lsn: 5 });
    script.is_stalled.store(false, SeqCst);
    read.await.unwrap().unwrap();
    assert_eq!(script.sent(Read, "after"), [vec![1, 9].into(), vec![2, 5].into()]);
}

#[tokio::test]
async fn a_transaction_ends_with_its_time_and_is_not_repeated_in_doubt() {
    let (client, _, script) = scripted("").await;
    client.ping().await.unwrap();
    let limited = |ms| client.transaction().timeout(Duration::from_millis(ms));
    let result = run(limited(50), "c", &|_| Box::pin(std::future::pending())).await;
    fails(result, ErrorKind::Timeout, "function of the transaction");

    script.respond(Commit, [doc! {"silent": true}]);
    let delete = |c: Collection| Box::pin(async move { c.delete("k").await.map(drop) }) as _;
    let (result, ()) = tokio::join!(run(limited(0), "c", &delete), async {
        eventually!(script.sent(Commit, "txn").len() == 1);
        client.close();
    });
    fails(result, ErrorKind::UnknownOutcome, "closed");
    assert_eq!(script.sent(Delete, "txn").len(), 1);
}

#[tokio::test]
async fn requests_that_are_dropped_before_they_are_sent_are_discarded() {
    let (client, c, script) = scripted("").await;
    client.ping().await.unwrap();
    // The writer cannot run between these polls, just as if its socket were stalled.
    let mut context = std::task::Context::from_waker(std::task::Waker::noop());
    let mut reads =
        Vec::from_iter((0..20).map(|n| (n, Box::pin(c.get(n.to_string()).into_future()))));
    let mut pipeline = c.pipeline();
    let mut pipelined = Box::pin(pipeline.get("a").get("b").execute());
    for (n, read) in &mut reads {
        assert!(read.as_mut().poll(&mut context).is_pending());
        if *n == 7 {
            assert!(pipelined.as_mut().poll(&mut context).is_pending());
        }
    }
    drop(pipelined);
    reads.retain(|(n, _)| n % 6 == 1);
    for (_, read) in reads {
        read.await.unwrap();
    }
    assert_eq!(script.sent(Read, "key"), ["1", "7", "13", "19"].map(Value::from));
    assert_eq!(script.sent(Cancel, "request_id"), []);
}

#[tokio::test]
async fn only_an_operation_repeats_a_refused_login() {
    let (refused, _, first) = scripted("").await;
    first.respond(Connect, [(); 9].map(|()| error("UNAUTHENTICATED")));
    fails(refused.ping().await, ErrorKind::Authentication, "");
    let (_pooled, _, second) = scripted("poolSize=2").await;
    second.respond(Connect, [greeting(), error("UNAUTHENTICATED")]);
    // The polls of the second client are the clock for both.
    eventually!(second.sent(Status, "").len() >= 3);
    assert_eq!([&first, &second].map(|script| script.sent(Connect, "").len()), [1, 2]);
    fails(refused.ping().await, ErrorKind::Authentication, "");
    assert_eq!(first.sent(Connect, "").len(), 2);
}

#[tokio::test]
async fn a_write_in_flight_gets_its_response_when_a_login_becomes_necessary() {
    let (client, _, script) = scripted("").await;
    client.ping().await.unwrap();
    let polls = script.sent(Status, "").len();
    script.is_stalled.store(true, SeqCst);
    script.respond(Status, [error("UNAUTHENTICATED")]);
    script.respond(CreateUser, [doc! {"late": true}]);
    eventually!(script.sent(Status, "").len() > polls);
    let create = client.command::<Document>(CreateUser, doc! {"username": "ann"}).into_future();
    let (created, ()) = tokio::join!(create, async { script.is_stalled.store(false, SeqCst) });
    created.unwrap();
}
