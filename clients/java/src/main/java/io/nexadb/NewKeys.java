package io.nexadb;

import io.nexadb.errors.ValidationException;
import java.lang.reflect.Array;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.math.BigDecimal;
import java.nio.ByteBuffer;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** Gives a new document a key that its record can read, which the node's own choice may not be. */
final class NewKeys {
    /** The operators under which a filter or an update may set {@code _id}. */
    private static final Set<String> TRANSPARENT = Set.of("$and", "$set", "$setOnInsert", "$pipeline");
    /** Ends a cycle, which the encoder rejects. */
    private static final int DEPTH_MAX = 8;

    private NewKeys() {
    }

    /**
     * Returns null if the type can read the key that the node would choose: a string, or on a
     * verbatim connection an ObjectId.
     *
     * @param remedy the end of the message if the type of the key cannot be generated
     */
    static Object generate(Class<?> documentType, boolean isVerbatim, String remedy) {
        Type type = Mapper.keyType(documentType);
        if (type instanceof ParameterizedType generic && generic.getRawType() == Optional.class) {
            type = generic.getActualTypeArguments()[0];
        }
        if (type == null || type == Object.class) {
            return null;
        } else if (type instanceof Class<?> target && target.isAssignableFrom(String.class)) {
            return isVerbatim ? ObjectId.generate().hex() : null;
        } else if (type == ObjectId.class || type instanceof Class<?> target && BsonValues.isObjectId(target)) {
            return ObjectId.generate();
        } else if (type == UUID.class) {
            return UUID.randomUUID();
        }
        throw new ValidationException("a key of type " + type.getTypeName() + " cannot be generated: " + remedy);
    }

    /** Adds {@code default_key} to the fields of an upsert by filter that needs one, and returns them. */
    static Document forUpsert(Document fields, Class<?> documentType, boolean isVerbatim) {
        if (Boolean.TRUE.equals(fields.get("upsert")) && documentType.isRecord() && !fields.containsKey("default_key")
                && !namesKey(fields.get("filters"), DEPTH_MAX) && !namesKey(fields.get("updates"), DEPTH_MAX)
                && !namesKey(fields.get("data"), DEPTH_MAX)) {
            Object key = generate(
                    documentType, isVerbatim, "the upsert needs _id in its filter, its document or $setOnInsert");
            if (key != null) {
                fields.put("default_key", key);
            }
        }
        return fields;
    }

    /** Whether a filter, update or replacement determines the key of a new document. In doubt it does not. */
    private static boolean namesKey(Object value, int levels) {
        if (levels == 0) {
            return false;
        } else if (!Keys.isObject(value)) {
            return elements(value).stream().anyMatch(part -> namesKey(part, levels - 1));
        }
        return Keys.fields(value).entrySet().stream().anyMatch(field -> {
            String name = String.valueOf(field.getKey());
            boolean isTransparent = TRANSPARENT.contains(name)
                    || name.equals("$or") && elements(field.getValue()).size() == 1;
            return isTransparent ? namesKey(field.getValue(), levels - 1)
                    : (name.equals("_id") || name.startsWith("_id.")) && isOneValue(field.getValue());
        });
    }

    /** Whether a condition is a value, an equality or a list of equal values. */
    private static boolean isOneValue(Object condition) {
        return isLiteral(condition) || condition instanceof Map<?, ?> map && (Keys.field(map, "$eq") != null
                || Stream.of("$in", "$all").map(operator -> elements(Keys.field(map, operator)))
                        .anyMatch(values -> values.stream().allMatch(NewKeys::isLiteral)
                                && values.stream().map(NewKeys::identity).distinct().limit(2).count() == 1));
    }

    /** Returns an object that is equal for equal keys. Numbers are equal whatever their types. */
    private static Object identity(Object key) {
        if (key instanceof BigDecimal || Keys.isInteger(key)) {
            return new BigDecimal(key.toString()).stripTrailingZeros();
        } else if (key instanceof Number number && Double.isFinite(number.doubleValue())) {
            return new BigDecimal(number.doubleValue()).stripTrailingZeros();
        }
        return ByteBuffer.wrap(Encoder.encode(key, 1));
    }

    private static boolean isLiteral(Object value) {
        return value instanceof Map<?, ?> map
                ? map.isEmpty() || !Keys.isOperator(map.keySet().iterator().next()) : !(value instanceof Pattern);
    }

    /** Returns the elements of a collection or an array, and none for any other value. */
    private static Collection<?> elements(Object value) {
        if (value != null && value.getClass().isArray()) {
            return IntStream.range(0, Array.getLength(value)).mapToObj(index -> Array.get(value, index)).toList();
        }
        return value instanceof Collection<?> collection ? collection : List.of();
    }
}
