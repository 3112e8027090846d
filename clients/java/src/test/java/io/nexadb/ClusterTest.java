package io.nexadb;

import static io.nexadb.TestNode.launch;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertTrue;

import io.nexadb.options.CreateIndexOptions;
import io.nexadb.options.ReadConcern;
import io.nexadb.options.ReadPreference;
import io.nexadb.options.Sort;
import io.nexadb.options.TextIndex;
import io.nexadb.options.TextSearchOptions;
import io.nexadb.options.WriteConcern;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.After;
import org.junit.Before;
import org.junit.BeforeClass;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

/** Three nodes with automatic failover, which all tests share. */
public class ClusterTest {
    private static final int FAILOVERS = "1".equals(System.getenv("NEXA_SOAK")) ? 25 : 5;
    private static List<String> nodes;

    @Rule
    public final Timeout timeout = Timeout.seconds(600);

    private String leader;
    private NexaClient client;
    private NexaDatabase db;
    private NexaCollection<Document> c;

    @BeforeClass
    public static void start() {
        nodes = launch("cluster", "--failover-timeout", "1s");
    }

    /** The client knows only one node, and has to discover the others. */
    @Before
    public void connect() throws Exception {
        settle();
        client = NexaClient.create("nexadb://" + leader + "?timeoutMS=120000&serverSelectionTimeoutMS=120000");
        db = client.database();
        c = db.collection(Support.uniqueName());
        c.insert(Document.of("_id", "counter").append("n", 0));
        db.withReadPreference(ReadPreference.SECONDARY).ping();
    }

    @After
    public void close() {
        client.close();
    }

    /** Waits until one node leads and streams to both others. */
    private void settle() {
        leader = launch("settle", nodes.toArray()).get(0);
    }

    private static long counter(NexaDatabase database, String collection) {
        return database.collection(collection).get("counter").orElseThrow().get("n", long.class);
    }

    @Test
    public void followersServeTheClientsOwnWrites() {
        NexaDatabase followers = db.withReadPreference(ReadPreference.SECONDARY);
        NexaCollection<Document> fast = db.withWriteConcern(WriteConcern.nodes(1)).collection(c.name());
        assertEquals("follower", followers.status().get("role_in_cluster"));
        for (long n = 1; n <= 60; n++) {
            fast.update("counter", Support.INCREMENT);
            assertEquals(n, (long) switch ((int) n % 3) {
                case 0 -> counter(followers, c.name());
                case 1 -> followers.readOnlyTransaction(tx -> counter(tx, c.name()));
                default -> followers.collection(c.name()).getPipelined(List.of("counter")).get(0).get().get("n");
            });
        }
        c.createIndex(Sort.asc("t"), new CreateIndexOptions().text(new TextIndex()));
        c.insert(Document.of("t", "word"));
        assertEquals(1, followers.withReadConcern(ReadConcern.LINEARIZABLE).collection(c.name())
                .textSearch("word", new TextSearchOptions()).size());
    }

    @Test
    public void aClientThatOnlyReadsLeavesADeposedLeader() throws Exception {
        try (NexaClient reader = NexaClient.create("nexadb://" + leader + "?serverSelectionTimeoutMS=120000")) {
            reader.database().ping();
            // The early polls of a new client may reveal the first switchover, but not the second.
            for (int round = 0; round < 2; round++) {
                launch("switchover", nodes.toArray());
                // Counting reads instead of time spares a slow machine. The idle poll would take 500.
                for (int reads = 0; !"leader".equals(reader.database().status().get("role_in_cluster")); reads++) {
                    assertTrue("reads still go to the deposed leader", reads < 200);
                    Thread.sleep(20);
                }
            }
        }
    }

    @Test
    public void aReadOnlyTransactionFollowsASwitchover() throws Exception {
        launch("switchover", nodes.toArray());
        settle();
        try (NexaClient other = NexaClient.create("nexadb://" + leader)) {
            other.database().collection(c.name()).update("counter", Support.INCREMENT);
        }
        assertEquals(1, (long) db.readOnlyTransaction(tx -> {
            // The former leader may have the write too, so the value alone would prove nothing.
            assertEquals("leader", db.status().get("role_in_cluster"));
            return counter(tx, c.name());
        }));
    }

    @Test
    public void aFrozenLeaderIsReplaced() throws Exception {
        try (ChangeStream<Document> stream = c.watch()) {
            launch("freeze", leader);
            c.update("counter", Support.INCREMENT);
            assertEquals(1L, stream.next().document().get("n"));
        } finally {
            launch("thaw", leader);
        }
        assertEquals(1, counter(db, c.name()));
    }

    @Test
    public void aCounterAndItsChangeStreamAreExactThroughFailovers() throws Exception {
        List<Runnable> increments = List.of(
                () -> c.update("counter", Support.INCREMENT),
                () -> c.updateMany(Filters.all(), Support.INCREMENT),
                () -> db.transaction(tx ->
                        tx.collection(c.name()).update("counter", Map.of("n", counter(tx, c.name()) + 1))));
        AtomicLong acknowledged = new AtomicLong();
        AtomicBoolean isDone = new AtomicBoolean();
        ExecutorService threads = Executors.newCachedThreadPool();
        try (ChangeStream<Document> stream = c.watch()) {
            List<CompletableFuture<Void>> writers = increments.stream().map(once -> CompletableFuture.runAsync(() -> {
                while (!isDone.get()) {
                    once.run();
                    acknowledged.incrementAndGet();
                }
            }, threads)).toList();
            for (int round = 0; round <= FAILOVERS; round++) {
                long before = acknowledged.get();
                Support.eventually("writes succeed", () -> {
                    writers.forEach(writer -> writer.getNow(null));
                    return acknowledged.get() > before + 10;
                });
                if (round < FAILOVERS) {
                    failOver();
                }
            }
            isDone.set(true);
            writers.forEach(CompletableFuture::join);
            assertEquals(acknowledged.get(), counter(db, c.name()));
            for (long n = 1; n <= acknowledged.get(); n++) {
                assertEquals(n, stream.next().document().get("n"));
            }
        } finally {
            isDone.set(true);
            threads.shutdown();
        }
    }

    private void failOver() {
        settle();
        launch("kill", leader);
        launch("settle", nodes.stream().filter(node -> !node.equals(leader)).toArray());
        launch("start", leader);
    }
}
