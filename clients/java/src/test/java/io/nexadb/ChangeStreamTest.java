package io.nexadb;

import static org.junit.Assert.assertArrayEquals;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertTrue;

import io.nexadb.FaultyProxy.Fault;
import io.nexadb.errors.ServerException;
import io.nexadb.errors.ValidationException;
import io.nexadb.options.SubscribeChangesOptions;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import org.junit.After;
import org.junit.Before;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

/** The rules of change streams and named consumers that cases.json cannot express. */
public class ChangeStreamTest {
    @Rule
    public final Timeout timeout = Timeout.seconds(180);

    private FaultyProxy proxy;
    private NexaClient client;
    private NexaDatabase db;
    private NexaCollection<Document> c;

    @Before
    public void connect() throws Exception {
        proxy = new FaultyProxy(TestNode.shared());
        // A new stream begins after the last write that is on disk.
        client = NexaClient.create(proxy.uri() + "?durability=disk");
        db = client.database(Support.uniqueName());
        c = db.collection("c");
    }

    @After
    public void close() throws Exception {
        client.close();
        proxy.close();
    }

    private static SubscribeChangesOptions options() {
        return new SubscribeChangesOptions();
    }

    private byte[] position() {
        return db.listConsumers().get(0).get("resume_token", byte[].class);
    }

    @Test
    public void aHeartbeatAdvancesTheConsumerOnlyPastAcknowledgedEvents() throws Exception {
        byte[] start = db.createConsumer("billing");
        try (ChangeStream<Document> changes = c.watch(options().consumer("billing"))) {
            c.insert(Document.of("_id", "a"));
            byte[] event = changes.next().resumeToken();
            db.collection("other").insert(new Document());
            Support.eventually("a heartbeat", () -> !Arrays.equals(event, changes.resumeToken()));
            assertArrayEquals(start, position());
            changes.ack();
            Support.eventually("a heartbeat advances it", () -> !Arrays.equals(event, position()));
            assertTrue(proxy.count(RequestType.ADVANCE_CONSUMER) >= 2);
        }
    }

    @Test
    public void theRequestsOfConsumersAreRetried() {
        proxy.inject(Fault.LOSE_RESPONSE, RequestType.CREATE_CONSUMER);
        try (ChangeStream<Document> changes = c.watch(options().consumer("billing"))) {
            c.insert(new Document());
            changes.next();
            proxy.inject(Fault.LOSE_RESPONSE, RequestType.ADVANCE_CONSUMER);
            changes.ack();
        }
        assertEquals(2, proxy.count(RequestType.CREATE_CONSUMER));
        assertTrue(proxy.count(RequestType.ADVANCE_CONSUMER) >= 2);
    }

    @Test
    public void invalidCallsCreateNoConsumer() {
        Support.fails(ValidationException.class, "not both",
                () -> c.watch(options().consumer("billing").resumeAfter(new byte[33])));
        Support.fails(ValidationException.class, "order",
                () -> c.watch(options().consumer("billing").filter(Map.of("_id", Map.of("a", 1, "b", 2)))));
        Support.fails(ValidationException.class, "name", () -> c.watch(options().consumer("")));
        try (ChangeStream<Document> changes = c.watch()) {
            Support.fails(ValidationException.class, "consumer", changes::ack);
        }
        Support.fails(ServerException.class, "transaction", () -> db.transaction(tx -> tx.createConsumer("billing")));
        assertEquals(List.of(), db.listConsumers());
    }

    @Test
    public void aLiveQueryResumesAmongItsFirstMatches() {
        c.insertMany(Support.numbered(2));
        byte[] token;
        try (ChangeStream<Document> changes = c.watch(options().live(true))) {
            token = changes.next().resumeToken();
        }
        try (ChangeStream<Document> rest = c.watch(options().live(true).resumeAfter(token))) {
            assertEquals(List.of("k1", "ready"), List.of(rest.next().key(), rest.next().operation()));
        }
    }

    @Test
    public void aRenameHasTheNewName() {
        c.insert(new Document());
        try (ChangeStream<Document> changes = c.watch()) {
            c.rename("d");
            ChangeEvent<Document> event = changes.next();
            assertEquals(List.of(db.name(), "d"), List.of(event.toDatabase(), event.toCollection()));
        }
    }
}
