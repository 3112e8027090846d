package io.nexadb;

import io.nexadb.errors.ClosedException;
import io.nexadb.errors.ValidationException;
import java.lang.ref.Cleaner;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * The committed changes of a collection or database, in order. After a failure of its connection or
 * node it resumes without missing or repeating an event. One read may be pending at a time.
 *
 * @param <T> the type of the documents
 */
public final class AsyncChangeStream<T> implements AutoCloseable {
    private final Subscription<T> subscription;
    private final Cleaner.Cleanable cleanable;

    private AsyncChangeStream(Subscription<T> subscription) {
        this.subscription = subscription;
        this.cleanable = Scheduler.CLEANER.register(this, subscription::close);
    }

    static <T> CompletableFuture<AsyncChangeStream<T>> open(
            Scope scope, Supplier<Document> fields, Function<Object, T> convert) {
        return Futures.call(() -> Futures.map(Subscription.open(scope, fields.get(), convert), AsyncChangeStream::new));
    }

    /** Waits for the next event. Cancelling the future, or timing it out, loses no event. */
    public CompletableFuture<ChangeEvent<T>> next() {
        return subscription.events.take(this);
    }

    /**
     * Passes each event to an action, which must not block, until the stream fails or is closed.
     */
    public CompletableFuture<Void> forEach(Consumer<? super ChangeEvent<T>> action) {
        return Futures.repeat(() -> Futures.map(next(), event -> {
            action.accept(event);
            return Optional.empty();
        }));
    }

    /**
     * Returns the position after the events returned so far, for the option {@code resumeAfter}.
     */
    public byte[] resumeToken() {
        return subscription.consumedToken.clone();
    }

    /**
     * Advances the stream's named consumer to the last event returned. Without the option
     * {@code consumer}, this fails with {@link ValidationException}.
     */
    public CompletableFuture<Void> ack() {
        return subscription.consumer == null
                ? Futures.failed(new ValidationException("ack needs a change stream with a consumer"))
                : subscription.consumer.ack();
    }

    /** Closes the connection. A pending read fails with {@link ClosedException}. */
    @Override
    public void close() {
        cleanable.clean();
    }
}
