package io.nexadb;

import static org.junit.Assert.assertEquals;

import io.nexadb.options.CreateIndexOptions;
import io.nexadb.options.ReadConcern;
import io.nexadb.options.ReadPreference;
import io.nexadb.options.Sort;
import io.nexadb.options.TextIndex;
import io.nexadb.options.TextSearchOptions;
import io.nexadb.options.WriteConcern;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;
import org.junit.After;
import org.junit.Before;
import org.junit.BeforeClass;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

/** Three nodes with automatic failover, which all tests share. */
public class ClusterTest {
    private static final List<TestNode> NODES = new ArrayList<>();
    private static final int FAILOVERS = "1".equals(System.getenv("NEXA_SOAK")) ? 25 : 5;

    @Rule
    public final Timeout timeout = Timeout.seconds(600);

    private TestNode leader;
    private NexaClient client;
    private NexaDatabase db;
    private NexaCollection<Document> c;

    @BeforeClass
    public static void start() throws Exception {
        // No other process takes a port of this block while its node is down. The other test JVMs
        // restart no node, so they listen on port 0.
        String block = System.getenv("NEXA_TEST_PORTS");
        List<ServerSocket> reserved = new ArrayList<>();
        for (int i = 0; i < 3; i++) {
            int port = block == null ? 0 : Integer.parseInt(block.split("-")[0]) + i;
            reserved.add(new ServerSocket(port, 1, InetAddress.getByName("127.0.0.1")));
            NODES.add(new TestNode());
            NODES.get(i).port = reserved.get(i).getLocalPort();
        }
        String members = NODES.stream().map(node -> name(node) + "=" + node.address()).collect(Collectors.joining(","));
        for (int i = 0; i < 3; i++) {
            TestNode node = NODES.get(i);
            node.arguments.addAll(i == 0 ? List.of() : List.of("--follow", NODES.get(0).address()));
            reserved.get(i).close();
            node.start("--node-name", name(node), "--members", members, "--failover-timeout", "1s");
        }
    }

    private static String name(TestNode node) {
        return "n" + NODES.indexOf(node);
    }

    /** The client knows only one node, and has to discover the others. */
    @Before
    public void connect() throws Exception {
        settle();
        client = NexaClient.create(leader.uri() + "?timeoutMS=120000&serverSelectionTimeoutMS=120000");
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
    private void settle() throws Exception {
        Support.eventually("the cluster has a leader and two followers", () -> {
            List<Document> states = NODES.stream().map(ClusterTest::replication).toList();
            leader = NODES.stream().filter(node -> states.stream().filter(
                    state -> "follower".equals(state.get("role")) && node.address().equals(state.get("leader")))
                    .count() == 2).findAny().orElse(null);
            return leader != null && states.get(NODES.indexOf(leader)).get("followers") instanceof List<?> followers
                    && Support.documents(followers).stream().filter(it -> "streaming".equals(it.get("state")))
                            .count() == 2;
        });
    }

    /** Asks exactly this node, which a client would not do. */
    private static Document replication(TestNode node) {
        try (Socket socket = new Socket("127.0.0.1", node.port)) {
            socket.getOutputStream().write(Frame.requestWithoutId(RequestType.STATUS, new byte[0]));
            Frame response = new FrameReader(socket.getInputStream(), Thread::onSpinWait).next(1 << 20, null);
            return (Document) response.document().getOrDefault("replication", new Document());
        } catch (IOException e) {
            return new Document();
        }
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
    public void aReadOnlyTransactionFollowsASwitchover() throws Exception {
        TestNode old = leader;
        Support.eventually("the switchover", () -> {
            settle();
            if (leader == old) {
                TestNode heir = NODES.get((NODES.indexOf(old) + 1) % 3);
                new ProcessBuilder(TestNode.BINARY, "switchover", old.address(), "--to", name(heir))
                        .redirectOutput(ProcessBuilder.Redirect.DISCARD).start().waitFor();
            }
            return leader != old;
        });
        try (NexaClient other = NexaClient.create(leader.uri())) {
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
        TestNode frozen = leader;
        try (ChangeStream<Document> stream = c.watch()) {
            frozen.signal("STOP");
            c.update("counter", Support.INCREMENT);
            assertEquals(1L, stream.next().document().get("n"));
        } finally {
            frozen.signal("CONT");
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

    private void failOver() throws Exception {
        settle();
        leader.kill();
        Support.eventually("another node leads",
                () -> NODES.stream()
                        .anyMatch(node -> node != leader && "leader".equals(replication(node).get("role"))));
        leader.start();
    }
}
