package io.nexadb;

import io.nexadb.errors.TooLargeException;
import io.nexadb.errors.ValidationException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.msgpack.core.MessagePack;

/** Checks of arguments. An empty or null name, key or filter never means a default, or all. */
final class Arguments {
    private static final Pattern NAME = Pattern.compile("[A-Za-z_][A-Za-z0-9_.-]{0,119}");
    private static final int KEY_BYTES_MAX = 1024;

    private Arguments() {
    }

    static boolean isName(String name) {
        return name != null && NAME.matcher(name).matches();
    }

    static String name(String what, String name) {
        if (!isName(name)) {
            throw new ValidationException("invalid " + what + " name '" + name + "': expected " + NAME);
        }
        return name;
    }

    static <V> V present(String what, V value) {
        if (value == null) {
            throw new ValidationException(what + " is null");
        }
        return value;
    }

    /** The node would ignore an unknown or null field, and treat an empty name as the default. */
    static Document fields(RequestType type, Map<String, ?> fields) {
        List<String> known = Stream.concat(type.required.stream(), type.optional.stream()).toList();
        present("fields", fields).forEach((name, value) -> {
            if (!known.contains(name)) {
                throw new ValidationException(
                        type + " takes no field '" + name + "'" + suggestion(String.valueOf(name), known));
            } else if ("".equals(present(name, value)) && !name.equals("text")) {
                throw new ValidationException(name + " is empty");
            } else if (name.equals("databases") && value instanceof Map<?, ?> grants && grants.isEmpty()) {
                throw new ValidationException("databases is empty: a restricted user needs at least one grant");
            }
        });
        return new Document(fields);
    }

    /**
     * Returns the key that an argument names. An object counts only within {@code {"_id": ...}}, so
     * that a filter in place of a key is an error and not a miss.
     */
    static Object key(Object key) {
        if (key == null || key instanceof String || Keys.isInteger(key) || !Keys.isObject(key)) {
            return plainKey(key);
        }
        Map<?, ?> fields = Keys.fields(key);
        Object wrapped = fields.size() == 1 ? Keys.field(fields, "_id") : null;
        if (wrapped == null) {
            throw new ValidationException("an object is a key only as Map.of(\"_id\", object); "
                    + "a filter needs findOne, updateOne, replaceOne or deleteOne");
        }
        Keys.requireOrder(wrapped);
        return plainKey(wrapped);
    }

    private static Object plainKey(Object key) {
        if (key == null || key instanceof String) {
            keyBytes((String) key);
        } else if (!Keys.isKey(key) && !Keys.isKey(BsonValues.toNative(key))) {
            throw new ValidationException("a key must be a string, a number but NaN, an object, a byte[], a Boolean, "
                    + "a time, a UUID or an ObjectId, not this " + key.getClass().getSimpleName());
        }
        return key;
    }

    /** Returns a key as MessagePack. A string needs no encoder with its buffer. */
    static byte[] encodedKey(Object key) {
        if (!(key instanceof String text)) {
            return Encoder.encode(key(key), 1);
        }
        byte[] bytes = keyBytes(text);
        ByteBuffer out = bytes.length < 32
                ? ByteBuffer.allocate(1 + bytes.length).put((byte) (MessagePack.Code.FIXSTR_PREFIX | bytes.length))
                : ByteBuffer.allocate(3 + bytes.length).put(MessagePack.Code.STR16).putShort((short) bytes.length);
        return out.put(bytes).array();
    }

    private static byte[] keyBytes(String key) {
        if (key == null || key.isEmpty()) {
            throw new ValidationException("the key is null or empty");
        }
        try {
            byte[] bytes = Encoder.utf8(key);
            if (bytes.length > KEY_BYTES_MAX) {
                throw new TooLargeException("the key has " + bytes.length + " bytes; the limit is " + KEY_BYTES_MAX);
            }
            return bytes;
        } catch (PathException e) {
            throw new ValidationException("invalid key: " + e.describe());
        }
    }

    /** Rounds up, because 0 means no timeout. */
    static long millis(Duration timeout) {
        if (present("timeout", timeout).isNegative() || timeout.compareTo(Duration.ofMillis(Integer.MAX_VALUE)) > 0) {
            throw new ValidationException("a timeout must be from 0 to " + Integer.MAX_VALUE + " ms, not " + timeout);
        }
        return timeout.plusNanos(999_999).toMillis();
    }

    /** Returns a hint that names the nearest known name, or the empty string if none is near. */
    static String suggestion(String name, Collection<String> known) {
        return known.stream().filter(each -> distance(name, each) <= 2)
                .min(Comparator.comparingInt(each -> distance(name, each)))
                .map(each -> "; did you mean " + each + "?").orElse("");
    }

    /** The Levenshtein distance, ignoring case. */
    private static int distance(String a, String b) {
        int[] row = IntStream.rangeClosed(0, b.length()).toArray();
        for (int i = 0; i < a.length(); i++) {
            int diagonal = row[0]++;
            for (int j = 0; j < b.length(); j++) {
                int replaced = diagonal + (a.regionMatches(true, i, b, j, 1) ? 0 : 1);
                diagonal = row[j + 1];
                row[j + 1] = Math.min(replaced, Math.min(row[j], diagonal) + 1);
            }
        }
        return row[b.length()];
    }
}
