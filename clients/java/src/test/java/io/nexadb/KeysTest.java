package io.nexadb;

import static org.junit.Assert.assertArrayEquals;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import io.nexadb.errors.IncompleteWriteException;
import io.nexadb.errors.MappingException;
import io.nexadb.errors.ValidationException;
import io.nexadb.options.Metric;
import io.nexadb.options.UpdateByFilterOptions;
import io.nexadb.options.VectorSearchOptions;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.IntFunction;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.After;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

/** Keys that are not strings. */
public class KeysTest {
    private static final String OID = "57e193d7a9cc81b4027498b5";
    private static final Document OBJECT = Document.of("z", "x").append("a", Arrays.asList(null, 1L));
    /** In key order. */
    private static final List<Object> KEYS = List.of(Long.MIN_VALUE, 0L, new BigDecimal("0.1"), 1.5, 7L,
            BigInteger.ONE.shiftLeft(63), Double.POSITIVE_INFINITY, "7", OBJECT, new byte[0], new byte[] {7}, false,
            true, Instant.ofEpochSecond(7), new UUID(0, 7), new ObjectId(OID));

    @Rule
    public final Timeout timeout = Timeout.seconds(180);

    private final NexaClient client = NexaClient.create(TestNode.shared().uri());
    private final NexaCollection<Document> c = client.database().collection(Support.uniqueName());

    record User(@Field("_id") int id, String name) {
    }

    record Order(@Field("_id") ObjectId key, Object id) {
    }

    record Device(@Field("_id") Optional<UUID> id) {
    }

    record Counter(@Field("_id") Long id) {
    }

    record Price(String currency, BigDecimal amount) {
    }

    record Offer(@Field("_id") Price key) {
    }

    /** Returns a key as the methods by key take it. */
    private static Object argument(Object key) {
        return key instanceof Document ? Map.of("_id", key) : key;
    }

    /** Unlike {@code equals}, this compares the bytes of arrays and the order of fields. */
    private static void assertSameKey(Object expected, Object actual) {
        assertTrue(expected.getClass() == actual.getClass() || expected instanceof List<?>);
        assertArrayEquals(Encoder.encode(expected, 0), Encoder.encode(actual, 0));
    }

    @After
    public void close() {
        client.close();
    }

    @Test
    public void aNullKeyIsGeneratedInItsDeclaredType() {
        NexaCollection<Order> orders = c.as(Order.class);
        Order unset = new Order(null, null);
        ObjectId key = orders.create(new Order(null, "external")).key();
        orders.insertMany(List.of(unset, unset));
        orders.write(List.of(Write.insert(unset), Write.put(key, unset)));
        orders.bulkWrite(List.of(WriteModel.insertOne(unset), WriteModel.replaceOne(Map.of("_id", key), unset)), true);
        Support.fails(ValidationException.class, "cannot be generated",
                () -> c.as(Counter.class).create(new Counter(null)));
        assertEquals(5, orders.query(Map.of()).size());

        UUID id = c.as(Device.class).create(new Device(Optional.empty())).id().orElseThrow();
        assertEquals(id, c.get(id).orElseThrow().get("_id"));
    }

    @Test
    public void anUpsertGeneratesAKeyOfTheDeclaredType() {
        NexaCollection<Order> orders = c.as(Order.class);
        UpdateByFilterOptions upsert = new UpdateByFilterOptions().upsert(true);
        Map<String, ?> updates = Map.of("a", 1);
        ObjectId named = new ObjectId(OID);
        for (int round = 0; round < 2; round++) {
            orders.updateOne(Map.of("id", 1), updates, upsert);
            orders.updateMany(Map.of("id", 2, "_id", Map.of("$ne", named)), updates, upsert);
            orders.replaceOne(Map.of("id", 3), new Order(null, 3), upsert);
            orders.findOneAndUpdate(Map.of("id", 4), updates, ReturnDocument.AFTER, upsert);
            orders.bulkWrite(List.of(WriteModel.replaceOne(Map.of("id", 5), new Order(null, 5), upsert)));
            assertEquals(5, orders.query(Map.of()).size());
        }
        assertEquals(named, orders.updateOne(Filters.in("_id", List.of(named)), updates, upsert).upsertedIdValue());

        c.drop();
        NexaCollection<Counter> counters = c.as(Counter.class);
        Support.fails(ValidationException.class, "cannot be generated",
                () -> counters.updateOne(Map.of("a", Map.of("_id", 1)), Map.of("n", 1), upsert));
        counters.updateOne(Filters.and(Filters.eq("_id", 1)), updates, upsert);
        counters.updateOne(Map.of("n", 2), Map.of("$setOnInsert", Map.of("_id", 2)), upsert);
        counters.replaceOne(Map.of("n", 3), new Counter(3L), upsert);
        counters.updateOne(Filters.in("_id", List.of(5)), updates, upsert);
        counters.updateOne(Map.of("_id", Map.of("$all", new int[] {6})), updates, upsert);
        counters.updateOne(Map.of("$or", new Object[] {Map.of("_id", 7)}), updates, upsert);
        counters.updateOne(Filters.in("_id", List.of(10, 10L, 10.0)), updates, upsert);
        for (Object open : List.of(Map.of("$in", List.of(8, 9)), Pattern.compile("a"))) {
            Support.fails(ValidationException.class, "cannot be generated",
                    () -> counters.updateOne(Map.of("_id", open), updates, upsert));
        }
        counters.updateOne(Map.of("n", 4), updates, upsert.defaultKey(4));
        assertEquals(List.of(1L, 2L, 3L, 4L, 5L, 6L, 7L, 10L),
                counters.query(Map.of()).stream().map(Counter::id).toList());
    }

    @Test
    public void aComponentNamedIdIsNoKey() {
        record External(UUID id) {
        }
        NexaCollection<External> externals = c.as(External.class);
        External same = new External(new UUID(0, 1));
        assertEquals(new External(null), externals.create(new External(null)));
        externals.insertMany(List.of(same, same));
        assertEquals(3, c.count(Map.of("id", Map.of("$exists", true), "_id", Map.of("$type", "string"))));
        Document created = (Document) client.database()
                .command(RequestType.CREATE, Map.of("collection", c.name(), "data", Map.of("_id", "k")));
        assertEquals(c.get("k").orElseThrow(), created);
    }

    @Test
    public void theTimesOfARecordAreStoredUnlessTheyAreNull() {
        record Note(@Field("_created_at") Instant created, @Field("_updated_at") Optional<Instant> updated, int n) {
        }
        NexaCollection<Note> notes = c.as(Note.class);
        Instant then = Instant.parse("2019-03-01T08:00:00.000001Z");
        assertTrue(notes.create(new Note(null, Optional.empty(), 0)).created().isAfter(then));
        String key = notes.insert(new Note(then, Optional.of(then), 1));
        assertEquals(Optional.of(new Note(then, Optional.of(then), 1)), notes.get(key));
        assertEquals("2019-03-01T08:00:00.000001Z", c.get(key).orElseThrow().get("_created_at"));
        notes.put(key, new Note(then, Optional.of(then), 2));
        assertTrue(notes.get(key).orElseThrow().updated().orElseThrow().isAfter(then));
    }

    @Test
    public void aVerbatimClientReadsWhatItWroteAndGetsKeysOfTheDeclaredType() {
        record Note(@Field("_id") String key, @Field("_created_at") Instant created) {
        }
        try (NexaClient verbatim = NexaClient.create(TestNode.shared().uri() + "?verbatim=true")) {
            Document created = verbatim.database().collection(Support.uniqueName()).create(Document.of("n", 1L));
            assertEquals(Document.of("_id", created.get("_id", ObjectId.class)).append("n", 1L), created);

            NexaCollection<Note> notes = verbatim.database().collection(c.name(), Note.class);
            Note unset = new Note(null, null);
            notes.create(unset);
            notes.insertMany(List.of(unset));
            notes.write(List.of(Write.insert(unset)));
            notes.bulkWrite(List.of(WriteModel.insertOne(unset)));
            notes.updateOne(Map.of("n", 1), Map.of("a", 1), new UpdateByFilterOptions().upsert(true));
            try (BulkWriter<Note> writer = notes.bulkWriter(); ChannelWriter<Note> channel = notes.channel("source")) {
                writer.insert(unset);
                channel.insert(unset);
                channel.advance("1");
            }
            assertEquals(7, notes.query(Map.of()).size());
        }
    }

    @Test
    public void aKeyKeepsItsTypeInRequestsResultsAndEvents() {
        try (ChangeStream<Document> changes = c.watch()) {
            BatchResult batch = c.write(KEYS.stream().map(key ->
                    Write.put(argument(key), Document.of("vector", new float[] {KEYS.indexOf(key), 1}))).toList());
            assertSameKey(KEYS, batch.idValues());
            assertEquals(List.of("Decimal128('0.1')", "Double('1.5')", "Long('7')", "Long('9223372036854775808')",
                    "Double('Infinity')", "7", "Object({\"z\": \"x\", \"a\": [null, Long('1')]})", "Binary('')",
                    "Binary('07')", "Boolean('false')", "Boolean('true')", "Date('1970-01-01T00:00:07Z')",
                    "UUID('00000000-0000-0000-0000-000000000007')", "ObjectId('" + OID + "')"),
                    batch.ids().subList(2, 16));
            KEYS.forEach(key -> assertSameKey(key, changes.next().keyValue()));
        }
        List<Object> arguments = KEYS.stream().map(KeysTest::argument).toList();
        for (List<Optional<Document>> found : List.of(c.getMany(arguments), c.getPipelined(arguments))) {
            assertSameKey(KEYS, found.stream().map(each -> each.orElseThrow().get("_id")).toList());
        }
        List<Hit<Document>> hits =
                c.vectorSearchLike(KEYS.get(0), new VectorSearchOptions().metric(Metric.L2).limit(20));
        assertSameKey(KEYS.subList(1, 16), hits.stream().map(Hit::idValue).toList());
        Map<String, ?> updates = Map.of("n", 1);
        for (Object key : KEYS) {
            UpdateResult rest = c.updateMany(Map.of(), updates, new UpdateByFilterOptions().startAfter(key));
            assertEquals(15 - KEYS.indexOf(key), rest.matched());
            assertSameKey(key, c.update(argument(key), updates).orElseThrow().get("_id"));
            assertTrue(c.delete(argument(key)));
            UpdateResult made = c.updateOne(Map.of("_id", key), updates, new UpdateByFilterOptions().upsert(true));
            assertSameKey(key, made.upsertedIdValue());
        }
    }

    @Test
    public void aFilterIsNoKey() {
        for (Object filter : List.of(Map.of("a", 1), Map.of(), Map.of("_id", 1, "a", 1), new User(7, "Ann"))) {
            Stream.<Runnable>of(() -> c.get(filter), () -> c.delete(filter), () -> c.put(filter, new Document()),
                    () -> c.update(filter, Support.INCREMENT), () -> c.getMany(List.of("k", filter)),
                    () -> c.getPipelined(List.of(filter)), () -> c.write(List.of(Write.delete(filter))),
                    () -> c.vectorSearchLike(filter, new VectorSearchOptions()))
                    .forEach(call -> Support.fails(ValidationException.class, "a filter needs findOne", call));
        }
        c.insert(Document.of("_id", 7));
        assertThrows(ValidationException.class, () -> c.delete(Map.of("_id", Map.of("$gt", 0))));
        assertTrue(c.delete(Map.of("_id", 7)));
    }

    @Test
    public void aMapWithoutAnOrderIsNoKey() {
        Map<String, ?> unordered = Map.of("a", 1, "b", 2);
        for (Object key : List.of(unordered, Document.of("list", List.of(unordered)))) {
            Document named = Document.of("_id", key);
            Stream.<Runnable>of(() -> c.get(named), () -> c.insert(named),
                    () -> c.insertMany(List.of(named)), () -> c.replaceOne(Map.of(), named), () -> c.findOne(named),
                    () -> c.count(Map.of("_id", Map.of("$in", List.of(key)))),
                    () -> c.bulkWrite(List.of(WriteModel.deleteOne(named))),
                    () -> c.updateMany(Map.of(), Support.INCREMENT, new UpdateByFilterOptions().startAfter(key)))
                    .forEach(call -> Support.fails(ValidationException.class, "use a Document or a record", call));
        }
        c.insert(Document.of("_id", 7).append("id", unordered));
        assertEquals(1, c.count(Map.of("_id", Map.of("$gt", 6, "$lt", 8))));
    }

    @Test
    public void aRecordKeepsAKeyThatIsStoredAsAnotherNumber() {
        NexaCollection<Offer> offers = c.as(Offer.class);
        Map.of("7.0", "7", "2.50", "2.5", "0.10", "0.1", "18446744073709551616", "18446744073709551616")
                .forEach((given, read) -> {
                    Offer created = offers.create(new Offer(new Price("EUR", new BigDecimal(given))));
                    assertEquals(new Price("EUR", new BigDecimal(read)), created.key());
                    assertEquals(Optional.of(created), offers.get(Map.of("_id", created.key())));
                });
    }

    @Test
    public void anIncompleteWriteResumesAfterAnObject() {
        IntFunction<Document> key = n -> Document.of("z", n).append("a", "x");
        c.insertMany(IntStream.range(0, 1000)
                .mapToObj(n -> Document.of("_id", key.apply(n)).append("n", n < 999 ? 0 : "text")).toList());
        IncompleteWriteException error =
                assertThrows(IncompleteWriteException.class, () -> c.updateMany(Map.of(), Support.INCREMENT));
        assertSameKey(key.apply((int) error.modified() - 1), error.lastKeyValue());
        UpdateByFilterOptions rest = new UpdateByFilterOptions().startAfter(error.lastKeyValue());
        assertEquals(1000 - error.modified(), c.updateMany(Map.of(), Map.of("n", 1), rest).matched());
    }

    @Test
    public void aRecordWithAnIntegerKey() {
        NexaCollection<User> users = c.as(User.class);
        assertEquals("Long('7')", users.insert(new User(7, "Ann")));
        assertEquals(Optional.of(new User(7, "Ann")), users.get(7));
        assertEquals(Optional.empty(), users.get("7"));
        BulkWriteResult bulk = users.bulkWrite(List.of(WriteModel.insertOne(new User(8, "Bo"))));
        assertEquals(Map.of(0, 8L), bulk.insertedIds());
        for (Object none : List.of(Double.NaN, List.of(7), Pattern.compile("7"), new float[1])) {
            Support.fails(ValidationException.class, "a key must be", () -> users.delete(none));
        }
    }

    @Test
    public void anIncompleteWriteHasItsLastKey() {
        c.insertMany(IntStream.range(0, 5000)
                .mapToObj(n -> Document.of("_id", n).append("n", n < 4999 ? 0 : "text")).toList());
        IncompleteWriteException error = assertThrows(
                IncompleteWriteException.class, () -> c.updateMany(Map.of(), Map.of("$inc", Map.of("n", 1))));
        assertEquals(error.modified() - 1, error.lastKeyValue());
        assertThrows(MappingException.class, error::lastKey);
    }
}
