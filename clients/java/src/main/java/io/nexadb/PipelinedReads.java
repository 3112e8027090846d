package io.nexadb;

import java.util.AbstractList;
import java.util.Optional;
import java.util.RandomAccess;
import java.util.function.Function;

/**
 * The responses to pipelined reads, in the order of their keys. A document is decoded each time it
 * is accessed, so it costs nothing until then. The list is immutable and thread-safe.
 *
 * @param <T> the type of the documents
 */
public final class PipelinedReads<T> extends AbstractList<Optional<T>> implements RandomAccess {
    private final Frame[] responses;
    private final Function<Frame, Optional<T>> decode;

    PipelinedReads(Frame[] responses, Function<Frame, Optional<T>> decode) {
        this.responses = responses;
        this.decode = decode;
    }

    /** Returns whether the document exists, without decoding it. */
    public boolean exists(int index) {
        return responses[index].isFound();
    }

    @Override
    public Optional<T> get(int index) {
        return decode.apply(responses[index]);
    }

    @Override
    public int size() {
        return responses.length;
    }
}
