package io.nexadb;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import io.nexadb.errors.CancelledException;
import io.nexadb.errors.ClosedException;
import io.nexadb.errors.NexaException;
import io.nexadb.errors.NexaTimeoutException;
import io.nexadb.errors.QueueFullException;
import io.nexadb.errors.TransactionAbortedException;
import io.nexadb.errors.UnknownOutcomeException;
import io.nexadb.options.CreateIndexOptions;
import io.nexadb.options.HybridSearchOptions;
import io.nexadb.options.QueryOptions;
import io.nexadb.options.ReadConcern;
import io.nexadb.options.ReadPreference;
import io.nexadb.options.Sort;
import io.nexadb.options.TextIndex;
import io.nexadb.options.TextSearchOptions;
import io.nexadb.options.UpdateByFilterOptions;
import io.nexadb.options.VectorSearchOptions;
import java.io.IOException;
import java.lang.ref.WeakReference;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.stream.Stream;
import org.junit.After;
import org.junit.Before;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

/** Lost and delayed messages at exact points of an operation. */
public class FaultTest {
    @Rule
    public final Timeout timeout = Timeout.seconds(180);

    private FaultyProxy proxy;
    private NexaClient client;
    private NexaCollection<Document> c;

    @Before
    public void connect() throws IOException {
        proxy = new FaultyProxy(TestNode.shared());
        client = NexaClient.create(proxy.uri() + "?maxQueue=2");
        c = client.database().collection(Support.uniqueName());
        c.insertMany(Support.numbered(2));
    }

    @After
    public void close() throws IOException {
        client.close();
        proxy.close();
    }

    private long counter() {
        return c.get("k0").orElseThrow().get("n", long.class);
    }

    @Test
    public void aResumedUpdateDoesNotUpsertAfterAMatch() {
        proxy.inject(FaultyProxy.Fault.STOP_EARLY, RequestType.UPDATE_BY_FILTER);
        UpdateResult result = c.updateMany(Filters.all(), Support.INCREMENT, new UpdateByFilterOptions().upsert(true));
        assertEquals(new UpdateResult(1, 1, null), result);
        assertEquals(2, c.count(Filters.all()));
    }

    /** Returns how often the function ran. */
    private int incrementInTransaction() {
        AtomicInteger runs = new AtomicInteger();
        return client.database().transaction(tx -> {
            runs.incrementAndGet();
            tx.collection(c.name()).update("k0", Support.INCREMENT);
            return runs.get();
        });
    }

    @Test
    public void aWriteWhoseResponseIsLostIsAppliedOnce() {
        proxy.inject(FaultyProxy.Fault.LOSE_RESPONSE, RequestType.UPDATE);
        c.update("k0", Support.INCREMENT);
        assertEquals(2, proxy.count(RequestType.UPDATE));
        assertEquals(1, counter());
    }

    @Test
    public void withoutRetriesItsOutcomeIsUnknown() {
        try (NexaClient once = NexaClient.create(proxy.uri() + "?retryWrites=false")) {
            proxy.inject(FaultyProxy.Fault.LOSE_RESPONSE, RequestType.UPDATE);
            assertFalse(assertThrows(UnknownOutcomeException.class,
                    () -> once.database().collection(c.name()).update("k0", Support.INCREMENT)).isTimeout());
        }
        assertEquals(1, counter());
    }

    @Test
    public void aCommitWhoseResponseIsLostIsResolved() {
        proxy.inject(FaultyProxy.Fault.LOSE_RESPONSE, RequestType.COMMIT);
        assertEquals(1, incrementInTransaction());
        assertEquals(1, counter());
    }

    @Test
    public void aTransactionIsRunAgainIfARequestIsLost() {
        for (RequestType lost : List.of(RequestType.UPDATE, RequestType.COMMIT)) {
            proxy.inject(FaultyProxy.Fault.LOSE_REQUEST, lost);
            assertEquals(2, incrementInTransaction());
        }
        assertEquals(2, counter());
    }

    @Test
    public void aTransactionWithARunningStatementIsAborted() {
        proxy.inject(FaultyProxy.Fault.DELAY_RESPONSE, RequestType.UPDATE);
        assertThrows(TransactionAbortedException.class, () -> client.database().transaction(
                tx -> tx.collection(c.name()).async().update("k0", Support.INCREMENT).isDone()));
        proxy.resume();
        assertEquals(0, counter());
    }

    @Test
    public void aReadOnlyTransactionRequiresTheLeaderUnlessFollowersMayServeIt() {
        NexaDatabase nearest = client.database().withReadPreference(ReadPreference.NEAREST);
        Function<NexaDatabase, Object> requiresLeader =
                db -> db.readOnlyTransaction(tx -> proxy.last(RequestType.BEGIN).get("require_leader"));
        assertEquals(true, requiresLeader.apply(client.database()));
        assertEquals(false, requiresLeader.apply(nearest));
        assertEquals(true, requiresLeader.apply(nearest.withReadConcern(ReadConcern.LINEARIZABLE)));
    }

    @Test
    public void settingsAreSentExactlyWhenTheyAreGiven() {
        assertFalse(proxy.last(RequestType.BATCH_WRITE).containsKey("w"));
        String trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
        try (NexaClient strict = NexaClient.create(proxy.uri() + "?w=1&wtimeoutMS=60000&durability=disk")) {
            strict.database().withTraceparent(trace).collection(c.name()).delete("k0");
        }
        Document sent = proxy.last(RequestType.DELETE);
        assertEquals(List.of(1L, 60_000L, "disk", trace),
                Stream.of("w", "wtimeout_ms", "durability", "traceparent").map(sent::get).toList());
    }

    @Test
    public void pipelinesAndCursorsAreRetried() {
        proxy.inject(FaultyProxy.Fault.LOSE_RESPONSE, RequestType.READ);
        assertEquals("k1", c.getPipelined(List.of("k0", "k1")).get(1).orElseThrow().id());
        proxy.inject(FaultyProxy.Fault.LOSE_RESPONSE, RequestType.QUERY);
        assertEquals(2, c.find(Filters.all()).toList().size());
    }

    @Test
    public void aLateResponseReachesNobody() {
        proxy.inject(FaultyProxy.Fault.DELAY_RESPONSE, RequestType.READ);
        assertThrows(NexaTimeoutException.class, () -> c.withTimeout(Duration.ofMillis(100)).get("k0"));
        CompletableFuture<Optional<Document>> next = c.async().get("k1");
        proxy.resume();
        assertEquals("k1", next.join().orElseThrow().id());
    }

    @Test
    public void cancellationFreesTheQueueAndReachesTheNode() throws Exception {
        proxy.inject(FaultyProxy.Fault.DELAY_RESPONSE, RequestType.READ);
        CompletableFuture<Optional<Document>> first = c.async().get("k0");
        CompletableFuture<Throwable> interrupted = new CompletableFuture<>();
        Thread blocked = new Thread(() -> interrupted.complete(assertThrows(NexaException.class, () -> c.get("k0"))));
        blocked.start();
        Support.eventually("both reads are sent", () -> proxy.count(RequestType.READ) == 2);
        assertThrows(QueueFullException.class, () -> c.get("k1"));
        first.cancel(true);
        blocked.interrupt();
        assertTrue(interrupted.get() instanceof CancelledException);
        Support.eventually("both are cancelled", () -> proxy.count(RequestType.CANCEL) == 2);
        proxy.resume();
        assertEquals("k1", c.get("k1").orElseThrow().id());
    }

    @Test
    public void aBlockingCallInACallbackFailsInsteadOfHanging() {
        proxy.inject(FaultyProxy.Fault.DELAY_RESPONSE, RequestType.READ);
        CompletableFuture<Long> nested = c.async().get("k0").thenApply(found -> counter());
        proxy.resume();
        assertTrue(Support.failure(nested) instanceof IllegalStateException);
    }

    @Test
    public void closingFailsTheCallsInFlight() throws Exception {
        proxy.inject(FaultyProxy.Fault.DELAY_RESPONSE, RequestType.READ);
        CompletableFuture<?> read = c.async().get("k0");
        CompletableFuture<?> write = c.async().delete("k0");
        Support.eventually("the write is sent", () -> proxy.count(RequestType.DELETE) == 1);
        client.close();
        assertTrue(Support.failure(read) instanceof ClosedException);
        assertTrue(Support.failure(write) instanceof UnknownOutcomeException);
    }

    @Test
    public void aWithdrawnRequestIsNotRetainedBehindAStalledOne() throws Exception {
        Connection connection = client.database().async().scope.session().topology.ready(ReadPreference.PRIMARY);
        proxy.inject(FaultyProxy.Fault.DELAY_REQUEST, RequestType.PING);
        connection.post(RequestType.PING, Map.of());
        // More than the socket buffers hold, so that the writer blocks.
        byte[] large = Frame.request(RequestType.PING, 0, new byte[15 << 20]);
        for (int i = 0; i < 4; i++) {
            connection.send(Exchange.single(large));
        }
        WeakReference<Exchange<Frame>> withdrawn = new WeakReference<>(connection.send(Exchange.single(large)));
        connection.abandon(withdrawn.get());
        System.gc();
        assertTrue(withdrawn.refersTo(null));
        proxy.disconnect();
    }

    @Test
    public void aFailedCursorDoesNotRerunATransactionWhoseCommitIsInDoubt() throws Exception {
        TestNode forgetful = TestNode.create().start("--durability", "os", "--op-id-window", "1s");
        try (FaultyProxy link = new FaultyProxy(forgetful); NexaClient other = NexaClient.create(link.uri())) {
            NexaCollection<Document> numbers = other.database().collection("numbers");
            numbers.insertMany(Support.numbered(10));
            link.inject(FaultyProxy.Fault.DELAY_RESPONSE, RequestType.COMMIT);
            CompletableFuture<AsyncCursor<Document>> cursor = new CompletableFuture<>();
            CompletableFuture<Boolean> outcome = other.database().async().transaction(tx -> tx.collection("numbers")
                    .update("k0", Support.INCREMENT)
                    .thenCompose(done -> tx.collection("numbers").find(Filters.all(), new QueryOptions().batchSize(1)))
                    .thenApply(cursor::complete));
            Support.eventually("COMMIT is sent", () -> link.count(RequestType.COMMIT) == 1);
            long sentAt = Scheduler.now();
            CompletableFuture<List<Document>> rest = cursor.join().toList();
            Support.eventually("half of the window has passed", () -> Scheduler.now() - sentAt > 500);
            link.disconnect();
            assertTrue(Support.failure(rest) instanceof NexaException);
            assertTrue(Support.failure(outcome) instanceof UnknownOutcomeException);
            assertEquals(1, link.count(RequestType.BEGIN));
        } finally {
            forgetful.kill();
        }
    }

    @Test
    public void searchesCarryTheReadConcernAndTheStalenessBound() {
        try (NexaClient strict = NexaClient.create(proxy.uri() + "?readConcern=committed&maxStalenessSeconds=90")) {
            NexaCollection<Document> same = strict.database().collection(c.name());
            same.insert(Document.of("t", "word").append("vector", new float[] {1}));
            same.createIndex(Sort.asc("t"), new CreateIndexOptions().text(new TextIndex()));
            same.textSearch("word", new TextSearchOptions());
            same.vectorSearch(new float[] {1}, new VectorSearchOptions());
            same.hybridSearch("word", new float[] {1}, new HybridSearchOptions());
        }
        Stream.of(RequestType.TEXT_SEARCH, RequestType.VECTOR_SEARCH, RequestType.HYBRID_SEARCH).map(proxy::last)
                .forEach(sent -> assertEquals(List.of("committed", 90_000L),
                        List.of(sent.get("read_concern"), sent.get("max_staleness_ms"))));
    }

    @Test
    public void aChangeStreamThatCannotBeOpenedNamesTheNode() {
        proxy.inject(FaultyProxy.Fault.DELAY_RESPONSE, RequestType.SUBSCRIBE_CHANGES);
        Support.fails(NexaTimeoutException.class, "127.0.0.1", () -> c.withTimeout(Duration.ofMillis(100)).watch());
    }
}
