//! Lost and delayed responses, through a proxy in front of the shared node.

use std::future::IntoFuture;
use std::sync::atomic::{AtomicU8, AtomicUsize, Ordering::SeqCst};
use std::sync::Arc;
use std::time::Duration;

use nexadb::{doc, Client, Collection, ErrorKind::*, RequestType};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::support::{client, client_of, eventually, fails, unique, NODE};
use crate::transactions::{increment, run};

/// What happens to the next request of a type. 0 is no type.
#[derive(Default)]
pub struct Faults {
    /// The connection is closed instead of forwarding it.
    lose_request: AtomicU8,
    /// The connection is closed when its response arrives.
    lose_response: AtomicU8,
    /// It is discarded, and so is every other of its type.
    swallow: AtomicU8,
    swallowed: AtomicUsize,
    connections: AtomicUsize,
}

pub async fn frame(from: &mut (impl AsyncReadExt + Unpin)) -> std::io::Result<Vec<u8>> {
    let mut frame = vec![0; 12];
    from.read_exact(&mut frame).await?;
    frame.resize(12 + u32::from_be_bytes(frame[8..].try_into().unwrap()) as usize, 0);
    from.read_exact(&mut frame[12..]).await.map(|_| frame)
}

async fn relay(mut client: TcpStream, address: &str, faults: &Faults) -> std::io::Result<()> {
    let mut node = TcpStream::connect(address).await?;
    client.set_nodelay(true).and(node.set_nodelay(true))?;
    let ((mut requests, mut to_client), (mut responses, mut to_node)) =
        (client.split(), node.split());
    let doomed_id = std::sync::OnceLock::new();
    let up = async {
        loop {
            let request = frame(&mut requests).await?;
            let strikes =
                |fault: &AtomicU8| fault.compare_exchange(request[5], 0, SeqCst, SeqCst).is_ok();
            if strikes(&faults.lose_request) {
                return Ok(());
            } else if strikes(&faults.lose_response) {
                doomed_id.set(request[12..16].to_vec()).unwrap();
            }
            if faults.swallow.load(SeqCst) == request[5] {
                faults.swallowed.fetch_add(1, SeqCst);
            } else {
                to_node.write_all(&request).await?;
            }
        }
    };
    let down = async {
        loop {
            let response = frame(&mut responses).await?;
            if doomed_id.get().is_some_and(|id| response[12..].starts_with(id)) {
                return Ok(());
            }
            to_client.write_all(&response).await?;
        }
    };
    tokio::select! { result = up => result, result = down => result }
}

/// Starts a proxy in front of a node, and returns its address and faults.
pub async fn proxy(node: &'static str) -> (String, Arc<Faults>) {
    let (listener, faults) =
        (TcpListener::bind("127.0.0.1:0").await.unwrap(), Arc::<Faults>::default());
    let (address, shared) = (listener.local_addr().unwrap().to_string(), faults.clone());
    tokio::spawn(async move {
        while let Ok((socket, _)) = listener.accept().await {
            let faults = shared.clone();
            faults.connections.fetch_add(1, SeqCst);
            tokio::spawn(async move {
                let _ = relay(socket, node, &faults).await;
                faults.connections.fetch_sub(1, SeqCst);
            });
        }
    });
    (address, faults)
}

/// A client behind the proxy, its collection with a counter at 0, and the proxy's faults.
async fn proxied(options: &str) -> (Client, Collection, Arc<Faults>) {
    let (address, faults) = proxy(&NODE.address).await;
    let client = client_of(&address, options);
    let c = client.collection(&unique("c"));
    c.put("counter", &doc! {"n": 0}).await.unwrap();
    (client, c, faults)
}

async fn counter(c: &Collection) -> Option<u64> {
    let direct: Collection = client("").collection(c.name());
    direct.get("counter").await.unwrap()?["n"].as_u64()
}

#[tokio::test]
async fn a_write_whose_response_is_lost_is_applied_once() {
    let (_, c, faults) = proxied("").await;
    faults.lose_response.store(RequestType::Update as u8, SeqCst);
    c.update("counter", doc! {"$inc": {"n": 1}}).await.unwrap();
    assert_eq!((counter(&c).await, faults.lose_response.load(SeqCst)), (Some(1), 0));
}

#[tokio::test]
async fn without_retries_a_lost_response_reaches_the_program() {
    let (_, c, faults) = proxied("retryWrites=false&retryReads=false").await;
    faults.lose_response.store(RequestType::Update as u8, SeqCst);
    let error = fails(c.update("counter", doc! {"$inc": {"n": 1}}).await, UnknownOutcome, "");
    assert!(!error.is_timeout() && counter(&c).await == Some(1));
    faults.lose_response.store(RequestType::Read as u8, SeqCst);
    fails(c.get("counter").await, Connection, "");
}

#[tokio::test]
async fn a_commit_whose_request_or_response_is_lost_is_resolved() {
    let (client, c, faults) = proxied("").await;
    for (count, fault) in [(1, &faults.lose_response), (2, &faults.lose_request)] {
        fault.store(RequestType::Commit as u8, SeqCst);
        run(client.transaction(), c.name(), &increment).await.unwrap();
        assert_eq!((counter(&c).await, fault.load(SeqCst)), (Some(count), 0));
    }
}

#[tokio::test]
async fn waiting_operations_are_bounded_and_end_with_their_time_or_the_client() {
    let (client, c, faults) = proxied("maxQueue=1").await;
    faults.swallow.store(RequestType::Delete as u8, SeqCst);
    let late = c.delete("counter").timeout(Duration::from_millis(20)).await;
    assert!(fails(late, UnknownOutcome, "timed out").is_timeout());
    let waiting = tokio::spawn(c.delete("counter").into_future());
    // The write is not sent at once if the node has asked for slower writes.
    eventually!(faults.swallowed.load(SeqCst) == 2);
    fails(c.get("counter").await, QueueFull, "maxQueue");
    client.close();
    fails(waiting.await.unwrap(), UnknownOutcome, "closed");
}

#[tokio::test]
async fn a_cursor_fails_with_its_connection_or_its_time() {
    let (_, c, faults) = proxied("").await;
    c.insert_many((0..20).map(|_| doc! {})).await.unwrap();
    for (fault, kind) in [(&faults.lose_request, Connection), (&faults.swallow, Timeout)] {
        let mut cursor =
            c.find(doc! {}).batch_size(1).timeout(Duration::from_secs(3)).await.unwrap();
        fault.store(RequestType::CursorCredit as u8, SeqCst);
        let mut last = Ok(None);
        while last.is_ok() {
            last = cursor.try_next().await;
            assert!(!matches!(last, Ok(None)), "a part of the result passed for all of it");
        }
        fails(last, kind, "");
        fails(cursor.try_next().await, kind, "");
    }
}

#[tokio::test]
async fn dropping_the_last_handle_closes_all_connections() {
    let (client, c, faults) = proxied("poolSize=3").await;
    let changes = c.watch().await.unwrap();
    eventually!(faults.connections.load(SeqCst) == 4);
    drop(changes);
    eventually!(faults.connections.load(SeqCst) == 3);
    drop((client, c));
    eventually!(faults.connections.load(SeqCst) == 0);
}
