//! No call ignores a generated option, and the ObjectIds of a process ascend. `setters.rs` has the
//! other options.

use std::collections::BTreeSet;
use std::future::{Future, IntoFuture};
use std::pin::Pin;

use nexadb::model::{Durability, Effort, Metric, ReadConcern, TextMatch};
use nexadb::ErrorKind::Validation;
use nexadb::{
    doc, Binary, Document, ObjectId, Position, ReadPreference, RequestType, WriteConcern,
};

use crate::scripted::{scripted, Script};
use crate::support::fails;

#[path = "../../src/sequence.rs"]
mod sequence;

type Sending = Pin<Box<dyn Future<Output = nexadb::Result<()>>>>;

fn sending<T>(call: impl IntoFuture<Output = nexadb::Result<T>> + 'static) -> Sending {
    Box::pin(async move { call.await.map(drop) })
}

/// The fields of the request that a call sends, but for those that differ each time. `None`
/// if it is refused because an option does not apply.
async fn request(script: &Script, name: &str, call: Sending) -> Option<Document> {
    if call.await.is_err_and(|error| error.to_string().contains("does not apply")) {
        return None;
    }
    let requests = std::mem::take(&mut *script.requests.lock().unwrap());
    let background =
        [RequestType::Connect, RequestType::Status, RequestType::Ping, RequestType::Cancel];
    let mut requests =
        requests.into_iter().filter(|it| background.iter().all(|&kind| it.0 != kind as u8));
    let mut fields = requests.next().unwrap_or_else(|| panic!("{name} sent nothing")).1;
    fields.remove("op_id");
    fields.remove("timeout_ms");
    Some(fields)
}

/// Each `(builder, setter)` of the generated `request.rs`.
fn setters() -> BTreeSet<(&'static str, &'static str)> {
    let mut found = BTreeSet::new();
    let mut builder = "";
    for line in include_str!("../../src/request.rs").lines().map(str::trim) {
        if line.starts_with("//") || line.starts_with("use ") || !line.ends_with(';') {
            continue;
        }
        match (line.split_once('('), line.split_once(", ")) {
            (Some((setter, _)), _) => drop(found.insert((builder, setter))),
            (None, Some((name, _))) => builder = name,
            _ => {}
        }
    }
    found
}

#[tokio::test]
async fn every_option_of_every_call_changes_its_request_or_is_refused() {
    let (_, c, script) = scripted("").await;
    let mut cases: Vec<(&str, &str, &str, Sending, Sending)> = Vec::new();
    macro_rules! cases {
        ($builder:ident [$($call:expr),*] $setters:tt) => { $(cases!(@ $builder, $call, $setters);)* };
        (@ $builder:ident, $call:expr, [$($setter:ident($value:expr)),*]) => {$(
            let (plain, changed) = (sending($call), sending($call.$setter($value)));
            cases.push((stringify!($builder), stringify!($setter), stringify!($call), plain, changed));
        )*};
    }
    let (all, n, v) = (Document::default, || doc! {"n": 1}, &[1.0][..]);
    cases!(Create [c.insert(&n()), c.insert_and_get(&n())]
        [write_concern(WriteConcern::Majority), durability(Durability::Os), traceparent("00")]);
    cases!(Read [c.get("k")] [rev(true), include_vector(false), read_concern(ReadConcern::Local)]);
    cases!(MultiRead [c.get_many(&["k"])] [rev(true), include_vector(false)]);
    cases!(Update [c.update("k", n())] [upsert(true), if_match(7), rev(true), include_vector(false)]);
    cases!(Delete[c.delete("k")][if_match(7)]);
    cases!(BatchWrite [c.insert_many([n()]), c.put("k", &n())] [atomic(false), ordered(false), upsert(true)]);
    cases!(UpdateByFilter
        [c.update_one(all(), n()), c.update_many(all(), n()), c.replace_one(all(), &n()),
            c.find_one_and_update(all(), n()), c.find_one_and_replace(all(), &n())]
        [sort(n()), upsert(true), default_key(7), hint("none"), projection(n()), start_after("k"), rev(true),
            include_vector(false), collation(Default::default()), any_order(true)]);
    cases!(DeleteByFilter [c.delete_one(all()), c.delete_many(all()), c.find_one_and_delete(all())]
        [sort(n()), hint("none"), projection(n()), start_after("k"), rev(true),
            include_vector(false), collation(Default::default()), any_order(true)]);
    cases!(Query [c.find(all()), c.find_one(all()), c.find(all()).to_vec(), c.find(all()).page(1, None)]
        [filter(n()), sort(n()), limit(7), skip(7), projection(n()), hint("none"), batch_size(7),
            rev(true), include_vector(false), collation(Default::default())]);
    cases!(Count [c.count(all())] [filter(n()), hint("none"), collation(Default::default())]);
    cases!(Distinct [c.distinct::<i64>("n")] [filter(n()), limit(7), hint("none"), collation(Default::default())]);
    cases!(Aggregate [c.aggregate::<Document>([])] [hint("none"), batch_size(7), collation(Default::default()), any_order(true)]);
    cases!(Materialize [c.materialize([])] [hint("none"), collation(Default::default()), any_order(true)]);
    cases!(VectorSearch [c.vector_search(v), c.vector_search_like("k"), c.vector_search_many(&[v])]
        [limit(7), skip(7), filter(n()), field("v"), metric(Metric::Dot), min_score(7.0),
            effort(Effort::Fast), exact(true), projection(n()), rev(true), include_vector(false)]);
    cases!(TextSearch [c.text_search("mug")]
        [limit(7), skip(7), filter(n()), match_mode(TextMatch::All), min_score(7.0),
            highlight(Default::default()), projection(n()), rev(true), include_vector(false)]);
    cases!(HybridSearch [c.hybrid_search("mug", v)]
        [limit(7), skip(7), filter(n()), match_mode(TextMatch::All), field("v"), metric(Metric::Dot),
            effort(Effort::Fast), exact(true), weights(Default::default()), candidates(7),
            rank_constant(7), highlight(Default::default()), projection(n()), rev(true),
            include_vector(false)]);
    cases!(Explain[c.vector_search(v).explain()][check(true)]);
    cases!(CreateIndex [c.create_index(n())]
        [name("i"), unique(true), sparse(true), filter(n()), expire_after(7),
            vector(Default::default()), text(Default::default()), collation(Default::default())]);

    let mut untested = setters();
    untested
        .retain(|(builder, _)| crate::calls::BUILDERS.split_whitespace().all(|it| it != *builder));
    assert!(untested.contains(&("Query", "limit")));
    for (builder, setter, call, plain, changed) in cases {
        untested.remove(&(builder, setter));
        let plain = request(&script, call, plain).await;
        assert!(plain.is_some(), "{call} is refused");
        assert_ne!(plain, request(&script, setter, changed).await, "{call} ignores {setter}");
    }
    assert_eq!(untested, BTreeSet::new(), "add these to the cases");
}

#[tokio::test]
async fn an_option_without_effect_is_an_error() {
    let (client, c, script) = scripted("readConcern=linearizable").await;
    let (n, nearest) = (|| doc! {"n": 1}, ReadPreference::Nearest);
    let drop = client.command::<Document>(RequestType::DropCollection, doc! {"collection": "c"});
    let watch = c.watch().resume_after(Binary(vec![7])).after(Position { epoch: 1, lsn: 7 });
    for (option, call) in [
        ("ordered", sending(c.insert_many([n()]).ordered(false))),
        ("projection", sending(c.delete_many(n()).projection(n()))),
        ("filters", sending(c.find(n()).filter(doc! {}))),
        ("limit", sending(c.find_one(n()).limit(7))),
        ("batch_size", sending(c.find(n()).batch_size(1).to_vec())),
        ("read_preference", sending(drop.read_preference(nearest))),
        ("after", sending(watch)),
    ] {
        fails(call.await, Validation, option);
    }
    let reading = || client.transaction().read_only();
    for (option, transaction) in [
        ("durability", reading().durability(Durability::Os)),
        ("write_concern", reading().write_concern(WriteConcern::Majority)),
        ("read_preference", reading().read_preference(nearest)),
    ] {
        fails(transaction.run(|_| async { Ok(()) }).await, Validation, option);
    }
    let is_background =
        |kind| [RequestType::Connect as u8, RequestType::Status as u8].contains(&kind);
    assert!(script.requests.lock().unwrap().iter().all(|it| is_background(it.0)));
}

#[test]
fn object_ids_ascend_across_threads() {
    let generate = || ObjectId::generate().to_string();
    let first = generate();
    let threads =
        [(); 4].map(|()| std::thread::spawn(move || Vec::from_iter((0..5000).map(|_| generate()))));
    let mut all = BTreeSet::new();
    for ids in threads.map(|thread| thread.join().unwrap()) {
        assert!(first < ids[0] && ids.is_sorted());
        all.extend(ids);
    }
    assert_eq!(all.len(), 20_000);
}

#[test]
fn object_ids_ascend_when_the_counter_wraps_or_the_clock_is_set_back() {
    let sequence = sequence::Sequence::new(0xff_fffe);
    let expected = [0x09ff_fffe, 0x09ff_ffff, 0x0a00_0000, 0x0a00_0001, 0x0bff_fffe];
    assert_eq!([9, 9, 9, 5, 11].map(|seconds| sequence.next(seconds)), expected);
}

#[test]
fn a_forked_process_has_other_object_ids_than_its_parent_and_siblings() {
    let value = |client_pid| sequence::process_value([1, 2, 3, 4, 5], 100, client_pid);
    assert_eq!(value(0), value(100));
    assert!(value(100) != value(101) && value(101) != value(102) && value(100) != value(102));
}
