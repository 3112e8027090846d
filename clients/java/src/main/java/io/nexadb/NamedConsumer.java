package io.nexadb;

import io.nexadb.options.CreateConsumerOptions;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;

/** The named consumer of a change stream, and what the application has yet to acknowledge. */
final class NamedConsumer {
    private static final System.Logger LOG = System.getLogger("io.nexadb");

    private final Scope scope;
    private final String name;
    /** The token of the last event that the application has received; null once acknowledged. */
    private final AtomicReference<byte[]> unacknowledged = new AtomicReference<>();
    private volatile CompletableFuture<Void> heartbeatAdvance = Futures.done(null);

    NamedConsumer(Scope scope, String name) {
        this.scope = scope;
        this.name = name;
    }

    /** Creates the consumer unless it exists, and returns its position. */
    CompletableFuture<byte[]> create(boolean isLive) {
        return new AsyncDatabase(scope).createConsumer(name, new CreateConsumerOptions().live(isLive));
    }

    void delivered(byte[] token) {
        unacknowledged.set(token.clone());
    }

    CompletableFuture<Void> ack() {
        byte[] token = unacknowledged.get();
        return token == null ? Futures.done(null) : Futures.map(advance(token), done -> {
            unacknowledged.compareAndSet(token, null);
            return null;
        });
    }

    /** Takes a heartbeat that no unread event precedes. The next one makes up for a failure. */
    void heartbeat(byte[] token) {
        if (unacknowledged.get() == null && heartbeatAdvance.isDone()) {
            heartbeatAdvance = advance(token).exceptionally(error -> {
                LOG.log(System.Logger.Level.DEBUG, "a heartbeat did not advance the consumer " + name, error);
                return null;
            });
        }
    }

    private CompletableFuture<Void> advance(byte[] token) {
        return scope.run(RequestType.ADVANCE_CONSUMER,
                () -> Document.of("name", name).append("resume_after", token), frame -> null);
    }
}
