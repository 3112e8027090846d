package io.nexadb;

import io.nexadb.errors.ClosedException;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.NoSuchElementException;
import java.util.Spliterator;
import java.util.Spliterators;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;

/**
 * The result of a query, read in batches from one snapshot. It can be traversed once, by one
 * thread. Close it, with try-with-resources, to release the snapshot if you may stop early.
 *
 * @param <T> the type of the documents
 */
public final class Cursor<T> implements Iterator<T>, Iterable<T>, AutoCloseable {
    private final AsyncCursor<T> source;
    private Iterator<T> batch = Collections.emptyIterator();
    private boolean isIterated;
    /** Whether {@link #close} has discarded documents, which may have been the last ones. */
    private boolean isCut;

    Cursor(AsyncCursor<T> source) {
        this.source = source;
    }

    @Override
    public boolean hasNext() {
        if (isCut) {
            throw new ClosedException("the cursor is closed");
        } else if (!batch.hasNext()) {
            batch = Futures.await(source::nextBatch).iterator();
        }
        return batch.hasNext();
    }

    @Override
    public T next() {
        if (!hasNext()) {
            throw new NoSuchElementException();
        }
        return batch.next();
    }

    /**
     * Returns this cursor.
     *
     * @throws IllegalStateException on the second call, whose loop would miss documents
     */
    @Override
    public Iterator<T> iterator() {
        if (isIterated) {
            throw new IllegalStateException("a cursor can be iterated only once");
        }
        isIterated = true;
        return this;
    }

    /** Returns the remaining documents as a stream. Closing it closes the cursor. */
    public Stream<T> stream() {
        return StreamSupport.stream(Spliterators.spliteratorUnknownSize(this, Spliterator.ORDERED), false)
                .onClose(this::close);
    }

    /** Returns all remaining documents, and closes the cursor. */
    public List<T> toList() {
        try (Stream<T> documents = stream()) {
            return documents.toList();
        }
    }

    @Override
    public void close() {
        isCut |= batch.hasNext();
        batch = Collections.emptyIterator();
        source.close();
    }
}
