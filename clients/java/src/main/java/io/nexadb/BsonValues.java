package io.nexadb;

import java.lang.reflect.Method;
import java.math.BigDecimal;
import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;

/**
 * The value classes of MongoDB's library {@code org.bson}. They are recognized by name and used by
 * reflection, so the client does not depend on it. Callers ask only after the client's own types
 * have not matched. Its documents and arrays are maps and lists, and need no conversion to be written.
 */
final class BsonValues {
    private static final String OBJECT_ID = "org.bson.types.ObjectId";
    private static final String DECIMAL = "org.bson.types.Decimal128";
    private static final String BINARY = "org.bson.types.Binary";
    private static final String DOCUMENT = "org.bson.Document";
    private static final Set<String> READABLE = Set.of(OBJECT_ID, DECIMAL, BINARY, DOCUMENT);
    private static final byte UUID_SUBTYPE = 4;

    private static final ClassValue<Map<String, Method>> GETTERS = new ClassValue<>() {
        @Override
        protected Map<String, Method> computeValue(Class<?> type) {
            return new ConcurrentHashMap<>();
        }
    };

    private BsonValues() {
    }

    /** Returns the client's own form of a value of the library, and any other value as it is. */
    static Object toNative(Object value) {
        return switch (value.getClass().getName()) {
            case OBJECT_ID -> new ObjectId((String) get(value, "toHexString"));
            case DECIMAL -> TypedValues.decimal((Long) get(value, "getHigh"), (Long) get(value, "getLow"));
            case BINARY, "org.bson.BsonBinary" -> binary((Byte) get(value, "getType"), (byte[]) get(value, "getData"));
            case "org.bson.BsonString", "org.bson.BsonInt32", "org.bson.BsonInt64", "org.bson.BsonDouble",
                    "org.bson.BsonBoolean", "org.bson.BsonObjectId", "org.bson.BsonDecimal128" ->
                toNative(get(value, "getValue"));
            case "org.bson.BsonDateTime" -> Instant.ofEpochMilli((Long) get(value, "getValue"));
            case "org.bson.BsonRegularExpression" ->
                TypedValues.regex((String) get(value, "getPattern"), (String) get(value, "getOptions"));
            case "org.bson.BsonNull" -> null;
            default -> value;
        };
    }

    private static Object binary(byte subtype, byte[] data) {
        if (subtype == 0) {
            return data;
        } else if (subtype == UUID_SUBTYPE && data.length == 16) {
            return TypedValues.decode(TypedValues.UUID_TYPE, data);
        }
        return subtyped(subtype, data);
    }

    /** Returns what to use instead of a value that cannot be stored, as the end of a message. */
    static String advice(Class<?> type) {
        return switch (type.getName()) {
            case "org.bson.BsonTimestamp", "org.bson.types.BSONTimestamp" -> ": use an Instant";
            case "org.bson.BsonMinKey", "org.bson.types.MinKey" -> ": omit the lower bound";
            case "org.bson.BsonMaxKey", "org.bson.types.MaxKey" -> ": omit the upper bound";
            default -> type.getName().startsWith("com.mongodb.client.model.") ? ": pass its toBsonDocument()" : "";
        };
    }

    /** Whether it is a map of the library that keeps the order of its fields. */
    static boolean isOrdered(Map<?, ?> map) {
        return map.getClass().getName().startsWith("org.bson.");
    }

    static boolean isObjectId(Class<?> type) {
        return type.getName().equals(OBJECT_ID);
    }

    private static boolean isDecimal(Class<?> type) {
        return type.getName().equals(DECIMAL);
    }

    static boolean isDocument(Class<?> type) {
        return type.getName().equals(DOCUMENT);
    }

    static boolean isReadable(Class<?> type) {
        return READABLE.contains(type.getName());
    }

    /** Converts a decoded value to a class that {@link #isReadable}. Returns null if it does not fit. */
    static Object fromNative(Object value, Class<?> target) {
        Object stored = value;
        if (value instanceof byte[] bytes) {
            stored = subtyped((byte) 0, bytes);
        } else if (value instanceof UUID id) {
            stored = subtyped(UUID_SUBTYPE, TypedValues.of(id).data());
        } else if (value instanceof Number number && !(value instanceof BigDecimal) && isDecimal(target)) {
            // The node stores a decimal in a key as the integer or double that equals it.
            stored = TypedValues.exactDecimal(number);
        }
        Object converted = toLibrary(stored, target.getClassLoader());
        return target.isInstance(converted) ? converted : null;
    }

    private static Extension subtyped(byte subtype, byte[] data) {
        byte[] body = ByteBuffer.allocate(1 + data.length).put(subtype).put(data).array();
        return new Extension(TypedValues.SUBTYPED_TYPE, body);
    }

    /** Replaces the values that the library has a class for, at every level. */
    private static Object toLibrary(Object value, ClassLoader loader) {
        try {
            if (value instanceof ObjectId id) {
                return loader.loadClass(OBJECT_ID).getConstructor(String.class).newInstance(id.hex());
            } else if (value instanceof BigDecimal number) {
                return toLibrary(TypedValues.of(number), loader);
            } else if (value instanceof Extension extension && TypedValues.bits(extension) != null) {
                long[] bits = TypedValues.bits(extension);
                return loader.loadClass(DECIMAL).getMethod("fromIEEE754BIDEncoding", long.class, long.class)
                        .invoke(null, bits[0], bits[1]);
            } else if (value instanceof Extension extension && extension.type() == TypedValues.SUBTYPED_TYPE
                    && extension.data().length > 0) {
                byte[] data = extension.data();
                return loader.loadClass(BINARY).getConstructor(byte.class, byte[].class)
                        .newInstance(data[0], Arrays.copyOfRange(data, 1, data.length));
            } else if (value instanceof Document document) {
                Map<String, Object> fields = new LinkedHashMap<>();
                document.forEach((name, each) -> fields.put(name, toLibrary(each, loader)));
                return loader.loadClass(DOCUMENT).getConstructor(Map.class).newInstance(fields);
            } else if (value instanceof List<?> list) {
                return new ArrayList<>(list.stream().map(each -> toLibrary(each, loader)).toList());
            }
            return value;
        } catch (ReflectiveOperationException e) {
            throw new PathException("this version of org.bson is not supported: " + e, e);
        }
    }

    private static Object get(Object value, String getter) {
        try {
            Map<String, Method> getters = GETTERS.get(value.getClass());
            if (!getters.containsKey(getter)) {
                getters.put(getter, value.getClass().getMethod(getter));
            }
            return getters.get(getter).invoke(value);
        } catch (ReflectiveOperationException e) {
            throw new PathException("this version of org.bson is not supported: " + e, e);
        }
    }
}
