package io.nexadb;

import io.nexadb.errors.NexaTimeoutException;
import java.lang.ref.Cleaner;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * The result of a query, read in batches from one snapshot. The timeout applies to each batch. One
 * read may be pending at a time; if it fails or is cancelled, the cursor is closed.
 *
 * @param <T> the type of the documents
 */
public final class AsyncCursor<T> implements AutoCloseable {
    private final CursorExchange exchange;
    private final Scope scope;
    private final Function<Object, T> convert;
    private final Cleaner.Cleanable cleanable;
    private volatile boolean isExhausted;

    AsyncCursor(CursorExchange exchange, Scope scope, Function<Object, T> convert) {
        this.exchange = exchange;
        this.scope = scope;
        this.convert = convert;
        this.cleanable = Scheduler.CLEANER.register(this, () -> exchange.close("the cursor is closed"));
    }

    /** Returns the next documents, or an empty list at the end. */
    public CompletableFuture<List<T>> nextBatch() {
        CompletableFuture<List<T>> batch = Futures.repeat(() -> {
            if (isExhausted) {
                return Futures.done(Optional.of(List.of()));
            }
            CompletableFuture<Frame> next = exchange.chunks.take(this);
            Scheduler.limit(next, Scheduler.deadline(scope.settings().timeoutMillis()),
                    () -> next.completeExceptionally(new NexaTimeoutException("the next batch of a cursor timed out")));
            return Futures.map(next, frame -> Optional.of(documents(frame)).filter(list -> !list.isEmpty()));
        });
        CompletableFuture<List<T>> result = Futures.handle(batch, (documents, error) -> {
            closeIfFailed(error);
            return batch;
        });
        // A cancellation can arrive after the batch was taken, and the next read must not skip it.
        result.whenComplete((documents, error) -> closeIfFailed(error));
        return result;
    }

    private void closeIfFailed(Throwable error) {
        if (error != null) {
            isExhausted = false;
            close();
            if (scope.transaction() != null) {
                scope.transaction().report(error, false);
            }
        }
    }

    private List<T> documents(Frame frame) {
        if (frame.type() == ResponseType.STREAM_CHUNK) {
            return Frame.list(frame.document().get("documents"), convert);
        }
        isExhausted = true;
        return frame.type() == ResponseType.SUCCESS ? Frame.list(frame.value(), convert) : List.of();
    }

    /** Passes each remaining document to an action, which must not block, and closes the cursor. */
    public CompletableFuture<Void> forEach(Consumer<? super T> action) {
        CompletableFuture<Boolean> all = Futures.repeat(() -> Futures.map(nextBatch(), batch -> {
            batch.forEach(action);
            return batch.isEmpty() ? Optional.of(true) : Optional.empty();
        }));
        return Futures.handle(all, (ignored, error) -> {
            close();
            return error == null ? Futures.done(null) : Futures.failed(error);
        });
    }

    /** Returns all remaining documents, and closes the cursor. */
    public CompletableFuture<List<T>> toList() {
        List<T> documents = new ArrayList<>();
        return Futures.map(forEach(documents::add), ignored -> documents);
    }

    /** Releases the snapshot on the node. It does not block. */
    @Override
    public void close() {
        cleanable.clean();
    }
}
