//! The driver for the suites of `clients/conformance/harness.sh`.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};
use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};
use std::rc::Rc;

use nexadb::{doc, from_value, Binary, BulkWriter, ChangeStream, ChannelWriter, Client};
use nexadb::{Collection, Document, Operation, Result, Value};
use serde::de::DeserializeOwned;

use crate::calls::call;
use crate::cases::{event_fields, map, perform, Failure};
use crate::support::root;

pub fn hexadecimal(value: &Value) -> Binary {
    let text = value.as_str().unwrap();
    let byte = |at: usize| u8::from_str_radix(&text[at..at + 2], 16).unwrap();
    Binary((0..text.len()).step_by(2).map(byte).collect())
}

pub fn borrowed_map<T: DeserializeOwned>(value: &Value) -> Result<BTreeMap<&str, T>> {
    value.as_document().unwrap().iter().map(|(name, it)| Ok((name, from_value(it)?))).collect()
}

/// Objects by their number. A step takes the one that it uses, and puts it back.
struct Shelf<T>(RefCell<HashMap<String, T>>);

impl<T> Default for Shelf<T> {
    fn default() -> Self {
        Self(RefCell::default())
    }
}

impl<T> Shelf<T> {
    fn take(&self, name: &str) -> Option<T> {
        self.0.borrow_mut().remove(name)
    }

    fn put(&self, name: &str, object: T) {
        self.0.borrow_mut().insert(name.into(), object);
    }
}

#[derive(Default)]
struct Driver {
    clients: RefCell<HashMap<u64, Client>>,
    streams: Shelf<ChangeStream<Document>>,
    channels: Shelf<ChannelWriter<Document>>,
    loaders: Shelf<BulkWriter<Document>>,
}

impl Driver {
    async fn run(&self, step: &Document) -> Result<Value, Failure> {
        let (number, op) = (step["client"].as_u64().unwrap(), step["op"].as_str().unwrap());
        if let Some(uri) = step["uri"].as_str() {
            self.clients.borrow_mut().insert(number, Client::new(uri.parse()?)?);
            return Ok(Value::Null);
        }
        let client = &self.clients.borrow()[&number].clone();
        let (named, name) = (step["database"].as_str(), step["collection"].as_str().unwrap_or(""));
        let database = named.map_or(client.default_database(), |it| client.database(it));
        let c = named.map_or(client.collection(name), |_| database.collection(name));
        match op {
            "close" => client.close(),
            "call" => {
                let (name, given) = (step["call"].as_str().unwrap(), map(&step["arguments"]));
                return Ok(Box::pin(call(name, client, &database, &c, &given)).await?.into());
            }
            "transaction" => return transaction(client, step).await,
            "feed" | "load" => self.write(&format!("{number} {named:?} {name}"), &c, step).await?,
            "openStream" | "next" | "ack" | "closeStream" => {
                return Ok(self.stream(&c, step).await?)
            }
            _ => return Box::pin(perform(client, None, step.clone())).await,
        }
        Ok(Value::Null)
    }

    async fn write(&self, writer: &str, c: &Collection, step: &Document) -> Result<()> {
        let (key, is_last) = (step["key"].as_str().unwrap(), step["last"] == true.into());
        if step["op"] == "load".into() {
            let new = || c.bulk_writer().batch_limits(2, 1 << 20);
            let mut loader = self.loaders.take(writer).unwrap_or_else(new);
            loader.write(Operation::put(key, &doc! {})).await?;
            if is_last {
                return loader.flush().await;
            }
            self.loaders.put(writer, loader);
            return Ok(());
        }
        let mut channel = match self.channels.take(writer) {
            Some(channel) => channel,
            None => c.channel("main").batch_limits(2, 1 << 20).await?,
        };
        channel.insert(&doc! {"_id": key})?;
        channel.advance(key).await?;
        if is_last {
            return channel.close().await;
        }
        self.channels.put(writer, channel);
        Ok(())
    }

    async fn stream(&self, c: &Collection, step: &Document) -> Result<Value> {
        let (name, op) = (format!("{:?}", step["stream"]), step["op"].as_str().unwrap());
        if op == "openStream" {
            let mut watch = c.watch().live(step["live"] == true.into());
            if let Some(consumer) = step["consumer"].as_str() {
                watch = watch.consumer(consumer);
            }
            if let Some(filter) = step.get("eventFilters") {
                watch = watch.event_filter(map(filter));
            }
            self.streams.put(&name, watch.await?);
        } else if let Some(mut stream) = self.streams.take(&name).filter(|_| op != "closeStream") {
            let result = match op {
                "next" => stream.try_next().await.map(|event| event.map(event_fields).into()),
                _ => stream.ack().await.map(|()| Value::Null),
            };
            self.streams.put(&name, stream);
            return result;
        }
        Ok(Value::Null)
    }
}

/// Ignores `maxAttempts`: `max_attempts` also counts a run of the function that a move has ended.
async fn transaction(client: &Client, step: &Document) -> Result<Value, Failure> {
    let mut builder = client.transaction();
    if step["readOnly"] == true.into() {
        builder = builder.read_only();
    }
    let function = |tx| async move {
        let mut results = Vec::new();
        for mut inner in step["steps"].as_array().unwrap().iter().map(map) {
            if inner.get("database").is_none() {
                inner.insert("database", step["database"].clone());
            }
            results.push(Box::pin(perform(client, Some(&tx), inner)).await?);
        }
        Ok(results.into())
    };
    builder.run(function).await
}

async fn passes(suite: &str) {
    let mut command = Command::new(root().join("clients/conformance/harness.sh"));
    let mut child =
        command.arg(suite).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let (sender, mut steps) = tokio::sync::mpsc::unbounded_channel::<Document>();
    let lines = BufReader::new(child.stdout.take().unwrap()).lines();
    std::thread::spawn(move || {
        lines.for_each(|line| sender.send(serde_json::from_str(&line.unwrap()).unwrap()).unwrap());
    });
    let (driver, replies) = (Rc::new(Driver::default()), Rc::new(child.stdin.take().unwrap()));
    let serving = async {
        while let Some(step) = steps.recv().await {
            let (driver, replies) = (driver.clone(), replies.clone());
            tokio::task::spawn_local(async move {
                let mut reply = match driver.run(&step).await {
                    Ok(result) => doc! {"result": result},
                    Err(Failure(error, ..)) => {
                        doc! {"error": {"code": error.code(), "message": error.to_string()}}
                    }
                };
                reply.insert("id", step["id"].clone());
                let json: serde_json::Value = from_value(&reply.into()).unwrap();
                (&*replies).write_all(format!("{json}\n").as_bytes()).unwrap();
            });
        }
    };
    tokio::task::LocalSet::new().run_until(serving).await;
    assert!(child.wait().unwrap().success());
}

#[tokio::test]
async fn databases_move() {
    passes("moves").await;
}

#[tokio::test]
async fn administrative_calls_work() {
    passes("administration").await;
}
