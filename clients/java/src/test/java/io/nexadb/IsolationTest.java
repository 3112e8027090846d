package io.nexadb;

import static io.nexadb.Support.fails;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;
import static org.junit.Assume.assumeNoException;

import io.nexadb.errors.CancelledException;
import io.nexadb.errors.NexaTimeoutException;
import io.nexadb.errors.TransactionAbortedException;
import io.nexadb.errors.ValidationException;
import io.nexadb.options.QueryOptions;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.FutureTask;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.TemporaryFolder;
import org.junit.rules.Timeout;

/** An invalid argument, an interrupt or a slow name affects no other call. */
public class IsolationTest {
    @Rule
    public final Timeout timeout = Timeout.seconds(300);
    @Rule
    public final TemporaryFolder folder = new TemporaryFolder();

    private final String name = Support.uniqueName();

    private record Faulty(int n) {
        @Override
        public int n() {
            throw new IllegalStateException("no value");
        }
    }

    @Test
    public void anInvalidValueSpoilsNoOtherCall() {
        Map<String, Object> shrinking = new HashMap<>(Map.of("a", 1)) {
            @Override
            public int size() {
                return 2;
            }
        };
        try (NexaClient client = NexaClient.create(TestNode.shared().uri())) {
            NexaCollection<Document> c = client.database().collection(name);
            client.database().transaction(tx -> {
                tx.collection(name).insert(Document.of("_id", "tx"));
                fails(ValidationException.class, "changed", () -> c.insert(Document.of("v", shrinking)));
                return null;
            });
            try (BulkWriter<Document> writer = c.bulkWriter()) {
                writer.insert(Document.of("_id", "a"));
                assertThrows(RuntimeException.class, () -> writer.insert(Document.of("v", new Faulty(1))));
                assertThrows(ValidationException.class, () -> writer.insert(Document.of("v", new Object())));
                writer.insert(Document.of("_id", "b"));
            }
            assertEquals(3, c.count(Filters.all()));
        }
    }

    @Test
    public void aWriteThatAnInterruptRefusesAbortsItsTransaction() {
        try (NexaClient client = NexaClient.create(TestNode.shared().uri())) {
            NexaDatabase db = client.database();
            List<Consumer<NexaDatabase>> writes = List.of(
                    tx -> tx.collection(name).insert(new Document()), tx -> tx.collection(name).deleteMany(Map.of()),
                    tx -> tx.command(RequestType.DELETE, Map.of("collection", name, "key", "first")));
            for (Consumer<NexaDatabase> write : writes) {
                fails(TransactionAbortedException.class, "interrupted", () -> commitAfterInterrupted(db, write));
                assertEquals(0, db.collection(name).count(Filters.all()));
            }
            commitAfterInterrupted(db, tx -> tx.collection(name).get("first"));
            assertEquals(1, db.collection(name).count(Filters.all()));
        }
    }

    private void commitAfterInterrupted(NexaDatabase db, Consumer<NexaDatabase> statement) {
        db.transaction(tx -> {
            tx.collection(name).insert(Document.of("_id", "first"));
            Thread.currentThread().interrupt();
            assertThrows(CancelledException.class, () -> statement.accept(tx));
            assertTrue(Thread.interrupted());
            return null;
        });
    }

    @Test
    public void anInterruptAtAnyTimeSpoilsNoOtherCall() throws Exception {
        try (NexaClient client = NexaClient.create(TestNode.shared().uri())) {
            client.database().collection(name).insertMany(Support.numbered(4));
        }
        List<BiConsumer<NexaDatabase, NexaCollection<Document>>> calls = List.of(
                (db, c) -> c.find(Filters.all(), new QueryOptions().batchSize(1)).toList(),
                (db, c) -> db.transaction(tx -> tx.collection(name).update("k0", Support.INCREMENT)),
                (db, c) -> c.watch().close());
        for (BiConsumer<NexaDatabase, NexaCollection<Document>> call : calls) {
            for (long nanos = 10_000; isInterrupted(call, nanos); nanos += nanos / 2) {
                assertTrue("the call never ends", nanos < Duration.ofMinutes(1).toNanos());
            }
        }
    }

    private boolean isInterrupted(BiConsumer<NexaDatabase, NexaCollection<Document>> call, long nanos)
            throws Exception {
        try (NexaClient client = NexaClient.create(TestNode.shared().uri())) {
            NexaCollection<Document> c = client.database().collection(name);
            FutureTask<Boolean> task = new FutureTask<>(() -> {
                try {
                    call.accept(client.database(), c);
                    return false;
                } catch (CancelledException e) {
                    assertTrue(Thread.currentThread().isInterrupted());
                    return true;
                }
            });
            Thread thread = new Thread(task);
            thread.start();
            LockSupport.parkNanos(nanos);
            thread.interrupt();
            boolean wasInterrupted = task.get();
            assertEquals("k1", c.get("k1").orElseThrow().id());
            return wasInterrupted;
        }
    }

    @Test
    public void aLookupThatHangsDelaysNoOtherNameAndANameIsFollowed() throws Exception {
        try {
            Support.run("cc", "--version");
        } catch (IOException e) {
            assumeNoException("cc is missing", e);
        }
        Path names = folder.getRoot().toPath();
        Path library = names.resolve("resolver.so");
        Support.run("cc", "-shared", "-fPIC", "-o", library, Support.CONFORMANCE.resolve("resolver.c"), "-ldl");
        // By default the JVM keeps an address for 30 seconds.
        Support.run("env", "LD_PRELOAD=" + library, "NEXA_TEST_NAMES=" + names, "timeout", "120",
                Path.of(System.getProperty("java.home"), "bin", "java"), "-XX:TieredStopAtLevel=1",
                "-Dsun.net.inetaddr.ttl=0", "-cp", System.getProperty("java.class.path"),
                IsolationTest.class.getName(), TestNode.shared().port());
    }

    /** Runs with the mock resolver. The argument is the port of a node. */
    public static void main(String[] arguments) throws Exception {
        Path entry = Path.of(System.getenv("NEXA_TEST_NAMES"), "db.test");
        Files.writeString(entry, "127.0.0.2");
        String uri = "nexadb://stuck.test:%1$s,db.test:%1$s?connectTimeoutMS=500&serverSelectionTimeoutMS=30000"
                .formatted(arguments[0]);
        try (NexaClient client = NexaClient.create(uri)) {
            NexaDatabase hasty = client.database().withTimeout(Duration.ofMillis(200));
            fails(NexaTimeoutException.class, "stuck.test", hasty::ping);
            Files.writeString(entry, "127.0.0.1");
            client.database().ping();
        }
        // A change stream waits for this before it tries another node.
        ClientOptions options = ClientOptions.parse(uri);
        Connection connection = new Connection(new Node(options.hosts.get(0), true));
        connection.open(options, null, null);
        connection.drained.join();
    }
}
