//! Ingest channels: `clients/conformance/channels.json`, and what only this client has.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use nexadb::{doc, Binary, ChannelWriter, Client, Document, ErrorKind, Operation, Result, Value};

use crate::support::{client, collection, conformance, eventually, fails, root, unique, NODE};
use crate::transactions::run;

/// `channel_proxy.py` in front of the shared node.
struct Proxy(Child);

impl Proxy {
    /// Starts it, and returns a client of a new database behind it.
    fn start(fault: &str) -> (Self, Client) {
        let mut python = Command::new("python3");
        python.args(["-I", "-S"]).arg(root().join("clients/conformance/channel_proxy.py"));
        python.args([fault, NODE.address.split(':').nth(1).unwrap()]);
        let mut proxy = Self(python.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap());
        let uri = format!("nexadb://127.0.0.1:{}/{}?poolSize=3", proxy.line(), unique("d"));
        (proxy, Client::new(uri.parse().unwrap()).unwrap())
    }

    fn line(&mut self) -> String {
        BufReader::new(self.0.stdout.as_mut().unwrap()).lines().next().unwrap().unwrap()
    }

    fn batches(&mut self) -> String {
        writeln!(self.0.stdin.as_mut().unwrap()).unwrap();
        self.line()
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        // Waiting closes its input, which ends it.
        self.0.wait().unwrap();
    }
}

struct Case {
    proxy: Proxy,
    client: Client,
    channel: Option<ChannelWriter<Document>>,
}

fn text<'a>(step: &'a Document, name: &str) -> &'a str {
    step[name].as_str().unwrap()
}

fn number(step: &Document, name: &str, usual: usize) -> usize {
    step[name].as_u64().map_or(usual, |it| it as usize)
}

fn object(step: &Document, name: &str) -> Document {
    nexadb::from_value(&step[name]).unwrap()
}

impl Case {
    async fn run(&mut self, step: &Document) -> Result<Value> {
        let events = self.client.collection::<Document>("events");
        match text(step, "op") {
            "open" => {
                let (items, bytes) =
                    (number(step, "batchSize", 1000), number(step, "batchBytes", 1 << 20));
                let mut opening = events.channel("main").batch_limits(items, bytes);
                if let Some(collection) = step["deadLetters"].as_str() {
                    opening = opening.dead_letters(collection);
                }
                self.channel = Some(opening.await?);
            }
            "steal" => drop(events.channel("main").await?),
            "drop" => return Ok(events.drop_channel("main").await?.into()),
            "list" => {
                let channels = events.list_channels().await?.into_iter();
                let lines = channels.map(|it| format!("{} {}", it.name, it.source_offset.unwrap()));
                return Ok(lines.collect::<Vec<_>>().into());
            }
            "state" => {
                let it = self.channel.as_ref().unwrap();
                return nexadb::to_value(&(it.offset(), it.written(), it.rejected()));
            }
            "count" => {
                let collection = self.client.collection::<Document>(text(step, "collection"));
                return Ok(collection.count(object(step, "filters")).await?.into());
            }
            "batches" => return Ok(self.proxy.batches().into()),
            _ => write(self.channel.as_mut().unwrap(), step).await?,
        }
        Ok(Value::Null)
    }
}

async fn write(channel: &mut ChannelWriter<Document>, step: &Document) -> Result<()> {
    let key = &step["key"];
    match (text(step, "op"), step["collection"].as_str()) {
        ("insert", None) => channel.insert(&object(step, "data")),
        ("insert", Some(other)) => {
            channel.write(Operation::insert(&step["data"]).collection(other))
        }
        ("put", _) => channel.write(Operation::put(key, &step["data"])),
        ("update", Some(collection)) => {
            let update = Operation::update(key, object(step, "updates")).collection(collection);
            channel.write(update.upsert(step["upsert"] == Value::from(true)))
        }
        ("delete", _) => channel.write(Operation::delete(key)),
        ("reject", _) => channel.reject(&step["record"], text(step, "reason")),
        ("advance", _) => {
            channel.advance(&text(step, "offset").repeat(number(step, "repeat", 1))).await
        }
        ("fill", _) => {
            let document = doc! {"text": "x".repeat(number(step, "bytes", 0))};
            (0..number(step, "count", 0)).try_for_each(|_| channel.insert(&document))
        }
        ("load", _) => {
            for n in number(step, "first", 0) as u64..=number(step, "last", 0) as u64 {
                channel.insert(&doc! {"n": n})?;
                let update = Operation::update("all", doc! {"$inc": {"sum": n}});
                channel.write(update.collection("totals").upsert(true))?;
                channel.advance(&n.to_string()).await?;
            }
            Ok(())
        }
        ("flush", _) => channel.flush().await,
        ("close", _) => channel.close().await,
        _ => panic!("{step:?}"),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_shared_cases_hold() {
    for scenario in conformance("channels.json") {
        let (proxy, client) = Proxy::start(text(&scenario, "fault"));
        let mut case = Case { proxy, client, channel: None };
        for step in nexadb::from_value::<Vec<Document>>(&scenario["steps"]).unwrap() {
            let result = case.run(&step).await;
            let context = format!("{}: {step:?}: {result:?}", text(&scenario, "name"));
            match result {
                Ok(value) => {
                    assert!(step["error"] == Value::Null && value == step["expect"], "{context}");
                }
                Err(error) => {
                    let kind = format!("{:?}", error.kind());
                    assert_eq!(step["error"]["kind"].as_str(), Some(&*kind), "{context}");
                    let mentions = step["error"]["mentions"].as_str().unwrap();
                    assert!(error.to_string().contains(mentions), "{context}");
                }
            }
        }
    }
}

/// The proxy acknowledges nothing before the third batch.
#[tokio::test]
async fn batches_in_flight_are_bounded_and_a_cancelled_call_loses_nothing() {
    let (mut proxy, client) = Proxy::start("gather");
    let events = client.collection::<Document>("events");
    let mut channel = events.channel("main").batch_limits(1, 1 << 20).in_flight(2).await.unwrap();
    channel.advance("1").await.unwrap();
    channel.advance("2").await.unwrap();
    assert!(tokio::time::timeout(Duration::ZERO, channel.advance("3")).await.is_err());
    eventually!(proxy.batches() == "empty, empty");

    let mut channel = collection::<Document>().channel("main").in_flight(1).await.unwrap();
    for n in 0..20 {
        channel.insert(&doc! {"n": n}).unwrap();
        channel.advance(&n.to_string()).await.unwrap();
        // The flush is polled once, and dropped unless it is done.
        tokio::select! { biased; result = channel.flush() => result.unwrap(), () = async {} => {} }
    }
    channel.close().await.unwrap();
    assert_eq!((channel.offset(), channel.written()), (Some("19".into()), 20));
}

#[tokio::test]
async fn a_record_that_cannot_be_encoded_can_be_rejected() {
    let mut channel = collection::<u8>().channel("main").dead_letters(&unique("d")).await.unwrap();
    fails(channel.insert(&7), ErrorKind::Validation, "a struct or a map");
    channel.reject(&Binary(vec![7]), "a number").unwrap();
    channel.advance("1").await.unwrap();
    channel.close().await.unwrap();
    assert_eq!((channel.written(), channel.rejected()), (0, 1));
}

#[tokio::test]
async fn an_invalid_option_or_a_transaction_opens_no_channel() {
    let events = collection::<Document>();
    let mut owner = events.channel("main").await.unwrap();
    fails(events.channel("main").in_flight(0).await, ErrorKind::Validation, "in_flight");
    fails(events.channel("main").dead_letters("").await, ErrorKind::Validation, "dead_letters");
    let result = run(client("").transaction(), events.name(), &|events| {
        Box::pin(async move { events.channel("main").await.map(drop) })
    });
    fails(result.await, ErrorKind::Server, "cannot be part of a transaction");
    owner.advance("1").await.unwrap();
    owner.close().await.unwrap();
}
