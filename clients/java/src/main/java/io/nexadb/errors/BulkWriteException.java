package io.nexadb.errors;

import io.nexadb.BulkWriteResult;

/**
 * Operations of a bulk write failed, or the list stopped midway. The other writes remain. If the
 * cause is an {@link UnknownOutcomeException}, the request that follows them may have been applied.
 */
public class BulkWriteException extends NexaException {
    private static final long serialVersionUID = 1L;

    private final transient BulkWriteResult result;

    /** Creates the error. The cause is what stopped the list, or else its first failure. */
    public BulkWriteException(String message, BulkWriteResult result, NexaException cause) {
        super(message + ": " + cause.getMessage(), cause);
        this.result = result;
    }

    /** Returns the progress and the operations that failed. */
    public BulkWriteResult result() {
        return result;
    }
}
