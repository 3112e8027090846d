//! The Rust driver of `Tests/roundtrip`, whose `native.py` describes the steps.

use std::time::{Duration, UNIX_EPOCH};

use nexadb::{doc, Binary, Client, Decimal, Document, ObjectId, Regex, Result};
use nexadb::{Timestamp, Uuid, Value};

fn build(description: &Value) -> Value {
    let parts = description.as_array().unwrap();
    let text = |at: usize| parts[at].as_str().unwrap();
    let bytes = |at: usize| -> Vec<u8> {
        let byte = |start: usize| u8::from_str_radix(&text(at)[start..start + 2], 16).unwrap();
        (0..text(at).len()).step_by(2).map(byte).collect()
    };
    match text(0) {
        "boolean" => (text(1) == "true").into(),
        "integer" => {
            text(1).parse().map_or_else(|_| Value::UInt(text(1).parse().unwrap()), Value::Int)
        }
        "double" => f64::from_be_bytes(bytes(1).try_into().unwrap()).into(),
        "float32" => f32::from_be_bytes(bytes(1).try_into().unwrap()).into(),
        "string" => String::from_utf8(bytes(1)).unwrap().into(),
        "binary" => Binary(bytes(1)).into(),
        "timestamp" => {
            let seconds: i64 = text(1).parse().unwrap();
            let whole = Duration::from_secs(seconds.unsigned_abs());
            let time = if seconds < 0 { UNIX_EPOCH - whole } else { UNIX_EPOCH + whole };
            Timestamp(time + Duration::from_nanos(text(2).parse().unwrap())).into()
        }
        "decimal" => text(1).parse::<Decimal>().unwrap().into(),
        "uuid" => text(1).parse::<Uuid>().unwrap().into(),
        "objectId" => text(1).parse::<ObjectId>().unwrap().into(),
        "regex" => Regex { pattern: text(1).into(), options: text(2).into() }.into(),
        "extension" => Value::Ext(text(1).parse().unwrap(), Binary(bytes(2))),
        "array" => Vec::from_iter(parts[1..].iter().map(build)).into(),
        "object" => {
            let names = (1..parts.len()).step_by(2);
            Document::from_iter(names.map(|at| (text(at), build(&parts[at + 1])))).into()
        }
        _ => Value::Null,
    }
}

/// A timestamp has several encodings, so it is shown as the time that it stands for.
fn show(value: &Value) -> String {
    match value {
        Value::Ext(-1, _) => format!("{:?}", nexadb::from_value::<Timestamp>(value).unwrap()),
        Value::Array(items) => format!("{:?}", Vec::from_iter(items.iter().map(show))),
        Value::Document(fields) => {
            format!("{:?}", Vec::from_iter(fields.iter().map(|(name, it)| (name, show(it)))))
        }
        _ => format!("{value:?}"),
    }
}

fn outcome(result: Result<impl ToString>) -> String {
    result.map_or_else(|error| error.to_string(), |value| value.to_string())
}

#[tokio::test]
#[ignore = "run by Tests/roundtrip"]
async fn drive() {
    let client = Client::new(std::env::var("NEXA_ROUND_TRIP").unwrap().parse().unwrap()).unwrap();
    let [samples, stored, written, rewritten, results] =
        ["samples", "stored", "written", "rewritten", "results"]
            .map(|name| client.collection::<Document>(name));
    for sample in samples.find(doc! {}).to_vec().await.unwrap() {
        let (name, field) = (sample["_id"].as_str().unwrap(), sample["field"].as_str().unwrap());
        let (key, value) = (build(&sample["key"]), build(&sample["value"]));
        let argument = match &key {
            Value::Document(_) => Value::from(doc! {"_id": key.clone()}),
            _ => key.clone(),
        };
        let read = stored.get(&argument).await.unwrap().unwrap();
        let mut result = doc! {"_id": name, "built": show(&value), "read": show(&read[field])};
        let place = if field == "id" { "id" } else { "value" };
        let write = written.insert(&doc! {"_id": key, "name": name, (place): value}).await;
        result.insert("write", outcome(write.map(|_| "")));
        for operator in ["eq", "ne"] {
            let mut filter = doc! {"name": name};
            filter.insert(
                field,
                Document::from_iter([(format!("${operator}"), read[field].clone())]),
            );
            result.insert(operator, outcome(stored.count(filter).await));
        }
        let write_back =
            rewritten.replace_one(doc! {"_id": read["_id"].clone()}, &read).upsert(true).await;
        result.insert("write back", outcome(write_back.map(|_| "")));
        results.insert(&result).await.unwrap();
    }
}
