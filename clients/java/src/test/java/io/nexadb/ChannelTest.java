package io.nexadb;

import static io.nexadb.Support.fails;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertTrue;

import io.nexadb.errors.CancelledException;
import io.nexadb.errors.ChannelFencedException;
import io.nexadb.errors.ServerException;
import io.nexadb.errors.ValidationException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.After;
import org.junit.Test;

/** What only this client's channel writer has. {@link ChannelCasesTest} has the rest. */
public class ChannelTest {
    private final NexaClient client = NexaClient.create(TestNode.shared().uri());
    private final NexaDatabase db = client.database(Support.uniqueName());
    private final NexaCollection<Document> events = db.collection("events");

    @After
    public void closeClient() {
        client.close();
    }

    @Test(timeout = 300_000)
    public void batchesInFlightAreBoundedAndAnInterruptCancelsNone() throws Exception {
        try (FaultyProxy proxy = new FaultyProxy(TestNode.shared());
                NexaClient proxied = NexaClient.create(proxy.uri());
                ChannelWriter<Document> channel = proxied.database(db.name()).collection("events")
                        .channel("main", ChannelOptions.DEFAULT.withBatchSize(1).withInFlight(2))) {
            proxy.inject(FaultyProxy.Fault.DELAY_RESPONSE, RequestType.CHANNEL_WRITE);
            for (String offset : List.of("1", "2")) {
                channel.insert(new Document());
                channel.advance(offset);
            }
            channel.insert(new Document());
            Thread.currentThread().interrupt();
            fails(CancelledException.class, "interrupted", () -> channel.advance("3"));
            assertTrue(Thread.interrupted());
            proxy.resume();
            channel.advance("3");
            channel.flush();
            assertEquals(Optional.of("3"), channel.offset());
            assertEquals(3, events.count(Map.of()));
        }
    }

    @Test
    public void tryWithResourcesThrowsTheErrorOfTheBatch() {
        fails(ChannelFencedException.class, "", () -> {
            try (ChannelWriter<Document> channel = events.channel("main")) {
                events.dropChannel("main");
                channel.advance("1");
                channel.flush();
            }
        });
    }

    @Test
    public void aRecordThatCannotBeEncodedCanBeRejected() {
        try (ChannelWriter<Document> channel = events.channel("main", ChannelOptions.DEFAULT.withDeadLetters("d"))) {
            fails(ValidationException.class, "cannot be stored", () -> channel.insert(Document.of("n", new Object())));
            fails(ValidationException.class, "surrogate", () -> channel.advance("\ud800"));
            channel.reject(new byte[] {-1}, "an object");
            channel.advance("1");
            channel.flush();
            assertEquals(List.of(0L, 1L), List.of(channel.written(), channel.rejected()));
        }
    }

    @Test
    public void anInvalidOptionOrATransactionOpensNoChannel() {
        try (ChannelWriter<Document> owner = events.channel("main")) {
            fails(ValidationException.class, "inFlight", () -> ChannelOptions.DEFAULT.withInFlight(0));
            fails(ValidationException.class, "options", () -> events.channel("main", null));
            fails(ServerException.class, "transaction",
                    () -> db.transaction(tx -> tx.collection("events").channel("main")));
            owner.advance("1");
        }
    }
}
