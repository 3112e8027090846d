package io.nexadb;

import java.util.List;

/**
 * The result of a batch.
 *
 * @param ids the keys in the order of the writes; null for a write that failed
 * @param count the number of writes that were applied
 * @param errors the failures of a batch that is not atomic
 */
public record BatchResult(List<String> ids, long count, List<Failure> errors) {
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
}
