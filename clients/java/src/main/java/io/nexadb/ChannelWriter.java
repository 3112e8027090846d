package io.nexadb;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import io.nexadb.errors.ClosedException;
import io.nexadb.errors.TooLargeException;
import io.nexadb.errors.ValidationException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Commits writes together with their position in a source, exactly once. Add the items of a source
 * record, then call {@link #advance}: a batch holds only whole records. Not thread-safe.
 *
 * <p>A batch is sent when it is full, so call {@link #flush} when the source is idle. A batch that
 * fails ends the writer, and later calls throw its error. An invalid argument adds nothing, and an
 * interrupted call can be repeated.
 *
 * @param <T> the type of the documents
 */
public final class ChannelWriter<T> implements AutoCloseable {
    private static final int ITEMS_MAX = 100_000;
    private static final int OFFSET_BYTES_MAX = 4096;
    /** The part of a frame that is kept for the offset and the other fields of a batch. */
    private static final int ENVELOPE_BYTES = 8192;
    /** The most that a record adds to {@code record_sizes}. */
    private static final int SIZE_BYTES = 5;
    /** The levels above an operation: the payload and its array. */
    private static final int DEPTH = 2;
    /** Followed by a document, this is the operation that inserts it. */
    private static final byte[] INSERT = "\u0082\u00a2op\u00a6create\u00a4data".getBytes(ISO_8859_1);

    private enum Kind { DOCUMENT, OPERATION, REJECTED }

    private record Item(Kind kind, byte[] bytes) {
        byte[] asOperation() {
            return kind != Kind.DOCUMENT
                    ? bytes : ByteBuffer.allocate(INSERT.length + bytes.length).put(INSERT).put(bytes).array();
        }
    }

    private final ChannelWindow window;
    private final ChannelOptions options;
    private final boolean isVerbatim;
    private final int bytesMax;
    private final List<Item> record = new ArrayList<>();
    private final List<Item> batch = new ArrayList<>();
    /** With dead letters: the number of writes of each record of the batch that has any. */
    private final List<Integer> recordSizes = new ArrayList<>();
    private int recordWrites;
    private long recordBytes;
    private long batchBytes;
    /** The items of the batch, where a record without items counts as one. */
    private int batchSize;
    private String batchOffset;
    private boolean isClosed;

    ChannelWriter(ChannelWindow window, ChannelOptions options, boolean isVerbatim) {
        this.isVerbatim = isVerbatim;
        this.window = window;
        this.options = options;
        this.bytesMax = Math.max(window.frameBytes() - ENVELOPE_BYTES, window.frameBytes() / 2);
    }

    /** Returns the last acknowledged offset; empty if the channel has none. */
    public Optional<String> offset() {
        return Optional.ofNullable(window.committed().offset());
    }

    /** Returns the number of items that the channel has written since its creation. */
    public long written() {
        return window.committed().written();
    }

    /** Returns the number of dead letters that the channel has written since its creation. */
    public long rejected() {
        return window.committed().rejected();
    }

    /** Adds an insert into the collection of the channel. */
    public void insert(T document) {
        add(Write.insert(document));
    }

    /** Adds a write to the current record. */
    public void add(Write write) {
        Document fields = Arguments.present("write", write).toFields(isVerbatim);
        if (fields.size() == 2 && fields.get("op").equals("create")) {
            append(Kind.DOCUMENT, Encoder.encode(fields.get("data"), DEPTH + 1));
        } else {
            append(Kind.OPERATION, Encoder.encode(fields, DEPTH));
        }
    }

    /** Adds a dead letter for a record of the source that cannot be turned into a write. */
    public void reject(Object sourceRecord, String reason) {
        if (options.deadLetters() == null) {
            throw new ValidationException("reject needs a channel with deadLetters");
        }
        Document fields = Document.of("record", sourceRecord).append("error", Arguments.present("reason", reason));
        append(Kind.REJECTED, Encoder.encode(fields, DEPTH));
    }

    /**
     * Ends a record: all items so far come from the source up to this offset. Blocks only while too
     * many batches are in flight.
     */
    public void advance(String offset) {
        requireOpen();
        checkOffset(offset);
        int batchBytesMax = Math.min(options.batchBytes(), bytesMax);
        long bytes = batchBytes + recordBytes + SIZE_BYTES * recordSizes.size();
        if (bytes > batchBytesMax || batchSize + record.size() > ITEMS_MAX || batchSize >= options.batchSize()) {
            send();
        }
        if (options.deadLetters() != null && recordWrites > 0) {
            recordSizes.add(recordWrites);
        }
        batch.addAll(record);
        batchSize += Math.max(1, record.size());
        batchBytes += recordBytes;
        batchOffset = offset;
        record.clear();
        recordWrites = 0;
        recordBytes = 0;
        if (batchSize >= options.batchSize() || batchBytes >= batchBytesMax) {
            send();
        }
    }

    /** Commits everything up to the last {@link #advance}. */
    public void flush() {
        send();
        window.await(0);
    }

    /**
     * Flushes and ends the writer. It returns normally only if all items are acknowledged.
     *
     * @throws ClosedException if an earlier call has thrown the error of a batch, which is the cause
     * @throws ValidationException if items follow the last {@link #advance}
     */
    @Override
    public void close() {
        isClosed = true;
        // An exception cannot suppress itself, which try-with-resources would attempt.
        Throwable thrown = window.thrown();
        if (thrown != null) {
            throw new ClosedException("the channel writer has failed: " + thrown.getMessage(), thrown);
        }
        flush();
        int count = record.size();
        record.clear();
        if (count > 0) {
            throw new ValidationException(count + " items were not written, because no advance() followed them");
        }
    }

    private static void checkOffset(String offset) {
        try {
            if (Encoder.utf8(Arguments.present("offset", offset)).length > OFFSET_BYTES_MAX) {
                throw new ValidationException("an offset may have at most " + OFFSET_BYTES_MAX + " bytes");
            }
        } catch (PathException e) {
            throw new ValidationException("invalid offset: " + e.describe());
        }
    }

    private void requireOpen() {
        window.check();
        if (isClosed) {
            throw new ClosedException("the channel writer is closed");
        }
    }

    private void append(Kind kind, byte[] bytes) {
        requireOpen();
        long total = recordBytes + INSERT.length + bytes.length;
        if (total > bytesMax || record.size() >= ITEMS_MAX) {
            throw new TooLargeException("the items between two calls of advance() exceed "
                    + bytesMax + " bytes or " + ITEMS_MAX + " items");
        }
        record.add(new Item(kind, bytes));
        recordWrites += kind == Kind.REJECTED ? 0 : 1;
        recordBytes = total;
    }

    private void send() {
        if (batchSize > 0) {
            window.await(options.inFlight() - 1);
            window.push(fields());
            batch.clear();
            recordSizes.clear();
            batchSize = 0;
            batchBytes = 0;
        }
    }

    /** Plain inserts alone are sent as documents, which is faster. */
    private Map<String, Object> fields() {
        boolean isMixed = batch.stream().anyMatch(item -> item.kind() == Kind.OPERATION);
        List<Encoder.Raw> writes = new ArrayList<>();
        List<Encoder.Raw> rejected = new ArrayList<>();
        for (Item item : batch) {
            Encoder.Raw raw = new Encoder.Raw(isMixed ? item.asOperation() : item.bytes());
            (item.kind() == Kind.REJECTED ? rejected : writes).add(raw);
        }
        Document fields = Document.of(isMixed ? "operations" : "documents", writes).append("rejected", rejected)
                .append("source_offset", batchOffset).append("dead_letters", options.deadLetters());
        if (recordSizes.size() < writes.size()) {
            fields.append("record_sizes", List.copyOf(recordSizes));
        }
        fields.values().removeIf(value -> value == null || value.equals(List.of()));
        return fields;
    }
}
