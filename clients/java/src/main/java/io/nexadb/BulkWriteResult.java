package io.nexadb;

import java.util.List;
import java.util.Map;

/**
 * The result of a bulk write. Operations are numbered from 0.
 *
 * @param insertedIds the keys of the inserted documents, by the number of the operation
 * @param upsertedIds the keys of the documents that upserts inserted, by the number of the operation
 * @param matched the number of documents that updates and replacements matched
 * @param modified the number of those that changed
 * @param deleted the number of documents that were deleted
 * @param errors the operations that failed
 * @param acknowledged the number of operations that are finished: applied, or listed in the errors
 */
public record BulkWriteResult(Map<Integer, Object> insertedIds, Map<Integer, Object> upsertedIds, long matched,
        long modified, long deleted, List<BatchResult.Failure> errors, int acknowledged) {
}
