package io.nexadb;

import io.nexadb.errors.ProtocolException;
import java.math.BigInteger;
import java.util.UUID;

/** The keys of documents: strings, integers, UUIDs and ObjectIds. */
final class Keys {
    private Keys() {
    }

    static boolean isKey(Object value) {
        return value instanceof String || isInteger(value) || value instanceof UUID || value instanceof ObjectId;
    }

    private static boolean isInteger(Object value) {
        return value instanceof Long || value instanceof Integer || value instanceof Short || value instanceof Byte
                || value instanceof BigInteger;
    }

    /** Checks a key of a response. */
    static Object expect(Object value) {
        if (!isKey(value)) {
            throw new ProtocolException("a response lacks a key");
        }
        return value;
    }

    /** Names the type of a key that is not a string: "7" for 7 would be the key of another document. */
    static String text(Object key) {
        if (key == null || key instanceof String) {
            return (String) key;
        }
        return (key instanceof UUID ? "UUID" : key instanceof ObjectId ? "ObjectId" : "Long") + "('" + key + "')";
    }
}
