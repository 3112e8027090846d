package io.nexadb.errors;

/** A write was sent and no retry could determine its outcome. It was applied once or not at all. */
public class UnknownOutcomeException extends NexaException {
    private static final long serialVersionUID = 1L;

    /** Creates the error from the one that ended the last attempt. */
    public UnknownOutcomeException(NexaException cause) {
        super("the write was sent and may have been applied: " + cause.getMessage(), cause);
    }

    /** Returns whether the operation timed out. */
    public boolean isTimeout() {
        return getCause() instanceof NexaTimeoutException;
    }
}
