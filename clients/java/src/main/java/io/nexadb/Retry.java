package io.nexadb;

import io.nexadb.errors.AuthenticationException;
import io.nexadb.errors.NexaException;
import io.nexadb.errors.NexaTimeoutException;
import io.nexadb.errors.NotLeaderException;
import io.nexadb.errors.ProtocolException;
import io.nexadb.errors.WriteConcernException;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;

/**
 * Decides whether a failed attempt is retried, and after which pause. A write is retried only if
 * it was certainly not executed, if it is idempotent, or if the node recognizes its {@code op_id}.
 */
final class Retry {
    static final long NO = -1;

    private static final int REDIRECTS_MAX = 40;
    private static final Set<String> NOT_EXECUTED = Set.of(
            "NOT_LEADER", "SHUTTING_DOWN", "UNAUTHENTICATED", "FORBIDDEN", "OVERLOADED", "STALE_READ", "READ_ONLY",
            "UNSUPPORTED", "UNKNOWN_TYPE");

    /**
     * The history of an operation.
     *
     * @param tries the attempts so far, without redirects
     * @param mayResend whether it may be sent again although it may have been executed
     * @param followsRead whether it required a position that only a read had returned
     */
    record State(int tries, int redirects, boolean isWrite, boolean isClustered, boolean mayResend,
            boolean followsRead, boolean hasCredentials) {
    }

    private Retry() {
    }

    /** Returns the pause in milliseconds, or {@link #NO}. */
    static long pause(NexaException error, State state) {
        int tries = state.tries();
        if (isRedirect(error, state.hasCredentials())) {
            int count = state.redirects();
            return count > REDIRECTS_MAX ? NO : count > 1 ? backoff(count, 5, 250) : 0;
        } else if (error instanceof ConnectionLostException) {
            int most = state.isWrite() || state.isClustered() ? 4 : 2;
            return tries >= most || !state.mayResend() ? NO : tries > 1 ? backoff(tries, 10, 250) : 0;
        } else if (isDeposed(error)) {
            return tries <= 5 && state.mayResend() ? 0 : NO;
        }
        boolean failsOver = state.isClustered() && state.mayResend();
        return switch (error.code()) {
            case "OVERLOADED" -> tries <= 3 ? requestedPause(error) + backoff(tries, 50, 2000) : NO;
            case "TOKEN_LOST" -> tries <= 3 && state.followsRead() ? 0 : NO;
            case "STALE_READ" -> tries <= 1 ? 0 : tries <= 3 && failsOver ? backoff(tries, 250, 1500) : NO;
            case "CORRUPTION" -> tries <= 5 && failsOver ? backoff(tries, 250, 1500) : NO;
            default -> NO;
        };
    }

    /** Returns whether the request only went to the wrong node or connection. */
    static boolean isRedirect(NexaException error, boolean hasCredentials) {
        return error instanceof ConnectionLostException lost && !lost.wasSent
                || error instanceof NotLeaderException || error.code().equals("SHUTTING_DOWN")
                || error instanceof AuthenticationException && hasCredentials;
    }

    /** Returns whether the leader was deposed while the write waited for its write concern. */
    static boolean isDeposed(NexaException error) {
        return error instanceof WriteConcernException && error.getMessage().contains("leadership changed");
    }

    /** Returns whether a write that failed with this error may have been executed. */
    static boolean leavesDoubt(NexaException error) {
        return error instanceof ConnectionLostException lost && lost.wasSent
                || error instanceof ProtocolException || error instanceof NexaTimeoutException
                || "unknown".equals(error.details().get("outcome"))
                || error.code().equals("CORRUPTION") || error.code().equals("STORAGE_FAILED");
    }

    /**
     * Returns whether the error is the node's verdict on the write. Other errors say nothing about
     * an earlier attempt whose response was lost.
     */
    static boolean isVerdict(NexaException error) {
        return !error.code().isEmpty() && !NOT_EXECUTED.contains(error.code())
                && !(error instanceof NexaTimeoutException);
    }

    static long requestedPause(NexaException error) {
        return error.details().get("retry_after_ms") instanceof Long pause ? Math.max(0, Math.min(pause, 60_000)) : 0;
    }

    /** Exponential backoff whose upper half is random. */
    static long backoff(int attempt, long base, long ceiling) {
        long most = Math.min(ceiling, base << Math.max(0, Math.min(attempt - 1, 16)));
        return ThreadLocalRandom.current().nextLong((most + 1) / 2, most + 1);
    }
}
