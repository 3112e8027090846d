package io.nexadb.errors;

import io.nexadb.BatchResult;

/** Writes of a batch that is not atomic failed. Those that were applied remain. */
public class BatchWriteException extends NexaException {
    private static final long serialVersionUID = 1L;

    private final transient BatchResult result;

    /** Creates the error. The cause is the first failure. */
    public BatchWriteException(BatchResult result, NexaException cause) {
        super(result.errors().size() + " of the writes failed, first " + result.errors().get(0).index() + ": "
                + cause.getMessage(), cause);
        this.result = result;
    }

    /** Returns the writes that were applied and those that failed. */
    public BatchResult result() {
        return result;
    }
}
