//! Runs `clients/conformance/cases.json` against a node.

use std::future::Future;
use std::pin::Pin;

use nexadb::model::BatchError;
use nexadb::{doc, from_value, Client, Document, Error, Operation};
use nexadb::{BatchResult, BulkWriteError, BulkWriteResult, Collection, ErrorKind, WriteModel};
use nexadb::{ChangeEvent, Result, Transaction, UpdateResult, Value, Vector};

use crate::harness::hexadecimal;
use crate::support::{client, conformance, unique};

/// Replaces the notations of the file with the values that they stand for.
fn expand(value: &Value, saved: &Document) -> Value {
    let map = match value {
        Value::String(name) if name == "$c" || name == "$d" => return saved[name].clone(),
        Value::Array(items) => {
            return Vec::from_iter(items.iter().map(|it| expand(it, saved))).into()
        }
        Value::Document(map) => map,
        _ => return value.clone(),
    };
    let (name, inner) = map.iter().next().unwrap_or(("", value));
    let (text, count) = (inner.as_str().unwrap_or_default(), inner.as_u64().unwrap_or_default());
    match (name, inner.as_array()) {
        ("$int", _) => text.parse().map_or_else(|_| Value::UInt(text.parse().unwrap()), Value::Int),
        ("$float", _) => Value::Float(text.parse().unwrap()),
        ("$bin", _) => hexadecimal(inner).into(),
        ("$vector", _) => from_value::<Vector>(inner).unwrap().into(),
        ("$repeat", Some([Value::String(text), Value::Int(n)])) => text.repeat(*n as usize).into(),
        ("$nest", _) => (0..count).fold(Value::Int(1), |inner, _| doc! {"a": inner}.into()),
        ("$documents", _) => Vec::from_iter((0..count).map(|n| doc! {"n": n})).into(),
        ("$ref", _) => saved[text].clone(),
        _ => Document::from_iter(map.iter().map(|(name, it)| (name, expand(it, saved)))).into(),
    }
}

fn holds(expected: &Value, actual: &Value) -> bool {
    let items = actual.as_array();
    let has = |one: &Value| items.is_some_and(|items| items.iter().any(|item| holds(one, item)));
    let like = |fields: &Document| {
        fields.iter().all(|(name, field)| match actual.as_document().and_then(|it| it.get(name)) {
            Some(value) => holds(field, value),
            None => actual.as_document().is_some() && field["$absent"] == Value::Bool(true),
        })
    };
    match (expected, actual) {
        (Value::Document(map), _) => match map.iter().next() {
            Some(("$any", _)) => *actual != Value::Null,
            Some(("$like", Value::Document(fields))) => like(fields),
            Some(("$near", near)) => {
                (actual.as_f64().unwrap() - near.as_f64().unwrap()).abs() < 1e-5
            }
            Some(("$count", count)) => items.map(|items| items.len() as u64) == count.as_u64(),
            Some(("$unordered", Value::Array(all))) => {
                items.unwrap().len() == all.len() && all.iter().all(has)
            }
            Some(("$contains", Value::Array(all))) => all.iter().all(has),
            Some(("$lacks", Value::Array(all))) => items.is_some() && !all.iter().any(has),
            _ => {
                actual.as_document().is_some_and(|it| it.iter().len() == map.iter().len())
                    && like(map)
            }
        },
        (Value::Array(all), Value::Array(items)) => {
            all.len() == items.len() && all.iter().zip(items).all(|(one, item)| holds(one, item))
        }
        (Value::Float(left), Value::Float(right)) => left.to_bits() == right.to_bits(),
        _ => expected == actual,
    }
}

/// Applies the setter of each option that a step has.
macro_rules! options {
    ($builder:expr, $step:expr, $($name:literal => $setter:ident),*) => {{
        let mut builder = $builder;
        $(if let Some(value) = $step.get($name) {
            builder = builder.$setter(from_value(value).unwrap());
        })*
        builder
    }};
}

pub fn map(value: &Value) -> Document {
    value.as_document().cloned().unwrap_or_default()
}

fn counts(result: UpdateResult) -> Value {
    let mut counts = doc! {"matched": result.matched, "modified": result.modified};
    result.upserted_id.and_then(|id| counts.insert("upsertedId", id));
    counts.into()
}

fn operation(fields: &Value) -> Operation {
    let (key, data) = (fields["key"].as_str().unwrap_or_default(), &map(&fields["data"]));
    let operation = match fields["op"].as_str().unwrap() {
        "create" => Operation::insert(data),
        "put" => Operation::put(key, data),
        "update" => Operation::update(key, map(&fields["updates"])),
        _ => Operation::delete(key),
    };
    options!(operation, map(fields), "upsert" => upsert, "filters" => guard)
}

/// An error, and the partial result that it carries or null.
#[derive(Debug)]
pub struct Failure(pub Error, pub Value);

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        let partial = error.batch_result().map_or(Value::Null, batch_fields);
        Self(error, partial)
    }
}

impl From<BulkWriteError> for Failure {
    fn from(failure: BulkWriteError) -> Self {
        let partial = bulk_write_fields(&failure.result);
        Self(failure.into(), partial)
    }
}

fn error_fields(errors: &[BatchError]) -> Vec<Document> {
    Vec::from_iter(errors.iter().map(|it| doc! {"index": it.index, "code": &it.code}))
}

fn batch_fields(result: &BatchResult) -> Value {
    let errors = error_fields(&result.errors);
    doc! {"ids": result.ids.clone(), "count": result.count, "errors": errors}.into()
}

fn bulk_write_fields(result: &BulkWriteResult) -> Value {
    Value::from(doc! {
        "inserted": result.inserted_ids.len(), "matched": result.matched,
        "modified": result.modified, "deleted": result.deleted,
        "errors": error_fields(&result.errors),
    })
}

fn model(fields: &Value) -> WriteModel {
    match fields["op"].as_str().unwrap() {
        "insertOne" => WriteModel::insert_one(&fields["data"]),
        "updateOne" => WriteModel::update_one(map(&fields["filters"]), map(&fields["updates"])),
        _ => WriteModel::delete_one(map(&fields["filters"])),
    }
}

pub async fn bulk(c: &Collection, step: &Document) -> Result<Value> {
    let size = step["batchSize"].as_u64().unwrap_or(1000) as usize;
    let mut writer = c.bulk_writer().batch_limits(size, 1 << 20);
    for document in step["documents"].as_array().unwrap_or_default() {
        writer.insert(&map(document)).await?;
    }
    for _ in 0..step["times"].as_u64().unwrap_or(1) {
        for fields in step["operations"].as_array().unwrap_or_default() {
            writer.write(operation(fields)).await?;
        }
    }
    writer.flush().await.map(|()| writer.acknowledged().into())
}

pub async fn perform(
    client: &Client,
    tx: Option<&Transaction>,
    mut step: Document,
) -> Result<Value, Failure> {
    if let Value::String(path) = step["sort"].clone() {
        step.insert(
            "sort",
            doc! {(path.trim_start_matches('-')): if path.starts_with('-') { -1 } else { 1 }},
        );
    }
    let (op, name) =
        (step["op"].as_str().unwrap(), step["collection"].as_str().unwrap_or_default());
    let c = match (tx, step["database"].as_str()) {
        (Some(tx), Some(database)) => tx.database(database).collection(name),
        (Some(tx), None) => tx.collection::<Document>(name),
        (None, Some(database)) => client.database(database).collection(name),
        (None, None) => client.collection(name),
    };
    let (key, documents) = (&step["key"], step["documents"].as_array());
    let (filter, updates, data) =
        (map(&step["filters"]), map(&step["updates"]), &map(&step["data"]));
    let query = || {
        options!(c.find(map(&step["filters"])), step, "sort" => sort, "limit" => limit,
            "skip" => skip, "projection" => projection, "batchSize" => batch_size)
    };
    Ok(match op {
        "ping" => client.ping().await.map(|()| Value::Null)?,
        "create" => c.insert_and_get(data).await?.into(),
        "get" => c.get(key).await?.into(),
        "update" => {
            options!(c.update(key, updates), step, "upsert" => upsert, "ifMatch" => if_match)
                .await?
                .into()
        }
        "delete" => c.delete(key).await?.into(),
        "query" => query().to_vec().await?.into(),
        "find" => {
            let (mut cursor, mut found) = (query().await?, Vec::new());
            while Some(found.len() as u64) != step["take"].as_u64() {
                let Some(document) = cursor.try_next().await? else { break };
                found.push(document);
            }
            found.into()
        }
        "count" => c.count(filter).await?.into(),
        "updateOne" | "updateMany" | "replaceOne" => {
            let request = match op {
                "updateOne" => c.update_one(filter, updates),
                "updateMany" => c.update_many(filter, updates),
                _ => c.replace_one(filter, data),
            };
            counts(options!(request, step, "sort" => sort, "upsert" => upsert).await?)
        }
        "deleteOne" => options!(c.delete_one(filter), step, "sort" => sort).await?.into(),
        "deleteMany" => c.delete_many(filter).await?.into(),
        "findOneAndUpdate" | "findOneAndReplace" => {
            let mut request = match op {
                "findOneAndUpdate" => c.find_one_and_update(filter, updates),
                _ => c.find_one_and_replace(filter, data),
            };
            if step["return"].as_str() == Some("after") {
                request = request.return_after();
            }
            options!(request, step, "sort" => sort, "upsert" => upsert, "projection" => projection)
                .await?
                .into()
        }
        "findOneAndDelete" => {
            options!(c.find_one_and_delete(filter), step, "sort" => sort).await?.into()
        }
        "distinct" => {
            c.distinct::<Value>(step["field"].as_str().unwrap()).filter(filter).await?.into()
        }
        "pages" => {
            let (mut pages, mut token) = (Vec::new(), None);
            loop {
                let page = query().page(step["size"].as_u64().unwrap(), token.as_ref()).await?;
                let keys = Vec::from_iter(page.documents.iter().map(|it| it["_id"].clone()));
                pages.extend((!keys.is_empty()).then_some(keys));
                token = page.next;
                if token.is_none() {
                    break pages.into();
                }
            }
        }
        "batch" => {
            let request = match documents {
                Some(documents) => c.insert_many(documents.iter().map(map)),
                None => c.batch(step["operations"].as_array().unwrap().iter().map(operation)),
            };
            batch_fields(&options!(request, step, "atomic" => atomic, "ordered" => ordered).await?)
        }
        "bulk" => bulk(&c, &step).await?,
        "bulkWrite" => {
            let request = c.bulk_write(step["operations"].as_array().unwrap().iter().map(model));
            bulk_write_fields(&options!(request, step, "ordered" => ordered).await?)
        }
        "vectorSearch" => {
            let request = match step["like"].as_str() {
                Some(key) => c.vector_search_like(key),
                None => c.vector_search(&from_value::<Vector>(&step["vector"])?.0),
            };
            let found = options!(request, step, "limit" => limit, "skip" => skip,
                "filters" => filter, "metric" => metric, "exact" => exact,
                "projection" => projection)
            .await?;
            Vec::from_iter(
                found
                    .into_iter()
                    .map(|it| doc! {"id": it.id, "score": it.score, "document": it.document}),
            )
            .into()
        }
        "getMany" => {
            let mut pipeline = c.pipeline();
            step["keys"].as_array().unwrap().iter().for_each(|key| _ = pipeline.get(key));
            pipeline.execute().await?.collect::<Result<Vec<_>>>()?.into()
        }
        "aggregate" => {
            let stages = step["pipeline"].as_array().unwrap().iter().map(map);
            c.aggregate::<Document>(stages).to_vec().await?.into()
        }
        "textSearch" => {
            let found = c.text_search(step["text"].as_str().unwrap()).await?;
            Vec::from_iter(found.into_iter().map(|it| it.id)).into()
        }
        "createIndex" => {
            c.create_index(doc! {(step["field"].as_str().unwrap()): 1}).await?.name.into()
        }
        "listCollections" => client.default_database().list_collections().await?.into(),
        "createCollection" => {
            options!(c.create(), step, "beforeImages" => before_images).await?;
            Value::Null
        }
        "createVectorIndex" => {
            let index =
                doc! {"metric": step["metric"].clone(), "dimensions": step["dimensions"].clone()};
            c.create_index(doc! {"vector": 1}).vector(from_value(&index.into())?).await?;
            Value::Null
        }
        "hasConsumer" => {
            let consumers = client.default_database().list_consumers().await?;
            consumers.iter().any(|it| it.name == name).into()
        }
        "dropConsumer" => client.default_database().drop_consumer(name).await?.into(),
        "dropCollection" => c.drop().await.map(|()| Value::Null)?,
        _ => panic!("unknown op {op}"),
    })
}

pub fn event_fields(event: ChangeEvent<Document>) -> Document {
    let name = |variant: String| variant[..1].to_lowercase() + &variant[1..];
    let update = event.update.unwrap_or_default();
    let sizes = update.truncated_arrays.iter();
    let sizes = sizes.map(|it| (it["field"].as_str().unwrap(), it["newSize"].clone()));
    let fields = doc! {
        "operation": name(format!("{:?}", event.operation)), "key": event.key_value,
        "document": event.document, "before": event.before,
        "cause": event.cause.map(|it| name(format!("{it:?}"))),
        "updatedFields": update.updated_fields, "removedFields": update.removed_fields,
        "truncatedArrays": Document::from_iter(sizes),
    };
    let empty = [Value::Null, doc! {}.into(), Value::Array(Vec::new())];
    let present = fields.iter().filter(|(_, value)| !empty.contains(value));
    Document::from_iter(present.map(|(name, value)| (name, value.clone())))
}

async fn watch(client: &Client, step: Document, saved: &mut Document) -> Result<Value> {
    let name = expand(&step["collection"], saved);
    let name = name.as_str().unwrap();
    let mut request = options!(client.collection(name).watch(), step,
        "filters" => filter, "projection" => projection, "live" => live);
    if let Some(operations) = step.get("operations") {
        request = request.operations(&from_value::<Vec<_>>(operations)?);
    }
    if step["consumer"] == true.into() {
        request = request.consumer(name);
    }
    let (mut changes, mut events) = (request.await?, Vec::new());
    while step["live"] == true.into() && events.last() != Some(&doc! {"operation": "ready"}) {
        events.push(event_fields(changes.try_next().await?.unwrap()));
    }
    if let Some(steps) = step.get("steps") {
        run(client, None, steps, saved).await;
    }
    while Some(events.len() as u64) < step["take"].as_u64() {
        events.push(event_fields(changes.try_next().await?.unwrap()));
    }
    if step["ack"] == true.into() {
        changes.ack().await?;
    }
    Ok(events.into())
}

fn run<'a>(
    client: &'a Client,
    tx: Option<&'a Transaction>,
    steps: &'a Value,
    saved: &'a mut Document,
) -> Pin<Box<dyn Future<Output = ()> + 'a>> {
    Box::pin(async move {
        for step in steps.as_array().unwrap() {
            let result = match step["op"].as_str().unwrap() {
                "repeat" => {
                    for _ in 0..step["times"].as_u64().unwrap() {
                        run(client, tx, &step["steps"], saved).await;
                    }
                    continue;
                }
                "withCursors" => {
                    let name = expand(&step["collection"], saved);
                    let c = client.collection::<Document>(name.as_str().unwrap());
                    let mut held = Vec::new();
                    for _ in 0..step["count"].as_u64().unwrap() {
                        held.push(c.find(doc! {}).batch_size(1).await.unwrap());
                    }
                    run(client, tx, &step["steps"], saved).await;
                    continue;
                }
                "concurrently" => {
                    let tasks = tokio::task::LocalSet::new();
                    let spawn = |_| {
                        let (client, steps, mut saved) =
                            (client.clone(), step["steps"].clone(), saved.clone());
                        tasks.spawn_local(
                            async move { run(&client, None, &steps, &mut saved).await },
                        )
                    };
                    for task in Vec::from_iter((0..step["times"].as_u64().unwrap()).map(spawn)) {
                        tasks.run_until(task).await.unwrap();
                    }
                    continue;
                }
                "transaction" => {
                    let (builder, saved) = (client.transaction(), &*saved);
                    let builder =
                        if step["readOnly"] == true.into() { builder.read_only() } else { builder };
                    builder
                        .run(|tx| async move {
                            run(client, Some(&tx), &step["steps"], &mut saved.clone()).await;
                            Ok::<_, Failure>(Value::Null)
                        })
                        .await
                }
                "watch" => watch(client, map(step), saved).await.map_err(Failure::from),
                _ => perform(client, tx, map(&expand(step, saved))).await,
            };
            let (fields, wanted) = (map(step), &step["error"]);
            let is_expected = match &result {
                Ok(value) => {
                    *wanted == Value::Null
                        && fields.get("expect").is_none_or(|it| holds(&expand(it, saved), value))
                }
                Err(Failure(error, partial)) => {
                    let is_kind = |kind: &str| match kind {
                        "BulkWrite" => error.kind() == ErrorKind::IncompleteWrite,
                        _ => kind == format!("{:?}", error.kind()),
                    };
                    *wanted != Value::Null
                        && wanted["kind"].as_str().is_none_or(is_kind)
                        && map(wanted).get("result").is_none_or(|it| holds(it, partial))
                        && wanted["code"].as_str().is_none_or(|code| error.code() == Some(code))
                        && error
                            .to_string()
                            .contains(wanted["mentions"].as_str().unwrap_or_default())
                }
            };
            assert!(is_expected, "{:?}: {fields:?} returned {result:?}", saved["name"]);
            if let (Some(name), Ok(value)) = (step["save"].as_str(), &result) {
                saved
                    .insert(name, step["path"].as_str().map_or(value, |path| &value[path]).clone());
            }
        }
    })
}

#[tokio::test]
async fn every_shared_case_passes() {
    let client = client("");
    for case in conformance("cases.json") {
        let mut saved = doc! {"name": case["name"].clone(), "$c": unique("c"), "$d": unique("d")};
        run(&client, None, &case["steps"], &mut saved).await;
    }
}
