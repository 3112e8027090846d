package io.nexadb;

import io.nexadb.errors.ClosedException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/**
 * Writes any number of documents in atomic batches, in order and with bounded memory: one batch is
 * in flight while the next is filled. Not thread-safe.
 *
 * <p>The first batch that fails stops the writer. Its error is thrown by a later call, at the
 * latest by {@link #close}, and {@link #acknowledged} tells where to continue. After an unknown
 * outcome or an interrupt, the batch that follows that point may have been applied too.
 *
 * @param <T> the type of the documents
 */
public final class BulkWriter<T> implements AutoCloseable {
    private static final int BATCH_WRITES_MAX = 1000;
    private static final int BATCH_BYTES_MAX = 1 << 20;
    /** The levels above the fields of an operation: the payload, its array and the operation. */
    private static final int DEPTH = 3;

    private final AsyncCollection<T> collection;
    private List<Document> batch = new ArrayList<>();
    private long batchBytes;
    private CompletableFuture<BatchResult> inFlight;
    private long acknowledged;
    private boolean isClosed;
    private RuntimeException failure;

    BulkWriter(AsyncCollection<T> collection) {
        this.collection = collection;
    }

    /** Adds an insert. */
    public void insert(T document) {
        add(Write.insert(document));
    }

    /** Adds a write. It is encoded at once, so an invalid one throws here and harms no other. */
    public void add(Write write) {
        requireOpen();
        Document fields = Arguments.present("write", write).toFields(collection.scope.session().isVerbatim);
        long bytes = 0;
        for (Map.Entry<String, Object> field : fields.entrySet()) {
            byte[] encoded = Encoder.encode(field.getValue(), DEPTH);
            field.setValue(new Encoder.Raw(encoded));
            bytes += encoded.length;
        }
        if (batch.size() == BATCH_WRITES_MAX || batchBytes + bytes > BATCH_BYTES_MAX) {
            send();
        }
        batch.add(fields);
        batchBytes += bytes;
    }

    /** Blocks until all writes are acknowledged. */
    public void flush() {
        requireOpen();
        send();
        awaitInFlight();
    }

    /** Returns the number of acknowledged writes. They are the first ones that were added. */
    public long acknowledged() {
        return acknowledged;
    }

    /**
     * Flushes and ends the writer. It returns normally only if all writes are acknowledged.
     *
     * @throws ClosedException if an earlier call has thrown the error of a batch, which is the cause
     */
    @Override
    public void close() {
        if (!isClosed) {
            flush();
            isClosed = true;
        }
    }

    private void requireOpen() {
        if (failure != null) {
            // An exception cannot suppress itself, which try-with-resources would attempt.
            throw new ClosedException(
                    "the bulk writer failed after " + acknowledged + " writes: " + failure.getMessage(), failure);
        } else if (isClosed) {
            throw new ClosedException("the bulk writer is closed");
        }
    }

    private void send() {
        awaitInFlight();
        if (!batch.isEmpty()) {
            inFlight = collection.writeEncoded(batch);
            batch = new ArrayList<>();
            batchBytes = 0;
        }
    }

    private void awaitInFlight() {
        if (inFlight != null) {
            try {
                acknowledged += Futures.await(() -> inFlight).count();
            } catch (RuntimeException e) {
                failure = e;
                throw e;
            }
            inFlight = null;
        }
    }
}
