package io.nexadb;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import io.nexadb.errors.IncompleteWriteException;
import io.nexadb.errors.MappingException;
import io.nexadb.errors.ValidationException;
import io.nexadb.options.Metric;
import io.nexadb.options.UpdateByFilterOptions;
import io.nexadb.options.VectorSearchOptions;
import java.math.BigInteger;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.IntStream;
import org.junit.After;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

/** Integers, UUIDs and ObjectIds as keys. */
public class KeysTest {
    private static final String OID = "57e193d7a9cc81b4027498b5";
    /** In key order. */
    private static final List<Object> KEYS =
            List.of(Long.MIN_VALUE, 0L, 7L, BigInteger.ONE.shiftLeft(63), "7", new UUID(0, 7), new ObjectId(OID));

    @Rule
    public final Timeout timeout = Timeout.seconds(180);

    private final NexaClient client = NexaClient.create(TestNode.shared().uri());
    private final NexaCollection<Document> c = client.database().collection(Support.uniqueName());

    record User(@Field("_id") int id, String name) {
    }

    record Order(@Field("_id") ObjectId key, Object id) {
    }

    record Device(Optional<UUID> id) {
    }

    record Counter(@Field("_id") Long id) {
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
    public void aKeyKeepsItsTypeInRequestsResultsAndEvents() {
        try (ChangeStream<Document> changes = c.watch()) {
            BatchResult batch = c.write(KEYS.stream()
                    .map(key -> Write.put(key, Document.of("vector", new float[] {KEYS.indexOf(key), 1}))).toList());
            assertEquals(KEYS, batch.idValues());
            assertEquals(List.of("Long('9223372036854775808')", "7", "UUID('00000000-0000-0000-0000-000000000007')",
                    "ObjectId('" + OID + "')"), batch.ids().subList(3, 7));
            KEYS.forEach(key -> assertEquals(key, changes.next().keyValue()));
        }
        for (List<Optional<Document>> found : List.of(c.getMany(KEYS), c.getPipelined(KEYS))) {
            assertEquals(KEYS, found.stream().map(each -> each.orElseThrow().get("_id")).toList());
        }
        List<Hit<Document>> hits = c.vectorSearchLike(KEYS.get(0), new VectorSearchOptions().metric(Metric.L2));
        assertEquals(KEYS.subList(1, 7), hits.stream().map(Hit::idValue).toList());
        Map<String, ?> updates = Map.of("n", 1);
        for (Object key : KEYS) {
            UpdateResult rest = c.updateMany(Map.of(), updates, new UpdateByFilterOptions().startAfter(key));
            assertEquals(6 - KEYS.indexOf(key), rest.matched());
            assertEquals(key, c.update(key, updates).orElseThrow().get("_id"));
            assertTrue(c.delete(key));
            UpdateResult made = c.updateOne(Map.of("_id", key), updates, new UpdateByFilterOptions().upsert(true));
            assertEquals(key, made.upsertedIdValue());
        }
    }

    @Test
    public void aRecordWithAnIntegerKey() {
        NexaCollection<User> users = c.as(User.class);
        assertEquals("Long('7')", users.insert(new User(7, "Ann")));
        assertEquals(Optional.of(new User(7, "Ann")), users.get(7));
        assertEquals(Optional.empty(), users.get("7"));
        BulkWriteResult bulk = users.bulkWrite(List.of(WriteModel.insertOne(new User(8, "Bo"))));
        assertEquals(Map.of(0, 8L), bulk.insertedIds());
        assertThrows(ValidationException.class, () -> users.delete(1.5));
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
