package io.nexadb;

/**
 * A value that cannot be encoded or converted. The path is built while the stack unwinds, so valid
 * values do not pay for it.
 */
final class PathException extends RuntimeException {
    private static final long serialVersionUID = 1L;
    private static final int SHOWN_LENGTH_MAX = 200;

    private String path = "";

    PathException(String problem, Throwable cause) {
        super(problem, cause, false, false);
    }

    PathException(String problem) {
        this(problem, null);
    }

    PathException under(Object segment) {
        path = path.isEmpty() ? segment.toString() : segment + "." + path;
        return this;
    }

    String describe() {
        String shown = path.length() > SHOWN_LENGTH_MAX ? path.substring(0, SHOWN_LENGTH_MAX) + "..." : path;
        return path.isEmpty() ? getMessage() : "field '" + shown + "': " + getMessage();
    }
}
