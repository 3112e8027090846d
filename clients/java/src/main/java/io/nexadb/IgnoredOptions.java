package io.nexadb;

import io.nexadb.errors.ValidationException;
import java.util.List;
import java.util.Map;

/** Rejects the options that a request has in the protocol, but that would have no effect on it. */
final class IgnoredOptions {
    private static final List<String> OF_DOCUMENT = List.of("projection", "include_vector", "rev");

    private IgnoredOptions() {
    }

    static void check(RequestType type, Map<String, ?> fields) {
        if (type == RequestType.UPDATE_BY_FILTER || type == RequestType.DELETE_BY_FILTER) {
            boolean returnsDocument = fields.containsKey("return") && !"count".equals(fields.get("return"));
            for (String name : OF_DOCUMENT) {
                if (fields.containsKey(name) && !returnsDocument) {
                    throw error(type, name, "only the findOneAnd methods return a document");
                }
            }
        } else if (type == RequestType.BATCH_WRITE) {
            if (Boolean.FALSE.equals(fields.get("ordered")) && !Boolean.FALSE.equals(fields.get("atomic"))) {
                throw error(type, "ordered", "the batch is atomic unless it has atomic(false)");
            }
        } else if (type == RequestType.QUERY && fields.containsKey("batch_size") && !fields.containsKey("stream")) {
            throw error(type, "batch_size", "the result is not a cursor");
        }
    }

    static ValidationException error(RequestType type, String name, String reason) {
        return new ValidationException("the option " + name + " of " + type + " would have no effect: " + reason);
    }
}
