//! Databases that move between clusters. Each test has its own database on two shared nodes.

use std::future::Future;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::sync::LazyLock;
use std::time::Duration;

use nexadb::model::TextIndex;
use nexadb::{doc, ChangeStream, Client, Collection, Document, Error, ErrorKind, Operation};
use nexadb::{OperationType, Position, RequestType, Result, Value, Vector};

use crate::faults::proxy;
use crate::scripted::{greeting, scripted};
use crate::support::{client_of, eventually, fails, launch, unique, Node};
use crate::transactions::{increment, run, Body};

static SOURCE: LazyLock<Node> = LazyLock::new(|| Node::create().start(&[]));
static TARGET: LazyLock<Node> = LazyLock::new(|| Node::create().start(&[]));

const PATIENT: &str = "timeoutMS=90000&serverSelectionTimeoutMS=90000";

/// A database on the source, whose collection `c` has a counter at 0.
struct Shop {
    name: String,
    target: String,
}

impl Shop {
    async fn new() -> Self {
        let shop = Self { name: unique("shop"), target: TARGET.address.clone() };
        shop.c().put("counter", &doc! {"n": 0}).await.unwrap();
        shop
    }

    fn client_at(&self, address: &str, options: &str) -> Client {
        client_of(&format!("{address}/{}", self.name), options)
    }

    /// A new client that knows only the source.
    fn client(&self) -> Client {
        self.client_at(&SOURCE.address, PATIENT)
    }

    fn c(&self) -> Collection {
        self.client().collection("c")
    }

    async fn run_move(&self, from: &str, to: &str) {
        let arguments = ["move", &self.name, "--host", from, "--to", to].map(String::from);
        tokio::task::spawn_blocking(move || launch("run", &arguments)).await.unwrap();
    }

    async fn leave(&self) {
        self.run_move(&SOURCE.address, &self.target).await;
    }

    async fn come_back(&self) {
        self.run_move(&self.target, &SOURCE.address).await;
    }
}

async fn add_one(c: &Collection) -> Result<()> {
    c.update("counter", doc! {"$inc": {"n": 1}}).await.map(drop)
}

async fn counter(c: &Collection) -> u64 {
    c.get("counter").await.unwrap().unwrap()["n"].as_u64().unwrap()
}

/// The counter in the next event; `None` for an event without a document.
async fn next(stream: &mut ChangeStream<Document>) -> Option<u64> {
    let event = tokio::time::timeout(Duration::from_secs(90), stream.try_next()).await.unwrap();
    event.unwrap().unwrap().document?["n"].as_u64()
}

async fn call(kind: usize, client: &Client, database: Option<&str>) -> Result<()> {
    let db = database.map_or(client.default_database(), |name| client.database(name));
    let collection =
        |name| -> Collection { database.map_or(client.collection(name), |_| db.collection(name)) };
    let (c, notes) = (collection("c"), collection("notes"));
    match kind {
        0 => assert!(c.get("counter").await?.is_some()),
        1 => add_one(&c).await?,
        2 => {
            let (mut cursor, mut count) = (notes.find(doc! {}).batch_size(1).await?, 0);
            while cursor.try_next().await?.is_some() {
                count += 1;
            }
            assert_eq!(count, 5);
        }
        3 => {
            let rows: Vec<Document> = notes.aggregate([doc! {"$count": "n"}]).to_vec().await?;
            assert_eq!(rows[0]["n"].as_u64(), Some(5));
        }
        4 => assert_eq!(notes.text_search("mug").await?.len(), 5),
        5 => assert_eq!(notes.vector_search(&[1.0, 0.0]).await?.len(), 5),
        6 => assert_eq!(db.list_collections().await?, ["c", "notes"]),
        7 => drop(c.create_index(doc! {"n": 1}).await?),
        8 => assert_eq!(notes.update_many(doc! {}, doc! {"seen": true}).await?.matched, 5),
        9 => {
            let mut writer = c.bulk_writer();
            writer.write(Operation::update("counter", doc! {"$inc": {"n": 1}})).await?;
            writer.flush().await?;
        }
        10 => {
            let mut found = c.pipeline().get("none").get("counter").execute().await?;
            assert!(found.nth(1).unwrap()?.is_some());
        }
        11 => {
            let mut channel = c.channel("feed").await?;
            channel.write(Operation::update("counter", doc! {"$inc": {"n": 1}}))?;
            channel.advance("1").await?;
            channel.close().await?;
        }
        12 | 13 => {
            let builder = client.transaction();
            let builder = if kind == 13 { builder.read_only() } else { builder };
            let function = |tx: nexadb::Transaction| async move {
                let c = database.map_or(tx.collection("c"), |it| tx.database(it).collection("c"));
                match kind {
                    12 => increment(c).await,
                    _ => c.get("counter").await.map(|found| assert!(found.is_some())),
                }
            };
            builder.run(function).await?;
        }
        _ => assert!(next(&mut c.watch().live(true).await?).await.is_some()),
    }
    Ok(())
}

#[tokio::test]
async fn every_kind_of_operation_follows() {
    let shop = Shop::new().await;
    let notes: Collection = shop.client().collection("notes");
    let note = || doc! {"body": "red mug", "vector": Vector(vec![1.0, 0.0])};
    notes.insert_many((0..5).map(|_| note())).await.unwrap();
    notes.create_index(doc! {"body": "text"}).text(TextIndex::default()).await.unwrap();
    shop.leave().await;
    for kind in 0..15 {
        let by_name = client_of(&SOURCE.address, PATIENT);
        for (client, database) in [(shop.client(), None), (by_name, Some(&*shop.name))] {
            // The first call is redirected, and the second is routed.
            for _ in 0..2 {
                call(kind, &client, database).await.unwrap();
            }
            client.transaction().run(|_| async { Ok::<_, Error>(()) }).await.unwrap();
            assert!(!client.list_databases().await.unwrap().contains(&shop.name));
            client.close();
            fails(call(kind, &client, database).await, ErrorKind::Closed, "");
        }
    }
    assert_eq!(counter(&shop.c()).await, 16);
}

#[tokio::test]
async fn work_is_exact_there_and_back() {
    let shop = Shop::new().await;
    let client = shop.client();
    let [c, accounts, feed] = ["c", "accounts", "feed"].map(|it| client.collection::<Document>(it));
    accounts.insert_many(["a", "b"].map(|key| doc! {"_id": key, "n": 0})).await.unwrap();
    let mut stream = c.watch().consumer("audit").await.unwrap();
    let mut live = shop.c().watch().live(true).await.unwrap();
    let mut channel = feed.channel("feed").batch_limits(1, 1 << 20).await.unwrap();
    let (counts, is_over) = (<[AtomicU64; 3]>::default(), AtomicBool::new(false));
    let goes_on = |index: usize| {
        counts[index].fetch_add(1, SeqCst);
        !is_over.load(SeqCst)
    };
    let counting = async { while add_one(&c).await.map(|()| goes_on(0)).unwrap() {} };
    let transferring = async {
        let transfer = |tx: nexadb::Transaction| async move {
            let accounts = tx.collection::<Document>("accounts");
            accounts.update("a", doc! {"$inc": {"n": -1}}).await?;
            accounts.update("b", doc! {"$inc": {"n": 1}}).await
        };
        while client.transaction().run(transfer).await.map(|_| goes_on(1)).unwrap() {}
    };
    let feeding = async {
        loop {
            channel.insert(&doc! {}).unwrap();
            channel.advance(&counts[2].load(SeqCst).to_string()).await.unwrap();
            if !goes_on(2) {
                break channel.close().await.unwrap();
            }
        }
    };
    let mut seen = 0;
    let moving = async {
        for step in 0..3 {
            match step {
                1 => shop.leave().await,
                2 => shop.come_back().await,
                _ => {}
            }
            let goals = counts.each_ref().map(|count| count.load(SeqCst) + 10);
            eventually!(counts.iter().zip(goals).all(|(count, goal)| count.load(SeqCst) >= goal));
            while seen < goals[0] {
                seen += 1;
                assert_eq!(next(&mut stream).await, Some(seen));
            }
            stream.ack().await.unwrap();
        }
        is_over.store(true, SeqCst);
    };
    tokio::join!(counting, transferring, feeding, moving);
    let [increments, transfers, records] = counts.map(AtomicU64::into_inner);
    for n in seen + 1..=increments {
        assert_eq!(next(&mut stream).await, Some(n));
    }
    assert_eq!((counter(&c).await, feed.count(doc! {}).await.unwrap()), (increments, records));
    for (key, balance) in [("a", -(transfers as i64)), ("b", transfers as i64)] {
        assert_eq!(accounts.get(key).await.unwrap().unwrap()["n"].as_i64(), Some(balance));
    }
    // The first matches are read while the counter runs, so they start at any value.
    let first = next(&mut live).await.unwrap();
    assert_eq!(live.try_next().await.unwrap().unwrap().operation, OperationType::Ready);
    for n in first + 1..=increments {
        assert_eq!(next(&mut live).await, Some(n));
    }
}

#[tokio::test]
async fn a_lagging_consumer_gets_every_change() {
    let shop = Shop::new().await;
    let (client, c) = (shop.client(), shop.c());
    client.default_database().create_consumer("mail").await.unwrap();
    add_one(&c).await.unwrap();
    shop.leave().await;
    add_one(&c).await.unwrap();
    shop.come_back().await;
    add_one(&c).await.unwrap();
    for n in 1..=3 {
        // Each change is read by a new stream, which starts at the acknowledged one.
        let mut stream = client.collection("c").watch().consumer("mail").await.unwrap();
        assert_eq!(next(&mut stream).await, Some(n));
        stream.ack().await.unwrap();
    }
}

/// Loses the response to an increment, and lets the client retry only after a change stream has
/// told it of the move.
async fn in_doubt<F: Future<Output = Result<()>>>(lost: RequestType, write: fn(Client) -> F) {
    let (shop, (address, faults)) = (Shop::new().await, proxy(&SOURCE.address).await);
    let client = shop.client_at(&address, PATIENT);
    let mut stream = client.collection("c").watch().await.unwrap();
    faults.refuses.store(true, SeqCst);
    faults.lose_response.store(lost as u8, SeqCst);
    let writing = async {
        write(client.clone()).await.unwrap();
        assert!(!faults.refuses.load(SeqCst));
    };
    let moving = async {
        assert_eq!(next(&mut stream).await, Some(1));
        shop.leave().await;
        shop.c().put("other", &doc! {"n": 7}).await.unwrap();
        assert_eq!(next(&mut stream).await, Some(7));
        faults.refuses.store(false, SeqCst);
    };
    tokio::join!(writing, moving);
    assert_eq!(counter(&client.collection("c")).await, 1);
}

#[tokio::test]
async fn a_write_in_doubt_stays_with_its_cluster() {
    in_doubt(RequestType::Update, |client| async move { add_one(&client.collection("c")).await })
        .await;
}

#[tokio::test]
async fn a_commit_in_doubt_stays_with_its_cluster() {
    let write = |client: Client| async move { run(client.transaction(), "c", &increment).await };
    in_doubt(RequestType::Commit, write).await;
}

async fn increment_both(client: &Client, first: &Shop, second: &Shop) -> Result<()> {
    let function = |tx: nexadb::Transaction| async move {
        add_one(&tx.database(&first.name).collection("c")).await?;
        add_one(&tx.database(&second.name).collection("c")).await
    };
    client.transaction().run(function).await
}

#[tokio::test]
async fn nothing_spans_clusters() {
    let (shop, follows, stays) = (Shop::new().await, Shop::new().await, Shop::new().await);
    shop.leave().await;
    follows.leave().await;
    for (first, second) in [(&shop, &stays), (&stays, &shop)] {
        let (client, names) = (shop.client(), format!("{:?} and {:?}", first.name, second.name));
        for _ in 0..2 {
            let result = increment_both(&client, first, second).await;
            assert_eq!(fails(result, ErrorKind::Server, &names).code(), Some("UNSUPPORTED"));
        }
    }
    let rename = |from: &Shop, to: &Shop| from.c().rename("other").to_database(&to.name);
    fails(rename(&shop, &stays).await, ErrorKind::Server, "cannot span clusters");
    fails(rename(&stays, &shop).await, ErrorKind::Moved, &shop.name);
    let renamed = doc! {"database": &*shop.name, "to": unique("shop")};
    let result = shop.client().command::<Document>(RequestType::RenameDatabase, renamed).await;
    fails(result, ErrorKind::Server, "cannot span clusters");
    let watch = shop.c().watch().after(Position { epoch: 0, lsn: 1 });
    fails(watch.await, ErrorKind::Server, "position");
    // The client has yet to learn that the second database is on the same cluster.
    increment_both(&shop.client(), &shop, &follows).await.unwrap();
    for (each, count) in [(&shop, 1), (&follows, 1), (&stays, 0)] {
        assert_eq!(counter(&each.c()).await, count);
    }
    rename(&shop, &follows).await.unwrap();
}

#[tokio::test]
async fn a_cluster_may_have_two_names() {
    let (shop, stays) = (Shop::new().await, Shop::new().await);
    let client = shop.client_at(&proxy(&SOURCE.address).await.0, PATIENT);
    let c = client.collection("c");
    shop.leave().await;
    assert_eq!(counter(&c).await, 0);
    shop.come_back().await;
    increment_both(&client, &shop, &stays).await.unwrap();
    increment_both(&client, &stays, &shop).await.unwrap();
    assert_eq!(counter(&c).await, 2);
    c.rename("other").to_database(&stays.name).await.unwrap();
}

/// A directory knows where a database is without having had it, so it has no position.
#[tokio::test]
async fn a_redirect_from_a_directory_is_remembered() {
    use RequestType::{BatchWrite, CreateDatabase, SubscribeChanges};
    let cases = [
        (BatchWrite, false),
        (BatchWrite, true),
        (CreateDatabase, false),
        (SubscribeChanges, false),
    ];
    for generations in [&[0][..], &[3], &[2, 0]] {
        for (kind, is_in_transaction) in cases {
            let shop = Shop { name: unique("shop"), target: TARGET.address.clone() };
            let (mut address, mut directories) = (shop.target.clone(), Vec::new());
            for generation in generations.iter().rev() {
                let (client, _, script) = scripted("").await;
                let moved = doc! {
                    "code": "MOVED", "database": &*shop.name, "cluster": vec![address],
                    "generation": *generation,
                };
                script.respond(kind, [moved]);
                address = client.options().hosts[0].to_string();
                directories.push(script);
            }
            let client = shop.client_at(&address, PATIENT);
            let put = |c: Collection| -> Body<'static> {
                Box::pin(async move { c.put("counter", &doc! {"n": 1}).await.map(drop) })
            };
            match kind {
                CreateDatabase => client.default_database().create().await.unwrap(),
                SubscribeChanges => {
                    put(shop.client_at(&shop.target, PATIENT).collection("c")).await.unwrap();
                    drop(client.collection::<Document>("c").watch().await.unwrap());
                }
                _ if is_in_transaction => run(client.transaction(), "c", &put).await.unwrap(),
                _ => put(client.collection("c")).await.unwrap(),
            }
            client.collection("c").put("counter", &doc! {"n": 2}).await.unwrap();
            assert_eq!(counter(&shop.client_at(&shop.target, PATIENT).collection("c")).await, 2);
            assert!(directories.iter().all(|script| script.sent(kind, "").len() == 1));
        }
    }
}

#[tokio::test]
async fn a_cluster_with_a_directory_gets_a_second_database_unchecked() {
    use RequestType::{Connect, Count, ListCollections, RenameCollection};
    let ((client, _, home), (direct, _, owner)) = (scripted("").await, scripted("").await);
    let mut hello = greeting(&["transactions"]);
    hello.insert("directory", true);
    owner.respond(Connect, vec![hello; 8]);
    let moved = |database: &str, to: &Client| {
        let cluster = vec![to.options().hosts[0].to_string()];
        doc! {"code": "MOVED", "database": database, "cluster": cluster}
    };
    home.respond(RenameCollection, [moved("shop", &direct)]);
    owner.respond(RenameCollection, [doc! {}, moved("far", &client)]);
    owner.respond(Count, vec![doc! {"count": 0}; 3].into_iter().chain([moved("far", &client)]));
    let rename =
        |to| client.database("shop").collection::<Document>("c").rename("c").to_database(to);
    let both = |second| {
        client.transaction().run(move |tx: nexadb::Transaction| async move {
            tx.database("shop").collection::<Document>("c").count(doc! {}).await?;
            tx.database(second).collection::<Document>("c").count(doc! {}).await
        })
    };
    rename("new").await.unwrap();
    both("new").await.unwrap();
    assert_eq!(rename("far").await.unwrap_err().kind(), ErrorKind::Moved);
    assert_eq!(fails(both("far").await, ErrorKind::Server, "far").code(), Some("UNSUPPORTED"));
    assert_eq!(
        [RenameCollection, Count, ListCollections].map(|it| home.sent(it, "").len()),
        [1, 0, 0]
    );
}

#[tokio::test]
async fn an_unreachable_cluster_is_forgotten() {
    let shop = Shop { target: Node::create().start(&[]).address, ..Shop::new().await };
    let client = shop.client_at(&SOURCE.address, "timeoutMS=90000&serverSelectionTimeoutMS=1000");
    let c = client.collection::<Document>("c");
    shop.leave().await;
    eventually!(c.get("counter").await.is_ok());
    shop.come_back().await;
    launch("kill", &[&shop.target]);
    assert_eq!(counter(&c).await, 0);
    add_one(&c).await.unwrap();
}

#[tokio::test]
async fn followers_of_the_target_show_earlier_writes() {
    let nodes = launch("cluster", &[""; 0]);
    launch("settle", &nodes);
    let shop = Shop { target: nodes.join(","), ..Shop::new().await };
    let reader =
        || shop.client_at(&SOURCE.address, &format!("{PATIENT}&readPreference=secondary&w=1"));
    let client = reader();
    let c = client.collection("c");
    add_one(&c).await.unwrap();
    shop.leave().await;
    for n in 1..20 {
        assert_eq!(counter(&c).await, n);
        assert!(client.position().is_some());
        add_one(&c).await.unwrap();
    }
    // It gets a position of the target before it has heard of the move.
    let (other, position) = (reader(), client.position());
    other.advance_to(position.unwrap());
    assert_eq!(counter(&other.collection("c")).await, 20);
    assert!(other.position() >= position);
    let read = |tx: nexadb::Transaction| async move {
        tx.collection::<Document>("c").get("counter").await
    };
    let found = client.transaction().read_only().run(read).await.unwrap();
    assert_eq!(found.unwrap()["n"].as_u64(), Some(20));
    nodes.iter().for_each(|node| drop(launch("kill", &[node])));
}

fn redirect(to: &Client, generation: u64) -> Document {
    let cluster = vec![to.options().hosts[0].to_string()];
    doc! {"code": "MOVED", "database": "default", "cluster": cluster, "generation": generation}
}

#[tokio::test]
async fn redirects_in_a_circle_back_off_and_end_with_the_last() {
    let ((home, c, source), (other, _, target)) = (scripted("").await, scripted("").await);
    source.respond(RequestType::Delete, vec![redirect(&other, 1); 100]);
    target.respond(RequestType::Delete, vec![redirect(&home, 0); 100]);
    home.ping().await.unwrap();
    let error = c.delete("k").timeout(Duration::from_secs(1)).await.unwrap_err();
    // The time may end while an attempt is under way.
    assert!(error.kind() == ErrorKind::Moved || error.is_timeout(), "{error:?}");
    let op_ids = [&source, &target].map(|it| it.sent(RequestType::Delete, "op_id")).concat();
    assert!((2..20).contains(&op_ids.len()) && op_ids[0] != Value::Null);
    assert!(op_ids.iter().all(|op_id| *op_id == op_ids[0]));
    // The redirect of the earlier generation has not replaced the owner.
    c.get("k").await.unwrap();
    assert_eq!([&source, &target].map(|it| it.sent(RequestType::Read, "").len()), [0, 1]);
}
