package io.nexadb.options;

import io.nexadb.errors.ValidationException;
import java.time.Duration;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;

/** When a write is acknowledged. Immutable. */
public final class WriteConcern {
    /** The node's {@code default-write-concern}. */
    public static final WriteConcern DEFAULT = new WriteConcern(Map.of());
    /** Acknowledges a write once every later leader is certain to have it. */
    public static final WriteConcern MAJORITY = DEFAULT.with("w", "majority");

    private final Map<String, Object> fields;

    private WriteConcern(Map<String, Object> fields) {
        this.fields = fields;
    }

    /** Acknowledges a write once {@code count} nodes have it. */
    public static WriteConcern nodes(int count) {
        if (count < 1) {
            throw new ValidationException("a write concern needs at least 1 node, not " + count);
        }
        return DEFAULT.with("w", count);
    }

    /**
     * Limits the wait for other nodes. A write that exceeds it is applied, and reported as failed.
     */
    public WriteConcern withTimeout(Duration timeout) {
        if (timeout.toMillis() < 1) {
            throw new ValidationException("the timeout of a write concern must be at least 1 ms, not " + timeout);
        }
        return with("wtimeout_ms", timeout.toMillis());
    }

    /** Sets whether the acknowledgment waits for fsync. */
    public WriteConcern withDurability(Durability durability) {
        return with("durability", durability.name().toLowerCase(Locale.ROOT));
    }

    private WriteConcern with(String name, Object value) {
        Map<String, Object> copy = new HashMap<>(fields);
        copy.put(name, value);
        return new WriteConcern(Map.copyOf(copy));
    }

    /** Returns the settings by their names in the protocol. */
    public Map<String, Object> toMap() {
        return fields;
    }

    @Override
    public String toString() {
        return "WriteConcern" + fields;
    }
}
