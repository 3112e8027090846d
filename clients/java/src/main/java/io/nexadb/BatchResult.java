package io.nexadb;

import java.util.AbstractList;
import java.util.List;

/**
 * The result of a batch.
 *
 * @param idValues the keys in the order of the writes; null for a write that failed
 * @param count the number of writes that were applied
 * @param errors the failures of a batch that is not atomic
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
