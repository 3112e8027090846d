package io.nexadb;

import static io.nexadb.Support.INCREMENT;
import static io.nexadb.TestNode.launch;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertNotSame;
import static org.junit.Assert.assertNull;
import static org.junit.Assert.assertSame;
import static org.junit.Assert.assertTrue;

import io.nexadb.FaultyProxy.Fault;
import io.nexadb.errors.NexaException;
import io.nexadb.errors.ServerException;
import io.nexadb.options.CreateIndexOptions;
import io.nexadb.options.ReadPreference;
import io.nexadb.options.RenameCollectionOptions;
import io.nexadb.options.Sort;
import io.nexadb.options.SubscribeChangesOptions;
import io.nexadb.options.TextIndex;
import io.nexadb.options.TextSearchOptions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.LongConsumer;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.After;
import org.junit.AfterClass;
import org.junit.BeforeClass;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

/** Databases that move between clusters while a client uses them. */
public class MoveTest {
    private static final Map<String, Object> ALL = Map.of();
    private static TestNode source;
    private static TestNode target;

    @Rule
    public final Timeout timeout = Timeout.seconds(180);

    private final List<NexaClient> clients = new ArrayList<>();
    private final String name = Support.uniqueName();

    @BeforeClass
    public static void start() {
        source = TestNode.create().start();
        target = TestNode.create().start();
    }

    @AfterClass
    public static void stop() {
        source.kill();
        target.kill();
    }

    @After
    public void close() {
        clients.forEach(NexaClient::close);
    }

    /** Returns the default database of a new client. */
    private NexaDatabase connect(String uri, String database) {
        clients.add(NexaClient.create(uri + "/" + database + "?timeoutMS=120000&serverSelectionTimeoutMS=120000"));
        return clients.get(clients.size() - 1).database();
    }

    private NexaDatabase connect() {
        return connect(source.uri(), name);
    }

    private static void move(String database, TestNode from, TestNode to) {
        launch("run", "move", database, "--host", from.address(), "--to", to.address());
    }

    private static long counter(NexaDatabase db, String key) {
        return db.collection("c").get(key).orElseThrow().get("n", Long.class);
    }

    private static List<Object> keys(ChangeStream<Document> changes, long count) {
        return Stream.generate(changes::next).limit(count).map(event -> (Object) event.key()).toList();
    }

    private static SubscribeChangesOptions mailer() {
        return new SubscribeChangesOptions().consumer("mailer");
    }

    private <T> void assertFirstCall(T expected, Function<NexaDatabase, T> call) {
        for (NexaDatabase db : List.of(connect(), connect(source.uri(), "default").database(name))) {
            assertEquals(expected, call.apply(db));
            assertEquals(expected, call.apply(db));
        }
    }

    @Test
    public void eachKindOfOperationFollows() {
        NexaCollection<Document> c = connect().collection("c");
        c.insertMany(Support.numbered(3).stream().map(each -> each.append("t", "mug")).toList());
        c.createIndex(Sort.asc("t"), new CreateIndexOptions().text(new TextIndex()));
        move(name, source, target);
        assertFirstCall(1L, db -> counter(db, "k1"));
        assertFirstCall(true, db -> db.collection("c").getPipelined(List.of("k0", "k1", "k2")).exists(2));
        assertFirstCall(3, db -> Support.take(db.collection("c").find(ALL), 9).size());
        assertFirstCall(1, db -> Support.take(db.collection("c").aggregate(List.of(Map.of("$count", "n"))), 9).size());
        assertFirstCall(3, db -> db.collection("c").textSearch("mug", new TextSearchOptions()).size());
        assertFirstCall(List.of("c"), NexaDatabase::listCollections);
        assertFirstCall(3L, db -> db.collection("c").updateMany(ALL, INCREMENT).modified());
        assertFirstCall(3L, db -> db.readOnlyTransaction(tx -> tx.collection("c").count(ALL)));
        assertFirstCall(0, db -> db.transaction(tx -> 0));
        assertFirstCall(3L, db -> db.database("default").async().transaction(tx -> {
            AsyncCollection<Document> own = tx.database(name).collection("c");
            return own.update("k0", INCREMENT).thenCombine(own.count(ALL), (updated, count) -> count);
        }).join());
        assertFirstCall(1L, db -> {
            try (BulkWriter<Document> bulk = db.collection("loaded").bulkWriter()) {
                bulk.insert(new Document());
                bulk.flush();
                return bulk.acknowledged();
            }
        });
        assertFirstCall(List.of("k0"),
                db -> keys(db.collection("c").watch(new SubscribeChangesOptions().live(true)), 1));
        assertEquals(8, counter(connect(), "k0"));
    }

    @Test
    public void resultsStayExactWhileItMovesThereAndBack() throws Exception {
        NexaDatabase db = connect();
        NexaCollection<Document> c = db.collection("c");
        Stream.of("counter", "a", "b").forEach(key -> c.put(key, Document.of("n", 0)));
        ChangeStream<Document> changes = db.collection("feed").watch(mailer());
        ChannelWriter<Document> channel =
                db.collection("feed").channel("main", ChannelOptions.DEFAULT.withBatchSize(2));
        List<LongConsumer> steps = List.of(
                n -> assertEquals(n + 1, c.update("counter", INCREMENT).orElseThrow().get("n")),
                n -> db.transaction(tx -> {
                    tx.collection("c").update("a", Map.of("n", counter(tx, "a") - 1));
                    return tx.collection("c").update("b", INCREMENT);
                }),
                n -> {
                    channel.insert(Document.of("_id", "k" + n));
                    channel.advance(Long.toString(n));
                });
        AtomicBoolean isOver = new AtomicBoolean();
        List<AtomicLong> counts = Stream.generate(AtomicLong::new).limit(steps.size()).toList();
        List<CompletableFuture<Void>> workers = steps.stream().map(step -> CompletableFuture.runAsync(() -> {
            for (AtomicLong count = counts.get(steps.indexOf(step)); !isOver.get(); count.incrementAndGet()) {
                step.accept(count.get());
            }
        }, task -> new Thread(task).start())).toList();
        List<Object> seen = new ArrayList<>();
        List<List<TestNode>> ways = List.of(List.of(source, target), List.of(target, source), List.of());
        try {
            for (List<TestNode> way : ways) {
                for (AtomicLong count : counts) {
                    long mark = count.get() + 12;
                    Support.eventually("progress", () -> {
                        workers.forEach(worker -> worker.getNow(null));
                        return count.get() > mark;
                    });
                }
                seen.addAll(keys(changes, 2));
                changes.ack();
                if (!way.isEmpty()) {
                    move(name, way.get(0), way.get(1));
                }
            }
        } finally {
            isOver.set(true);
        }
        workers.forEach(CompletableFuture::join);
        channel.close();
        long transfers = counts.get(1).get();
        long records = counts.get(2).get();
        assertEquals(List.of(-transfers, transfers), List.of(counter(db, "a"), counter(db, "b")));
        assertEquals(List.of(records, records), List.of(channel.written(), db.collection("feed").count(ALL)));
        seen.addAll(keys(changes, records - seen.size()));
        assertEquals(LongStream.range(0, records).mapToObj(n -> "k" + n).toList(), seen);
    }

    @Test
    public void aLaggingConsumerGetsTheEventsOfEachCluster() {
        NexaDatabase db = connect();
        NexaCollection<Document> c = db.collection("c");
        c.insert(new Document());
        db.createConsumer("mailer");
        c.put("a", new Document());
        move(name, source, target);
        c.put("b", new Document());
        ChangeStream<Document> changes = connect(target.uri(), name).collection("c").watch(mailer());
        assertEquals(List.of("a"), keys(changes, 1));
        changes.ack();
        move(name, target, source);
        c.put("c", new Document());
        assertEquals(List.of("b", "c"), keys(changes, 2));
        assertEquals(List.of("b", "c"), keys(c.watch(mailer()), 2));
    }

    @Test
    public void aWriteInDoubtStaysWithItsCluster() throws Exception {
        try (FaultyProxy proxy = new FaultyProxy(source)) {
            NexaDatabase db = connect(proxy.uri(), name);
            db.collection("c").put("k", Document.of("n", 0));
            proxy.inject(Fault.DELAY_RESPONSE, RequestType.UPDATE);
            CompletableFuture<?> write = db.collection("c").async().update("k", INCREMENT);
            NexaDatabase direct = connect();
            Support.eventually("the write is applied", () -> counter(direct, "k") == 1);
            move(name, source, target);
            // The delayed response blocks the connection on which the client would learn this.
            Session home = db.async().scope.session();
            home.router.follow(moved(name, target.address()), home);
            assertEquals(1, counter(db, "k"));
            proxy.disconnect();
            write.join();
            assertEquals(List.of(1L, 2), List.of(counter(db, "k"), proxy.count(RequestType.UPDATE)));
        }
    }

    @Test
    public void noTransactionOrRenameSpansClusters() {
        // The redirect back will name the source by another address.
        NexaDatabase db = connect("nexadb://localhost:" + source.port(), name);
        String far = Support.uniqueName();
        Stream.of(name, far).forEach(each -> db.database(each).collection("c").insert(new Document()));
        move(far, source, target);
        for (List<String> both : List.of(List.of(name, far), List.of(far, name))) {
            String names = "'" + both.get(0) + "' and '" + both.get(1) + "'";
            assertEquals("UNSUPPORTED", Support.fails(ServerException.class, names, () -> insertInto(db, both)).code());
            NexaCollection<Document> c = connect(source.uri(), both.get(0)).collection("c");
            RenameCollectionOptions options = new RenameCollectionOptions().toDatabase(both.get(1));
            assertEquals("MOVED", Support.fails(ServerException.class, far, () -> c.rename("d", options)).code());
            assertEquals(1, c.count(ALL));
        }
        move(far, target, source);
        insertInto(db, List.of(far, name));
        Stream.of(name, far).forEach(each -> move(each, source, target));
        insertInto(db, List.of(far, name));
        connect(source.uri(), far).collection("c").rename("d", new RenameCollectionOptions().toDatabase(name));
        assertEquals(List.of(3L, 3L), List.of(db.collection("c").count(ALL), db.collection("d").count(ALL)));
    }

    private static void insertInto(NexaDatabase db, List<String> databases) {
        db.transaction(tx -> databases.stream()
                .map(each -> tx.database(each).collection("c").insert(new Document())).toList());
    }

    @Test
    public void anUnreachableClusterIsForgotten() {
        TestNode third = TestNode.create().start();
        connect().collection("c").put("k", Document.of("n", 1));
        move(name, source, third);
        List<NexaDatabase> dbs = List.of(connect(), connect(), connect());
        dbs.forEach(db -> assertEquals(1, counter(db, "k")));
        move(name, third, source);
        third.kill();
        assertEquals(1, counter(dbs.get(0), "k"));
        assertEquals(1, (long) dbs.get(1).transaction(tx -> counter(tx, "k")));
        dbs.get(2).watch(new SubscribeChangesOptions()).close();
    }

    @Test
    public void followersOfTheTargetHaveTheEarlierWrites() {
        List<String> nodes = launch("cluster");
        try {
            NexaDatabase db = connect().withReadPreference(ReadPreference.SECONDARY);
            NexaCollection<Document> c = db.collection("c");
            c.insertMany(Support.numbered(100));
            Session home = db.async().scope.session();
            Position written = home.written;
            move(name, source, new TestNode(nodes.get(0), null));
            for (int count = 100; count < 120; count++) {
                assertEquals(count, c.count(ALL));
                assertTrue(home.router.ownerOf(name).written != null);
                c.insert(new Document());
            }
            assertEquals(written, home.written);
        } finally {
            nodes.forEach(address -> launch("kill", address));
        }
    }

    @Test
    public void aCircleOfRedirectsEndsWithMoved() throws Exception {
        try (FaultyProxy proxy = new FaultyProxy(source)) {
            NexaDatabase db = connect(proxy.uri(), name);
            db.ping();
            proxy.redirect(RequestType.CREATE, name);
            NexaCollection<Document> c = db.withTimeout(Duration.ofSeconds(1)).collection("c");
            assertEquals("MOVED", Support.fails(ServerException.class, "moved", () -> c.insert(new Document())).code());
            assertTrue(proxy.count(RequestType.CREATE) < 20);
        }
    }

    @Test
    public void aRedirectFromADirectoryIsRemembered() throws Exception {
        for (int generation : List.of(0, 3)) {
            assertRemembered(RequestType.CREATE, generation, db -> db.collection("c").insert(new Document()));
            assertRemembered(RequestType.CREATE, generation, db -> insertInto(db, List.of(db.name())));
            assertRemembered(RequestType.CREATE_DATABASE, generation,
                    db -> db.command(RequestType.CREATE_DATABASE, Map.of("database", db.name())));
            assertRemembered(RequestType.SUBSCRIBE_CHANGES, generation, db -> {
                connect(target.uri(), db.name()).collection("c").insert(new Document());
                db.watch(new SubscribeChangesOptions()).close();
            });
        }
    }

    /** Only the first call is redirected, by a cluster that has never had its database. */
    private void assertRemembered(RequestType type, int generation, Consumer<NexaDatabase> first) throws Exception {
        try (FaultyProxy directory = new FaultyProxy(source)) {
            String database = Support.uniqueName();
            directory.redirect(type, database, target.address(), generation);
            NexaDatabase db = connect(directory.uri(), database);
            first.accept(db);
            db.collection("c").put("later", Document.of("n", 1));
            assertEquals(1, counter(connect(target.uri(), database), "later"));
            assertEquals(1, directory.count(type));
        }
    }

    @Test
    public void aClusterWithADirectoryGetsASecondDatabaseUnchecked() throws Exception {
        try (FaultyProxy home = new FaultyProxy(source); FaultyProxy owner = new FaultyProxy(target)) {
            owner.claimDirectory();
            home.redirect(RequestType.CREATE, name, owner.uri().substring("nexadb://".length()), 0);
            NexaDatabase db = connect(home.uri(), name);
            insertInto(db, List.of(name, name + "a"));
            db.collection("c").rename("c", new RenameCollectionOptions().toDatabase(name + "b"));
            assertEquals(1, connect(target.uri(), name + "b").collection("c").count(ALL));

            owner.redirect(RequestType.RENAME_COLLECTION, "far", source.address(), 0);
            owner.redirect(RequestType.COUNT, "far", source.address(), 0);
            assertEquals("MOVED", Support.fails(ServerException.class, "moved",
                    () -> db.collection("c").rename("c", new RenameCollectionOptions().toDatabase("far"))).code());
            assertEquals("UNSUPPORTED", Support.fails(ServerException.class, "'far'", () -> db.transaction(tx -> {
                tx.collection("c").insert(new Document());
                return tx.database("far").collection("c").count(ALL);
            })).code());
            assertEquals(List.of(2, 1, 0), List.of(owner.count(RequestType.RENAME_COLLECTION),
                    owner.count(RequestType.COUNT), home.count(RequestType.LIST_COLLECTIONS)));
        }
    }

    private static NexaException moved(String database, String address) {
        return new ServerException("MOVED", "moved", Map.of("database", database, "cluster", List.of(address)));
    }

    @Test
    public void whatIsRememberedIsBounded() {
        Session home = connect().async().scope.session();
        Router router = home.router;
        assertNull(router.follow(moved(name, "no address"), home));
        // A session opens no connection before its first call.
        for (int port = 1; port <= Router.CLUSTERS_MAX; port++) {
            router.follow(moved("c" + port, "localhost:" + port), home);
        }
        assertSame(home, router.ownerOf("c1"));
        assertNotSame(home, router.ownerOf("c2"));
        for (int n = 0; n <= Router.DATABASES_MAX; n++) {
            router.follow(moved("d" + n, source.address()), home);
        }
        assertSame(home, router.ownerOf("c2"));
    }
}
