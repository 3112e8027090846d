package io.nexadb;

import io.nexadb.errors.ClosedException;
import io.nexadb.errors.ValidationException;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/**
 * The committed changes of a collection or database, in order. After a failure of its connection or
 * node it resumes without missing or repeating an event. Any thread may close it.
 *
 * @param <T> the type of the documents
 */
public final class ChangeStream<T> implements AutoCloseable {
    private final AsyncChangeStream<T> source;

    ChangeStream(AsyncChangeStream<T> source) {
        this.source = source;
    }

    /** Blocks until the next event. */
    public ChangeEvent<T> next() {
        return Futures.await(source::next);
    }

    /** Returns the next event, or nothing if none arrives in time. A zero timeout does not wait. */
    public Optional<ChangeEvent<T>> poll(Duration timeout) {
        long deadline = Scheduler.now() + Arguments.millis(timeout);
        return Optional.ofNullable(Futures.await(() -> {
            CompletableFuture<ChangeEvent<T>> next = source.next();
            Scheduler.limit(next, deadline, () -> next.complete(null));
            return next;
        }));
    }

    /**
     * Returns the position after the events returned so far, for the option {@code resumeAfter}.
     */
    public byte[] resumeToken() {
        return source.resumeToken();
    }

    /**
     * Advances the stream's named consumer to the last event returned.
     *
     * @throws ValidationException without the option {@code consumer}
     */
    public void ack() {
        Futures.await(source::ack);
    }

    /** Closes the connection. A blocked read fails with {@link ClosedException}. */
    @Override
    public void close() {
        source.close();
    }
}
