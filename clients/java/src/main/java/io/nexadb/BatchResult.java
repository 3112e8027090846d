package io.nexadb;

import io.nexadb.errors.BatchWriteException;
import io.nexadb.errors.NexaException;
import java.util.AbstractList;
import java.util.List;
import java.util.Map;

/**
 * The result of a batch.
 *
 * @param idValues the keys in the order of the writes; null for a write that failed
 * @param count the number of writes that were applied
 * @param errors the failures, in the result of a {@link BatchWriteException}
 */
public record BatchResult(@Field("ids") List<?> idValues, long count, List<Failure> errors) {
    /**
     * A write that failed.
     *
     * @param index its position in the batch
     * @param code the error code
     * @param message the error message
     */
    public record Failure(int index, String code, @Field("error") String message) {
    }

    /** Replaces absent errors with an empty list. */
    public BatchResult {
        errors = errors == null ? List.of() : errors;
    }

    /** Returns the result in a response, or throws if a write failed. An aborted transaction keeps none. */
    static BatchResult of(Document response, boolean isInTransaction) {
        BatchResult result = response.as(BatchResult.class);
        if (result.errors.isEmpty()) {
            return result;
        }
        Failure first = result.errors.get(0);
        NexaException cause = ErrorCodes.exception(first.code, first.message, Map.of("index", (long) first.index));
        throw isInTransaction ? cause : new BatchWriteException(result, cause);
    }

    /** Returns the keys as text, such as {@code Long('7')} for one that is not a string. */
    public List<String> ids() {
        return new AbstractList<>() {
            @Override
            public String get(int index) {
                return Keys.text(idValues.get(index));
            }

            @Override
            public int size() {
                return idValues.size();
            }
        };
    }
}
