package io.nexadb.errors;

import java.util.Collections;
import java.util.Map;

/** The base class of all errors of the client. */
public abstract class NexaException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    /** The error code of the protocol, or the empty string. */
    private final String code;
    private final transient Map<String, Object> details;

    NexaException(String message, Throwable cause) {
        super(message, cause);
        this.code = "";
        this.details = Map.of();
    }

    NexaException(String code, String message, Map<String, Object> details) {
        super(message);
        this.code = code;
        this.details = Collections.unmodifiableMap(details);
    }

    /** Returns the code of the protocol, such as {@code BAD_FILTER}; empty for other errors. */
    public String code() {
        return code;
    }

    /** Returns the fields of the node's error response, such as {@code path} or {@code index}. */
    public Map<String, Object> details() {
        return details == null ? Map.of() : details;
    }
}
