package io.nexadb;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertSame;
import static org.junit.Assert.assertThrows;

import io.nexadb.errors.BatchWriteException;
import io.nexadb.errors.ClosedException;
import io.nexadb.errors.DuplicateKeyException;
import io.nexadb.errors.IncompleteWriteException;
import io.nexadb.errors.NexaException;
import io.nexadb.errors.TransactionAbortedException;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.junit.After;
import org.junit.Before;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

/** A call does all that it was asked, or throws. */
public class FailureTest {
    @Rule
    public final Timeout timeout = Timeout.seconds(180);

    private FaultyProxy proxy;
    private NexaClient client;
    private NexaCollection<Document> c;

    @Before
    public void connect() throws IOException {
        proxy = new FaultyProxy(TestNode.shared());
        client = NexaClient.create(proxy.uri());
        c = client.database().collection(Support.uniqueName());
        c.insertMany(Support.numbered(2));
    }

    @After
    public void close() throws IOException {
        client.close();
        proxy.close();
    }

    private Object insertNewAndOld(NexaDatabase db) {
        return db.command(RequestType.BATCH_WRITE, Map.of("collection", c.name(), "atomic", false,
                "documents", List.of(Map.of("_id", "new"), Map.of("_id", "k0"))));
    }

    @Test
    public void aCommandReportsAFailedWriteOfABatch() {
        BatchResult result = assertThrows(BatchWriteException.class, () -> insertNewAndOld(client.database())).result();
        assertEquals(1, result.count());
        assertEquals(1, result.errors().get(0).index());
    }

    @Test
    public void aCommandReportsAWriteThatStoppedEarly() {
        proxy.inject(FaultyProxy.Fault.STOP_EARLY, RequestType.UPDATE_BY_FILTER);
        Map<String, ?> fields =
                Map.of("collection", c.name(), "filters", Map.of(), "updates", Support.INCREMENT, "many", true);
        IncompleteWriteException error = assertThrows(IncompleteWriteException.class,
                () -> client.database().command(RequestType.UPDATE_BY_FILTER, fields));
        assertEquals(List.of(1L, "k1"), List.of(error.modified(), error.lastKey()));
    }

    @Test
    public void everyFailedWriteAbortsItsTransaction() {
        List<Consumer<NexaDatabase>> writes = List.of(
                this::insertNewAndOld,
                tx -> tx.collection(c.name()).bulkWriter(),
                tx -> tx.collection(c.name()).channel("main", ChannelOptions.DEFAULT),
                tx -> tx.collection(c.name()).createIndex(null),
                tx -> tx.transaction(inner -> inner.collection(c.name()).delete("k0")));
        for (Consumer<NexaDatabase> write : writes) {
            assertThrows(TransactionAbortedException.class, () -> client.database().transaction(tx -> {
                tx.collection(c.name()).insert(Document.of("_id", "half"));
                return assertThrows(NexaException.class, () -> write.accept(tx));
            }));
        }
        assertEquals(2, c.count(Filters.all()));
    }

    @Test
    public void aWriterThatHasFailedDoesNotCloseNormally() {
        BulkWriter<Document> bulk = c.bulkWriter();
        bulk.insert(Document.of("_id", "k0"));
        Throwable first = assertThrows(DuplicateKeyException.class, bulk::flush);
        assertSame(first, assertThrows(ClosedException.class, bulk::close).getCause());

        ChannelWriter<Document> channel = c.channel("main", ChannelOptions.DEFAULT);
        channel.insert(Document.of("_id", "k0"));
        channel.advance("1");
        first = assertThrows(DuplicateKeyException.class, channel::flush);
        assertSame(first, assertThrows(ClosedException.class, channel::close).getCause());
    }

    @Test
    public void aCursorThatWasClosedEarlyDoesNotLookWhole() {
        Cursor<Document> cut = c.find(Filters.all());
        cut.next();
        cut.close();
        assertThrows(ClosedException.class, cut::hasNext);

        Cursor<Document> whole = c.find(Filters.all());
        assertEquals(2, whole.toList().size());
        assertFalse(whole.hasNext());
    }
}
