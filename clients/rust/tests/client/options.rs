//! No call ignores a generated option, and the ObjectIds of a process ascend. `setters.rs` has the
//! other options.

use std::collections::BTreeSet;
use std::future::{Future, IntoFuture};
use std::pin::Pin;

use nexadb::model::{Durability, Effort, Metric, ReadConcern, TextMatch};
use nexadb::{doc, Binary, Document, ObjectId, ReadPreference, RequestType, WriteConcern};

use crate::scripted::{scripted, Script};
use crate::support::warnings;

#[path = "../../src/sequence.rs"]
mod sequence;

type Sending = Pin<Box<dyn Future<Output = ()>>>;

/// Whether the call succeeds does not matter here.
fn sending(call: impl IntoFuture + 'static) -> Sending {
    Box::pin(async move { drop(call.await) })
}

/// The fields of the request that a call sends, but for those that differ each time.
async fn request(script: &Script, name: &str, call: Sending) -> Document {
    call.await;
    let requests = std::mem::take(&mut *script.requests.lock().unwrap());
    let background =
        [RequestType::Connect, RequestType::Status, RequestType::Ping, RequestType::Cancel];
    let mut requests =
        requests.into_iter().filter(|it| background.iter().all(|&kind| it.0 != kind as u8));
    let mut fields = requests.next().unwrap_or_else(|| panic!("{name} sent nothing")).1;
    fields.remove("op_id");
    fields.remove("timeout_ms");
    fields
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
async fn every_option_of_every_call_changes_its_request() {
    let (client, c, script) = scripted("").await;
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
        [sort(n()), upsert(true), hint("none"), projection(n()), start_after("k"), rev(true),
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
    cases!(CreateCollection [c.create()] [dimensions(7), validator(n()), validation_level("strict"), before_images(true)]);
    cases!(AlterCollection [c.alter()] [validator(n()), validation_level("strict"), before_images(true)]);
    cases!(CreateConsumer [client.default_database().create_consumer("n")] [resume_after(Binary(vec![7])), live(true)]);
    cases!(ListChannels[c.list_channels()][limit(7)]);
    cases!(RenameCollection [c.rename("d")] [to_database("d"), drop_target(true)]);
    cases!(CreateIndex [c.create_index(n())]
        [name("i"), unique(true), sparse(true), filter(n()), expire_after(7),
            vector(Default::default()), text(Default::default()), collation(Default::default())]);

    let mut untested = setters();
    assert!(untested.contains(&("Query", "limit")));
    for (builder, setter, call, plain, changed) in cases {
        untested.remove(&(builder, setter));
        let plain = request(&script, call, plain).await;
        assert_ne!(plain, request(&script, setter, changed).await, "{call} ignores {setter}");
    }
    assert_eq!(untested, BTreeSet::new(), "add these to the cases");
}

#[tokio::test]
async fn an_option_without_effect_is_logged_once() {
    warnings();
    let (client, c, _) = scripted("").await;
    for _ in 0..2 {
        sending(c.insert_many([doc! {}]).ordered(false)).await;
        sending(c.delete_many(doc! {}).projection(doc! {"n": 1})).await;
        sending(c.find(doc! {"n": 1}).filter(doc! {}).batch_size(1).to_vec()).await;
        let transaction = client.transaction().read_only().durability(Durability::Os);
        transaction.run(|_| async { Ok::<_, nexadb::Error>(()) }).await.unwrap();
    }
    let (linearizable, _, _) = scripted("readConcern=linearizable").await;
    for _ in 0..2 {
        let drop =
            client.command::<Document>(RequestType::DropCollection, doc! {"collection": "c"});
        sending(drop.read_preference(ReadPreference::Nearest)).await;
        let transaction = linearizable.transaction().read_only();
        let transaction = transaction.read_preference(ReadPreference::Nearest);
        transaction.run(|_| async { Ok::<_, nexadb::Error>(()) }).await.unwrap();
    }
    for reason in ["the request is a write", "the client's read concern is linearizable"] {
        let warning = format!("the option read_preference has no effect: {reason}");
        assert_eq!(warnings().iter().filter(|it| **it == warning).count(), 1);
    }
    // Another test may cause the same warning, and log it a moment later.
    for option in ["ordered", "projection", "filters", "batch_size", "durability"] {
        let start = format!("the option {option} has no effect");
        let count = || warnings().iter().filter(|it| it.starts_with(&start)).count();
        crate::support::eventually!(count() > 0);
        assert_eq!(count(), 1, "{option}");
    }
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
