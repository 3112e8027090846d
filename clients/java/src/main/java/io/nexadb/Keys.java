package io.nexadb;

import io.nexadb.errors.ProtocolException;
import io.nexadb.errors.ValidationException;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.util.Arrays;
import java.util.Collection;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.UUID;
import java.util.stream.Collectors;

/** The keys of documents: their types, their text, and the order of the fields of an object. */
final class Keys {
    /** The node's limit for the nesting of a key. */
    private static final int DEPTH_MAX = 32;

    private Keys() {
    }

    /** Checks only the type. The node checks the rest, such as the fields of an object. */
    static boolean isKey(Object value) {
        return value instanceof String || isInteger(value) || value instanceof UUID || value instanceof ObjectId
                || isFloat(value) && !Double.isNaN(((Number) value).doubleValue()) || value instanceof BigDecimal
                || value instanceof Boolean || value instanceof byte[] || isObject(value)
                || value instanceof Extension extension && TypedValues.isKey(extension)
                || value != null && Times.isTime(value.getClass());
    }

    static boolean isInteger(Object value) {
        return value instanceof Long || value instanceof Integer || value instanceof Short || value instanceof Byte
                || value instanceof BigInteger;
    }

    private static boolean isFloat(Object value) {
        return value instanceof Double || value instanceof Float;
    }

    static boolean isObject(Object value) {
        return value instanceof Map<?, ?>
                || value instanceof Record && !(value instanceof ObjectId || value instanceof Extension);
    }

    /** Returns the fields of a value that {@link #isObject}. */
    static Map<?, ?> fields(Object object) {
        return object instanceof Record components ? Mapper.components(components) : (Map<?, ?>) object;
    }

    /** Checks a key of a response. */
    static Object expect(Object value) {
        if (!isKey(value)) {
            throw new ProtocolException("a response lacks a key");
        }
        return value;
    }

    /** Returns a field of a map. The encoder rejects a sorted map whose names are not strings. */
    static Object field(Map<?, ?> map, String name) {
        try {
            return map.get(name);
        } catch (ClassCastException e) {
            return null;
        }
    }

    /**
     * Rejects a key with a map whose order may differ between runs, as that of {@code Map.of} does.
     * It would be another key each time. The operators of a filter need no order.
     */
    static void requireOrder(Object key) {
        if (!(key == null || key instanceof String || key instanceof Number)) {
            requireOrder(key, 2 * DEPTH_MAX);
        }
    }

    /** Checks the keys in the fields of a request by filter. */
    static void requireOrderInFilter(Document fields) {
        if (fields.get("filters") instanceof Map<?, ?> filter) {
            requireOrder(field(filter, "_id"));
            requireOrder(fields.get("start_after"));
        }
    }

    /** Returns false at the end of {@code levels}. That ends a cycle, which the encoder rejects. */
    private static boolean requireOrder(Object value, int levels) {
        Collection<?> parts = List.of();
        if (isObject(value)) {
            Map<?, ?> map = fields(value);
            boolean isOrdered = map.size() < 2 || map instanceof LinkedHashMap<?, ?> || map instanceof SortedMap<?, ?>
                    || BsonValues.isOrdered(map);
            if (!isOrdered && !map.keySet().stream().allMatch(Keys::isOperator)) {
                throw new ValidationException("the order of its fields is a part of a key, and a "
                        + map.getClass().getName() + " has none: use a Document or a record");
            }
            parts = map.values();
        } else if (value instanceof Collection<?> collection) {
            parts = collection;
        } else if (value instanceof Object[] array) {
            parts = Arrays.asList(array);
        }
        return levels > 0 && parts.stream().allMatch(part -> requireOrder(part, levels - 1));
    }

    static boolean isOperator(Object name) {
        return name instanceof String text && text.startsWith("$") && !text.equals("$ref");
    }

    /** Names the type of a key that is not a string: "7" for 7 would be the key of another document. */
    static String text(Object key) {
        if (key == null || key instanceof String) {
            return (String) key;
        } else if (isInteger(key)) {
            return "Long('" + key + "')";
        } else if (key instanceof Map<?, ?>) {
            return "Object(" + nestedText(key) + ")";
        } else if (key instanceof byte[] bytes) {
            return "Binary('" + HexFormat.of().formatHex(bytes) + "')";
        } else if (key instanceof Extension extension) {
            return "Extension(" + extension.type() + ", '" + HexFormat.of().formatHex(extension.data()) + "')";
        }
        String type = isFloat(key) ? "Double" : key instanceof BigDecimal ? "Decimal128"
                : Times.isTime(key.getClass()) ? "Date" : key.getClass().getSimpleName();
        return type + "('" + key + "')";
    }

    /** Shows a value within a key, where any type may stand. */
    private static String nestedText(Object value) {
        if (value instanceof Map<?, ?> map) {
            return map.entrySet().stream()
                    .map(field -> nestedText(field.getKey()) + ": " + nestedText(field.getValue()))
                    .collect(Collectors.joining(", ", "{", "}"));
        } else if (value instanceof List<?> list) {
            return list.stream().map(Keys::nestedText).collect(Collectors.joining(", ", "[", "]"));
        }
        return value instanceof String text
                ? '"' + text.replace("\\", "\\\\").replace("\"", "\\\"") + '"' : String.valueOf(text(value));
    }
}
