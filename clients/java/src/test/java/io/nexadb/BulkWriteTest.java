package io.nexadb;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import io.nexadb.errors.BulkWriteException;
import io.nexadb.errors.DuplicateKeyException;
import io.nexadb.errors.ValidationException;
import io.nexadb.options.Sort;
import io.nexadb.options.UpdateByFilterOptions;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.After;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

/** Bulk writes by filter, and updates by pipeline. */
public class BulkWriteTest {
    private static final List<WriteModel> MIXED = List.of(
            insert("a"), insert("b"),
            WriteModel.updateMany(Map.of("n", 1), Support.INCREMENT),
            WriteModel.insertOne(Map.of("_id", "c", "n", "text")), insert("a"), insert("d"),
            WriteModel.updateMany(Map.of(), Support.INCREMENT),
            WriteModel.updateOne(Map.of("_id", "e"), Map.of("n", 9), new UpdateByFilterOptions().upsert(true)),
            WriteModel.replaceOne(Map.of("n", 2), Map.of("n", 7), new UpdateByFilterOptions().sort(Sort.desc("_id"))),
            WriteModel.deleteOne(Map.of("_id", "none")), WriteModel.deleteMany(Map.of("n", 2)));

    @Rule
    public final Timeout timeout = Timeout.seconds(180);

    private final NexaClient client = NexaClient.create(TestNode.shared().uri());
    private final NexaCollection<Document> c = client.database().collection(Support.uniqueName());

    @After
    public void close() {
        client.close();
    }

    private static WriteModel insert(String key) {
        return WriteModel.insertOne(Map.of("_id", key, "n", 1));
    }

    private String keys() {
        return c.query(Map.of()).stream().map(each -> each.get("_id", String.class)).collect(Collectors.joining());
    }

    private String failure(boolean isOrdered) {
        BulkWriteException error =
                Support.fails(BulkWriteException.class, "first 4", () -> c.bulkWrite(MIXED, isOrdered));
        assertTrue(error.getCause() instanceof DuplicateKeyException);
        BulkWriteResult r = error.result();
        return List.of(r.insertedIds(), r.upsertedIds(), r.matched(), r.modified(), r.deleted(), r.acknowledged(),
                r.errors().stream().map(each -> each.index() + each.code()).toList()).toString();
    }

    @Test
    public void anOrderedListStopsAtAFailure() {
        assertEquals("[{0=a, 1=b, 3=c}, {}, 2, 2, 0, 5, [4DUPLICATE]]", failure(true));
        assertEquals("abc", keys());
    }

    @Test
    public void anUnorderedListContinues() {
        assertEquals("[{0=a, 1=b, 3=c, 5=d}, {7=e}, 3, 3, 1, 11, [4DUPLICATE, 6BAD_UPDATE]]", failure(false));
        assertEquals("bcde", keys());
    }

    @Test
    public void insertsAreNumberedAcrossBatches() {
        List<WriteModel> models = IntStream.range(0, 2500).mapToObj(n -> insert("k" + n % 2499)).toList();
        BulkWriteResult r = Support.fails(BulkWriteException.class, "first 2499", () -> c.bulkWrite(models)).result();
        assertEquals(2499, r.insertedIds().size());
        assertEquals("k2498", r.insertedIds().get(2498));
    }

    @Test
    public void aMistakeStopsTheListBeforeItsFirstWrite() {
        for (WriteModel mistake : List.of(WriteModel.deleteMany(null), WriteModel.insertOne(null),
                WriteModel.updateOne(Map.of(), Map.of("n", new Object())))) {
            assertThrows(ValidationException.class, () -> c.bulkWrite(List.of(insert("a"), mistake)));
        }
        assertEquals(0, c.bulkWrite(List.of()).acknowledged());
        assertEquals("", keys());
    }

    @Test
    public void aListInATransactionIsAtomic() {
        c.bulkWrite(List.of(insert("a")));
        assertThrows(DuplicateKeyException.class, () -> client.database().transaction(tx -> tx.collection(c.name())
                .bulkWrite(List.of(WriteModel.deleteMany(Map.of()), insert("b"), insert("b")), false)));
        assertEquals("a", keys());
    }

    @Test
    public void anUpdateCanBeAPipeline() {
        Map<String, ?> twice = Map.of("$pipeline",
                List.of(Map.of("$set", Map.of("n", Map.of("$multiply", List.of("$n", 2))))));
        c.bulkWrite(List.of(insert("a"), insert("b"), WriteModel.updateOne(Map.of("_id", "b"), twice)));
        assertEquals(2, c.updateMany(Map.of(), twice).modified());
        assertEquals(8L, c.update("b", twice).orElseThrow().get("n"));
        Support.fails(ValidationException.class, "$group",
                () -> c.updateOne(Map.of(), Map.of("$pipeline", List.of(Map.of("$group", Map.of("_id", 1))))));
    }
}
