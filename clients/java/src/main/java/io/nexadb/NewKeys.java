package io.nexadb;

import io.nexadb.errors.ValidationException;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Type;
import java.util.Collection;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;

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
        } else if (value instanceof Collection<?> parts) {
            return parts.stream().anyMatch(part -> namesKey(part, levels - 1));
        }
        return Keys.isObject(value) && Keys.fields(value).entrySet().stream().anyMatch(field -> {
            String name = String.valueOf(field.getKey());
            return TRANSPARENT.contains(name) ? namesKey(field.getValue(), levels - 1)
                    : (name.equals("_id") || name.startsWith("_id.")) && isOneValue(field.getValue());
        });
    }

    private static boolean isOneValue(Object condition) {
        return !(condition instanceof Map<?, ?> map) || Keys.field(map, "$eq") != null
                || map.keySet().stream().noneMatch(Keys::isOperator);
    }
}
