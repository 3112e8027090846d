package io.nexadb;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertNotNull;
import static org.junit.Assert.assertNull;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import io.nexadb.errors.ClosedException;
import io.nexadb.errors.ConflictException;
import io.nexadb.errors.DuplicateKeyException;
import io.nexadb.errors.IncompleteWriteException;
import io.nexadb.errors.MappingException;
import io.nexadb.errors.NexaException;
import io.nexadb.errors.NexaTimeoutException;
import io.nexadb.errors.OverloadedException;
import io.nexadb.errors.ServerException;
import io.nexadb.errors.TooLargeException;
import io.nexadb.errors.TransactionAbortedException;
import io.nexadb.errors.ValidationException;
import io.nexadb.options.AlterCollectionOptions;
import io.nexadb.options.ChangeType;
import io.nexadb.options.CreateIndexOptions;
import io.nexadb.options.DeleteOptions;
import io.nexadb.options.HybridSearchOptions;
import io.nexadb.options.Metric;
import io.nexadb.options.QueryOptions;
import io.nexadb.options.ReadPreference;
import io.nexadb.options.RenameCollectionOptions;
import io.nexadb.options.Sort;
import io.nexadb.options.SubscribeChangesOptions;
import io.nexadb.options.TextIndex;
import io.nexadb.options.TextSearchOptions;
import io.nexadb.options.VectorIndex;
import io.nexadb.options.WriteConcern;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.junit.After;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

/** What the conformance cases do not cover, on a single node. */
public class ClientTest {
    @Rule
    public final Timeout timeout = Timeout.seconds(180);

    private final NexaClient client = NexaClient.create(TestNode.shared().uri());
    private final NexaDatabase db = client.database();
    private final NexaCollection<Document> c = db.collection(Support.uniqueName());

    record Account(@Field("_id") String id, @Field("_rev") long revision, int n) {
    }

    @After
    public void close() {
        client.close();
    }

    private static String example(String language) throws IOException {
        return Files.readString(Path.of("README.md")).split("```" + language + "\n")[1].split("```")[0];
    }

    @Test
    public void theTourPrintsWhatTheReadmeSays() throws Exception {
        Path source = TestNode.shared().folder().resolve("Tour.java");
        Files.writeString(source, example("java").replace("localhost:6970", TestNode.shared().address()));
        Process tour = new ProcessBuilder("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
                "-cp", System.getProperty("java.class.path"), source.toString()).redirectErrorStream(true).start();
        assertEquals(example("text"), new String(tour.getInputStream().readAllBytes(), UTF_8));
        assertEquals(0, tour.waitFor());
    }

    @Test
    public void aRecordKeepsItsKeyAndRevisionThroughCreateAndReplace() {
        NexaCollection<Account> accounts = c.as(Account.class);
        String id = accounts.create(new Account(null, 0, 1)).id();
        Account first = accounts.get(id).orElseThrow();
        accounts.replaceOne(Filters.eq("_id", id), new Account(id, first.revision(), 2));
        accounts.put(id, new Account(id, first.revision(), 3));
        Account last = accounts.findOne(Filters.all()).orElseThrow();
        assertTrue(first.revision() > 0 && last.revision() > first.revision());
        assertFalse(c.get(id).orElseThrow().containsKey("_rev"));
        assertThrows(ConflictException.class, () -> accounts.delete(id, new DeleteOptions().ifMatch(first.revision())));
        assertTrue(accounts.delete(id, new DeleteOptions().ifMatch(last.revision())));
    }

    @Test
    public void nullNeverWidensAWrite() {
        c.insertMany(Support.numbered(2));
        Support.fails(ValidationException.class, "filter", () -> c.deleteMany(null));
        Support.fails(ValidationException.class, "filter", () -> c.updateOne(null, Support.INCREMENT));
        Support.fails(ValidationException.class, "filter", () -> c.write(List.of(Write.delete("k0").guard(null))));
        Support.fails(ValidationException.class, "filter", () -> new TextSearchOptions().filter(null));
        assertTrue(Support.failure(c.async().deleteMany(null)) instanceof ValidationException);
        assertEquals(0, c.deleteMany(Filters.eq("n", null)));
        assertEquals(2, c.count(Filters.or(Filters.in("n", List.of(0)), Filters.gt("n", 0))));
    }

    @Test
    public void aCommandChecksItsFields() {
        Support.fails(ValidationException.class, "did you mean filters",
                () -> db.command(RequestType.COUNT, Map.of("collection", "c", "filtres", Map.of())));
        Support.fails(ValidationException.class, "database", () -> db.command(RequestType.DROP_DATABASE, Map.of()));
        Support.fails(ValidationException.class, "database",
                () -> db.command(RequestType.DROP_DATABASE, Map.of("database", "")));
        Support.fails(ValidationException.class, "BEGIN", () -> db.command(RequestType.BEGIN, Map.of()));
        assertNull(db.command(RequestType.READ, Map.of("collection", "c", "key", "none")));
    }

    @Test
    public void pipelinedReadsReturnEachKeysDocument() {
        NexaDatabase other = client.database(Support.uniqueName());
        NexaCollection<Document> numbers = other.collection("numbers");
        numbers.insertMany(Support.numbered(2000));
        List<String> keys = IntStream.range(0, 3000).mapToObj(n -> (n < 2000 ? "k" : "\u00e9".repeat(40)) + n).toList();
        PipelinedReads<Account> reads = numbers.as(Account.class).getPipelined(keys);
        for (int n = 0; n < keys.size(); n++) {
            assertEquals(n < 2000, reads.exists(n));
            assertEquals(n < 2000 ? n : -1, (int) reads.get(n).map(Account::n).orElse(-1));
        }
        assertEquals(numbers.getMany(keys), numbers.getPipelined(keys));
        assertEquals(List.of(), numbers.getPipelined(List.of()));
        assertTrue(other.transaction(tx -> tx.collection("numbers").getPipelined(keys.subList(0, 2))).exists(1));
        other.drop();
        assertFalse(numbers.getPipelined(keys).exists(0));
    }

    @Test
    public void cancelledAndExpiredCallsNeverShiftOtherResponses() {
        c.insertMany(Support.numbered(100));
        Random random = new Random(1);
        AsyncCollection<Document> hasty = c.withTimeout(Duration.ofMillis(1)).async();
        List<CompletableFuture<Optional<Document>>> reads = new ArrayList<>();
        for (int i = 0; i < 3000; i++) {
            reads.add((i % 3 == 0 ? hasty : c.async()).get("k" + i % 100));
            int victim = random.nextInt(i + 1);
            if (victim % 3 == 1) {
                reads.get(victim).cancel(true);
            }
        }
        for (int i = 0; i < reads.size(); i++) {
            try {
                assertEquals("k" + i % 100, reads.get(i).join().orElseThrow().id());
            } catch (CancellationException e) {
                assertEquals(1, i % 3);
            } catch (CompletionException e) {
                assertTrue(e.toString(), i % 3 == 0 && e.getCause() instanceof NexaTimeoutException);
            }
        }
    }

    @Test
    public void aStalledCursorBlocksNobodyAndDroppedCursorsAreReleased() throws Exception {
        c.insertMany(Support.numbered(500));
        QueryOptions small = new QueryOptions().batchSize(1);
        try (Cursor<Document> stalled = c.find(Filters.all(), small)) {
            assertEquals(500, c.async().find(Filters.all(), small).thenCompose(AsyncCursor::toList).join().size());
            assertEquals(500, stalled.stream().count());
        }
        Callable<Boolean> isIdle = () -> ((Document) db.command(RequestType.LIST_OPERATIONS, Map.of()))
                .get("operations", List.class).isEmpty();
        List<Cursor<Document>> held = new ArrayList<>(List.of(c.find(Filters.all(), small)));
        assertFalse(isIdle.call());
        held.clear();
        Support.eventually("the cursor is released", () -> {
            System.gc();
            return isIdle.call();
        });
        Cursor<Document> closed = c.find(Filters.all(), small);
        closed.close();
        assertThrows(ClosedException.class, closed::hasNext);
    }

    @Test
    public void aCursorWithoutAnOverflowConnectionWaitsUntilItsTimeout() throws Exception {
        QueryOptions small = new QueryOptions().batchSize(1);
        TestNode node = TestNode.create().start("--max-connections", "1");
        try (NexaClient own = NexaClient.create(node.uri())) {
            NexaCollection<Document> items = own.database().collection(c.name());
            items.insertMany(Support.numbered(10));
            List<Cursor<Document>> held = new ArrayList<>();
            while (held.size() < 16) {
                held.add(items.find(Filters.all(), small));
            }
            CompletableFuture<List<Document>> waiting =
                    items.async().find(Filters.all(), small).thenCompose(AsyncCursor::toList);
            Support.fails(OverloadedException.class, "max-streams", () -> own.database()
                    .withTimeout(Duration.ofSeconds(1)).collection(c.name()).find(Filters.all(), small));
            assertFalse(waiting.isDone());
            held.get(0).close();
            assertEquals(10, waiting.join().size());
            assertEquals(10, held.get(1).toList().size());
        } finally {
            node.kill();
        }
    }

    @Test
    public void sizeLimitsFailTheCallAndNotTheConnection() {
        assertThrows(TooLargeException.class, () -> c.insert(Document.of("v", new byte[16 << 20])));
        try (BulkWriter<Document> writer = c.bulkWriter()) {
            IntStream.range(0, 17).forEach(i -> writer.insert(Document.of("v", new byte[1 << 20])));
        }
        assertThrows(TooLargeException.class, () -> c.query(Filters.all()));
        assertEquals(17, c.find(Filters.all()).stream().count());
        c.drop();
    }

    @Test
    public void theDepthLimitIsThatOfTheNode() {
        Function<Long, Document> nested = levels -> (Document) new Notation().expand(Document.of("$nest", levels));
        c.insert(nested.apply(99L));
        c.insertMany(List.of(nested.apply(98L)));
        try (BulkWriter<Document> writer = c.bulkWriter()) {
            writer.insert(nested.apply(97L));
            Support.fails(ValidationException.class, "nested deeper", () -> writer.insert(nested.apply(98L)));
        }
        Support.fails(ValidationException.class, "nested deeper", () -> c.insert(nested.apply(100L)));
        assertEquals(3, c.count(Filters.all()));
    }

    @Test
    public void aBulkWriterStopsAtTheFirstFailedBatch() {
        c.insert(Document.of("_id", "k1500"));
        BulkWriter<Document> writer = c.bulkWriter();
        assertThrows(DuplicateKeyException.class, () -> Support.numbered(5000).forEach(writer::insert));
        assertThrows(ClosedException.class, writer::flush);
        assertEquals(1000, writer.acknowledged());
        assertEquals(1001, c.count(Filters.all()));
    }

    @Test
    public void anUpdateOfManyReportsItsProgress() {
        c.insertMany(Support.numbered(600));
        c.insert(Document.of("_id", "z").append("n", "text"));
        IncompleteWriteException error = assertThrows(IncompleteWriteException.class,
                () -> c.updateMany(Filters.all(), Map.of("$inc", Map.of("n", 1000))));
        assertEquals(c.count(Filters.gte("n", 1000)), error.modified());
        assertEquals(c.count(Filters.lte("_id", error.lastKey())), error.matched());
    }

    @Test
    public void indexesServeSearches() {
        c.insertMany(List.of(
                Document.of("_id", "a").append("t", "red mug").append("vector", new float[] {1, 0}),
                Document.of("_id", "b").append("t", "blue cup").append("vector", new float[] {0, 1})));
        c.createIndex(Sort.asc("t"), new CreateIndexOptions().name("words").text(new TextIndex().language("english")));
        c.createIndex(Sort.asc("vector"), new CreateIndexOptions().vector(new VectorIndex().metric(Metric.COSINE)));
        c.createIndex(Sort.desc("t").thenAsc("n"), new CreateIndexOptions().name("pair").unique(true));
        assertEquals("pair",
                c.explain(Filters.eq("t", "x"), new QueryOptions()).get("plan", Document.class).get("index"));
        Hit<Document> hit =
                c.hybridSearch("cups", new float[] {0, 1}, new HybridSearchOptions().highlight(true)).get(0);
        assertEquals("blue cup", hit.document().get("t"));
        assertEquals(Set.of("text", "vector", "highlights"), hit.details().keySet());
        c.dropIndex("words");
        assertEquals(2, c.listIndexes().size());
        assertEquals("loc_2dsphere", c.createIndex(Sort.geo2dsphere("loc")).get("name"));
        assertEquals("n_1_loc_2dsphere", c.createIndex(Sort.asc("n").thenGeo2dsphere("loc")).get("name"));
    }

    @Test
    public void collectionsAreValidatedAlteredAndRenamed() {
        Document rules = Document.of("$jsonSchema", Document.of("required", List.of("n")));
        c.declare(new AlterCollectionOptions().validator(rules));
        assertEquals("strict", c.describe().get("validation_level"));
        assertThrows(NexaException.class, () -> c.insert(new Document()));
        c.alter(new AlterCollectionOptions().validator(new Document()));
        c.insert(new Document());
        c.createIndex(Sort.asc("at"), new CreateIndexOptions());
        c.alterIndex("at_1", 60);
        assertEquals(60, ((Number) c.listIndexes().get(0).get("expire_after")).intValue());
        assertEquals(1, c.materialize(List.of(Document.of("$out", c.name() + "_new"))));
        c.rename(c.name() + "_new", new RenameCollectionOptions().dropTarget(true));
        assertEquals(0, c.count(Filters.all()));
    }

    @Test
    public void compressedPayloadsRoundTrip() {
        try (NexaClient lz4 = NexaClient.create(TestNode.shared().uri() + "?compress=lz4&poolSize=2&w=1")) {
            NexaCollection<Document> same = lz4.database().collection(c.name());
            String text = "compressible ".repeat(10_000);
            assertEquals(text, same.get(same.insert(Document.of("t", text))).orElseThrow().get("t"));
            assertNotNull(lz4.database().async().scope.session().topology.ready(ReadPreference.PRIMARY).info.lz4());
        }
    }

    @Test
    public void aChangeStreamKeepsUpWithASlowConsumerAndResumesFromAToken() {
        byte[] token;
        try (ChangeStream<Document> stream = c.watch()) {
            assertEquals(Optional.empty(), stream.poll(Duration.ZERO));
            c.insertMany(Support.numbered(1000));
            for (int n = 0; n < 600; n++) {
                assertEquals("k" + n, stream.next().key());
            }
            token = stream.resumeToken();
        }
        AsyncChangeStream<Account> rest = c.as(Account.class).async()
                .watch(new SubscribeChangesOptions().resumeAfter(token).operations(List.of(ChangeType.INSERT))).join();
        for (int n = 600; n < 1000;) {
            CompletableFuture<ChangeEvent<Account>> next = rest.next();
            if (!next.cancel(false)) {
                assertEquals(n++, next.join().document().n());
            }
        }
        CompletableFuture<Void> pending = rest.forEach(event -> assertEquals(null, event));
        client.close();
        assertTrue(Support.failure(pending) instanceof ClosedException);
    }

    @Test
    public void concurrentTransactionsLoseNoUpdate() {
        c.insert(Document.of("_id", "a").append("n", 0));
        List<CompletableFuture<Void>> all = IntStream.range(0, 20).mapToObj(i -> db.async().transaction(tx -> {
            AsyncCollection<Account> accounts = tx.collection(c.name(), Account.class);
            return accounts.get("a").thenCompose(found -> accounts.put("a", new Account("a", 0, found.get().n() + 1)));
        })).toList();
        all.forEach(CompletableFuture::join);
        assertEquals(20L, c.get("a").orElseThrow().get("n"));
    }

    @Test
    public void aTransactionCommitsNothingAfterAnyFailure() {
        assertThrows(TransactionAbortedException.class, () -> db.transaction(tx -> {
            NexaCollection<Document> inner = tx.collection(c.name());
            inner.insert(new Document());
            return assertThrows(ValidationException.class, () -> inner.insert(Document.of("v", new Object())));
        }));
        assertThrows(ArithmeticException.class, () -> db.transaction(tx -> {
            tx.collection(c.name()).insert(new Document());
            throw new ArithmeticException();
        }));
        assertThrows(ValidationException.class,
                () -> db.transaction(tx -> tx.async().collection(c.name()).insert(new Document())));
        assertEquals(0, c.count(Filters.all()));
    }

    @Test
    public void aTransactionsHandlesEndWithIt() {
        c.insertMany(Support.numbered(10));
        NexaDatabase leaked = db.transaction(tx -> {
            assertEquals("UNSUPPORTED",
                    assertThrows(ServerException.class, () -> tx.readOnlyTransaction(inner -> 0)).code());
            assertThrows(ServerException.class, () -> tx.collection("c").watch());
            assertThrows(ValidationException.class, () -> tx.withWriteConcern(WriteConcern.MAJORITY));
            return tx;
        });
        assertThrows(ClosedException.class, () -> leaked.collection("c").insert(new Document()));
        Cursor<Document> cursor = db.readOnlyTransaction(tx -> tx.collection(c.name()).find(Filters.all()));
        Support.fails(ClosedException.class, "transaction", cursor::hasNext);
    }

    @Test
    public void aClosedClientRejectsCalls() {
        db.ping();
        client.close();
        assertThrows(ClosedException.class, db::ping);
        assertThrows(ClosedException.class, () -> c.insert(new Document()));
        assertThrows(ClosedException.class, c::watch);
        assertThrows(ClosedException.class, () -> db.transaction(tx -> 0));
    }

    @Test
    public void theTimeoutEndsATransactionWhoseStageNeverCompletes() {
        AsyncDatabase hasty = db.async().withTimeout(Duration.ofMillis(300));
        db.ping();
        assertTrue(Support.failure(hasty.transaction(tx -> new CompletableFuture<>()).orTimeout(60, TimeUnit.SECONDS))
                instanceof NexaTimeoutException);
        assertTrue(Support.failure(db.async().transaction(tx -> null)) instanceof ValidationException);
    }

    @Test
    public void aCursorFromAnyNodeAdvancesThePositionThatLaterReadsRequire() {
        c.insertMany(Support.numbered(5));
        try (NexaClient reader = NexaClient.create(TestNode.shared().uri() + "?readPreference=nearest")) {
            reader.database().collection(c.name()).find(Filters.all(), new QueryOptions().batchSize(1)).toList();
            Position seen = reader.database().async().scope.session().observed;
            assertNotNull(seen);
            assertTrue(seen.lsn() >= db.async().scope.session().written.lsn());
        }
    }

    @Test
    public void aCursorIsIteratedOnce() {
        c.insertMany(Support.numbered(2));
        try (Cursor<Document> cursor = c.find(Filters.all())) {
            cursor.forEach(document -> assertNotNull(document.id()));
            assertThrows(IllegalStateException.class, cursor::iterator);
        }
    }

    @Test
    public void aCommandNamesACollectionOfItsOwnDatabase() {
        NexaDatabase other = client.database(Support.uniqueName());
        other.collection(c.name()).insert(new Document());
        Support.fails(ServerException.class, "in database '" + other.name() + "'",
                () -> other.command(RequestType.COMPACT, Map.of("collection", "none")));
    }

    @Test
    public void anotherTypeKeepsTheRequestForRevisions() {
        String id = c.insert(Document.of("n", 1));
        assertTrue(c.withRevisions().as(Document.class).get(id).orElseThrow().containsKey("_rev"));
        assertFalse(c.as(Account.class).as(Document.class).get(id).orElseThrow().containsKey("_rev"));
    }

    @Test
    public void anEventThatDoesNotFitEndsTheStreamAndIsNotLost() {
        try (ChangeStream<Account> typed = c.as(Account.class).watch()) {
            c.insertMany(List.of(Document.of("n", 1), Document.of("n", "text")));
            assertEquals(1, typed.next().document().n());
            assertThrows(MappingException.class, typed::next);
            byte[] token = typed.resumeToken();
            try (ChangeStream<Document> rest = c.watch(new SubscribeChangesOptions().resumeAfter(token))) {
                assertEquals("text", rest.next().document().get("n"));
            }
        }
    }

    @Test
    public void closingTheClientEndsTheReaderOfAnUnreadChangeStream() throws Exception {
        Set<Thread> before = Thread.getAllStackTraces().keySet();
        Callable<List<Thread>> readers = () -> Thread.getAllStackTraces().keySet().stream()
                .filter(thread -> !before.contains(thread) && thread.getName().startsWith("nexadb-reader")).toList();
        try (ChangeStream<Document> unread = c.watch()) {
            c.insertMany(Support.numbered(200));
            Support.eventually("its reader waits for the consumer",
                    () -> readers.call().stream().anyMatch(thread -> thread.getState() == Thread.State.WAITING));
            client.close();
            Support.eventually("the readers end", () -> readers.call().isEmpty());
            assertThrows(ClosedException.class, unread::next);
        }
    }
}
