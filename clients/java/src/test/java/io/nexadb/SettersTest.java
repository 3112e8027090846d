package io.nexadb;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertNotNull;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import io.nexadb.errors.NexaException;
import io.nexadb.errors.ValidationException;
import io.nexadb.options.Durability;
import io.nexadb.options.Options;
import io.nexadb.options.QueryOptions;
import io.nexadb.options.ReadConcern;
import io.nexadb.options.ReadPreference;
import io.nexadb.options.Sort;
import io.nexadb.options.WriteConcern;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import org.junit.Test;

/** Every setter outside the option builders has its effect. Reflection finds one without a case. */
public class SettersTest {
    private static final String TRACE = "00-0123456789abcdef0123456789abcdef-0123456789abcdef-01";
    private static final Duration HOUR = Duration.ofHours(1);

    private final Set<Method> untested = new HashSet<>();
    private FaultyProxy proxy;
    private NexaDatabase db;
    private NexaCollection<Document> c;

    record Row(long n) {
    }

    /** Returns the public methods that return their own class, or are named like setters. */
    static Set<Method> setters() throws Exception {
        Set<Method> found = new HashSet<>();
        Path root = Path.of("src/main/java");
        try (Stream<Path> files = Files.walk(root)) {
            for (Path file : files.filter(it -> it.getFileName().toString().matches("\\w+\\.java")).toList()) {
                String name = root.relativize(file).toString().replace(".java", "").replace('/', '.');
                Stream.of(Class.forName(name).getNestMembers()).filter(SettersTest::isVisible)
                        .flatMap(type -> Stream.of(type.getDeclaredMethods())).filter(SettersTest::isSetter)
                        .forEach(found::add);
            }
        }
        return found;
    }

    private static boolean isVisible(Class<?> type) {
        return type == null || Modifier.isPublic(type.getModifiers()) && isVisible(type.getEnclosingClass());
    }

    private static boolean isSetter(Method method) {
        return Modifier.isPublic(method.getModifiers()) && !Modifier.isStatic(method.getModifiers())
                && (method.getReturnType() == method.getDeclaringClass() || method.getName().matches("(set|with).*"));
    }

    /** Marks a setter as tested in each class. A blocking class delegates to the asynchronous one. */
    private void covers(String name, Class<?>... types) {
        for (Class<?> type : types) {
            List<Method> named = untested.stream()
                    .filter(it -> it.getDeclaringClass() == type && it.getName().equals(name)).toList();
            assertEquals(type + " has one " + name, 1, named.size());
            untested.remove(named.get(0));
        }
    }

    /** Returns the request that a call sends. Whether the node accepts it does not matter. */
    private Document sent(RequestType type, Runnable call) {
        int before = proxy.count(type);
        try {
            call.run();
        } catch (NexaException e) {
            assertTrue(e.toString(), proxy.count(type) > before);
        }
        assertTrue(type + " was not sent", proxy.count(type) > before);
        return proxy.last(type);
    }

    @Test(timeout = 300_000)
    public void everySetterHasItsEffect() throws Exception {
        untested.addAll(setters());
        untested.removeIf(setter -> Options.class.isAssignableFrom(setter.getDeclaringClass()));
        try (FaultyProxy opened = new FaultyProxy(TestNode.shared());
                NexaClient client = NexaClient.create(opened.uri())) {
            proxy = opened;
            db = client.database(Support.uniqueName());
            c = db.collection("c");
            checkWrites();
            checkChannelOptions();
            checkViews();
            checkWriteConcerns();
            checkSorts();
            checkClientOptions();
            checkSslContext();
        }
        covers("append", Document.class);
        assertEquals(Map.of("n", 1), new Document().append("n", 1));
        assertEquals("add cases for these", Set.of(), untested);
    }

    private void checkWrites() {
        Write insert = Write.insert(Map.of());
        Map<String, ?> filter = Map.of("n", 1L);
        for (Write write : List.of(insert, Write.put("k", Map.of()), Write.update("k", filter), Write.delete("k"))) {
            assertEquals("other", operation(write.in("other")).get("collection"));
            assertEquals(true, operation(write.upsert(true)).get("upsert"));
            assertEquals(7L, operation(write.ifMatch(7)).get("if_match"));
            assertEquals(filter, operation(write.guard(filter)).get("filters"));
        }
        Write delete = Write.delete("k");
        for (Write write : List.of(insert.upsert(true), insert.ifMatch(7), insert.guard(filter), delete.upsert(true))) {
            assertThrows(ValidationException.class, () -> c.write(List.of(write)));
        }
        Stream.of("in", "upsert", "ifMatch", "guard").forEach(name -> covers(name, Write.class));
    }

    private Document operation(Write write) {
        Document batch = sent(RequestType.BATCH_WRITE, () -> c.write(List.of(write)));
        return Support.documents(batch.get("operations")).get(0);
    }

    /** {@link ChannelTest} has the effects of the values. */
    private void checkChannelOptions() {
        assertEquals(new ChannelOptions("d", 1, 2, 3),
                ChannelOptions.DEFAULT.withDeadLetters("d").withBatchSize(1).withBatchBytes(2).withInFlight(3));
        Stream.of("withDeadLetters", "withBatchSize", "withBatchBytes", "withInFlight")
                .forEach(name -> covers(name, ChannelOptions.class));
    }

    private void checkViews() {
        String key = (String) c.withRevisions().create(Document.of("n", 1)).get("_id");
        assertNotNull(c.withRevisions().create(new Document()).get("_rev"));
        assertNotNull(c.withRevisions().get(key).orElseThrow().get("_rev"));
        assertNotNull(c.withRevisions().getPipelined(List.of(key)).get(0).orElseThrow().get("_rev"));
        assertEquals(new Row(1), c.as(Row.class).get(key).orElseThrow());
        for (NexaCollection<Document> patient : List.of(c.withTimeout(HOUR), db.withTimeout(HOUR).collection("c"))) {
            long millis = (Long) sent(RequestType.COUNT, () -> patient.count(Map.of())).get("timeout_ms");
            assertTrue(millis + " ms", millis > HOUR.toMillis() / 2);
        }
        Stream.of("withRevisions", "as", "withTimeout")
                .forEach(name -> covers(name, NexaCollection.class, AsyncCollection.class));

        assertEquals("other", counting(db.database("other")).get("database"));
        assertEquals("committed", counting(db.withReadConcern(ReadConcern.COMMITTED)).get("read_concern"));
        NexaDatabase traced = db.withTraceparent(TRACE);
        assertEquals(TRACE, counting(traced).get("traceparent"));
        Runnable watch = () -> traced.collection("c").watch().close();
        assertEquals(TRACE, sent(RequestType.SUBSCRIBE_CHANGES, watch).get("traceparent"));
        assertEquals("majority", deleting(WriteConcern.MAJORITY).get("w"));
        Runnable snapshot = () -> db.withReadPreference(ReadPreference.NEAREST).readOnlyTransaction(tx -> null);
        assertEquals(false, sent(RequestType.BEGIN, snapshot).get("require_leader"));
        Stream.of("database", "withTimeout", "withReadConcern", "withTraceparent", "withWriteConcern",
                "withReadPreference").forEach(name -> covers(name, NexaDatabase.class, AsyncDatabase.class));
    }

    private Document counting(NexaDatabase view) {
        return sent(RequestType.COUNT, () -> view.collection("c").count(Map.of()));
    }

    private Document deleting(WriteConcern concern) {
        return sent(RequestType.DELETE, () -> db.withWriteConcern(concern).collection("c").delete("k"));
    }

    private void checkWriteConcerns() {
        assertEquals(3_600_000L, deleting(WriteConcern.MAJORITY.withTimeout(HOUR)).get("wtimeout_ms"));
        assertEquals("disk", deleting(WriteConcern.DEFAULT.withDurability(Durability.DISK)).get("durability"));
        Stream.of("withTimeout", "withDurability").forEach(name -> covers(name, WriteConcern.class));
    }

    private void checkSorts() {
        QueryOptions sorted = new QueryOptions().sort(Sort.asc("a").thenDesc("b").thenAsc("c"));
        assertEquals(List.of(List.of("a", 1L), List.of("b", -1L), List.of("c", 1L)),
                sent(RequestType.QUERY, () -> c.query(Map.of(), sorted)).get("sort"));
        assertEquals(List.of(List.of("a", 1L), List.of("b", "2dsphere")),
                sent(RequestType.CREATE_INDEX, () -> c.createIndex(Sort.asc("a").thenGeo2dsphere("b"))).get("keys"));
        Stream.of("thenAsc", "thenDesc", "thenGeo2dsphere").forEach(name -> covers(name, Sort.class));
    }

    private void checkClientOptions() throws Exception {
        assertEquals("shop", login(options -> options.with("appName", "shop")).get("client"));
        Document login = login(options -> options.withCredentials("ann", "secret"));
        assertEquals(List.of("ann", "secret"), List.of(login.get("username"), login.get("password")));
        assertEquals("key", login(options -> options.withApiKey("key")).get("api_key"));
        Stream.of("with", "withCredentials", "withApiKey").forEach(name -> covers(name, ClientOptions.class));
    }

    /** A proxy of its own sees no CONNECT of another client. */
    private static Document login(UnaryOperator<ClientOptions> setter) throws Exception {
        try (FaultyProxy own = new FaultyProxy(TestNode.shared());
                NexaClient client = NexaClient.create(setter.apply(ClientOptions.parse(own.uri())))) {
            client.database().async().ping();
            Support.eventually("a CONNECT", () -> own.count(RequestType.CONNECT) > 0);
            return own.last(RequestType.CONNECT);
        }
    }

    /** The context is in use if the handshake draws on its random numbers. */
    private void checkSslContext() throws Exception {
        AtomicBoolean isUsed = new AtomicBoolean();
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(null, null, new SecureRandom() {
            private static final long serialVersionUID = 1L;

            @Override
            public void nextBytes(byte[] bytes) {
                isUsed.set(true);
                super.nextBytes(bytes);
            }
        });
        isUsed.set(false);
        try (ServerSocket listener = new ServerSocket(0, 50, InetAddress.getByName("127.0.0.1"));
                NexaClient client = NexaClient.create(
                        ClientOptions.parse("nexadb://127.0.0.1:" + listener.getLocalPort()).withSslContext(context))) {
            client.database().async().ping();
            try (Socket socket = listener.accept()) {
                assertEquals("the type of a TLS handshake record", 22, socket.getInputStream().read());
            }
        }
        assertTrue(isUsed.get());
        covers("withSslContext", ClientOptions.class);
    }
}
