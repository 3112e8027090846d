package io.nexadb;

import io.nexadb.errors.MappingException;
import io.nexadb.errors.ValidationException;
import java.lang.reflect.Array;
import java.lang.reflect.Constructor;
import java.lang.reflect.InaccessibleObjectException;
import java.lang.reflect.Method;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.RecordComponent;
import java.lang.reflect.Type;
import java.lang.reflect.WildcardType;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Converts between records and decoded values. A conversion never changes a value; it fails. */
final class Mapper {
    private static final ClassValue<Shape> SHAPES = new ClassValue<>() {
        @Override
        protected Shape computeValue(Class<?> type) {
            return Shape.of(type);
        }
    };

    /** The shapes of document types, whose components are checked once. */
    private static final ClassValue<Shape> DOCUMENT_SHAPES = new ClassValue<>() {
        @Override
        protected Shape computeValue(Class<?> type) {
            try {
                checkReadable(type, new HashSet<>());
            } catch (PathException e) {
                throw new ValidationException("cannot use " + type.getName() + " for documents: " + e.describe());
            }
            return SHAPES.get(type);
        }
    };
    private static final Set<Type> WRAPPERS = Set.of(Optional.class, List.class, Collection.class, Set.class);
    private static final List<Class<?>> VALUE_CLASSES = List.of(
            Boolean.class, Byte.class, Short.class, Integer.class, Long.class, BigInteger.class, Float.class,
            Double.class, String.class, Instant.class, Extension.class, ArrayList.class, Document.class,
            BigDecimal.class, UUID.class, Pattern.class);

    /**
     * The reflective view of a record class. The lists describe its stored components, in order.
     *
     * @param positions their places among the arguments of the constructor
     * @param zeros a null or zero for each argument, which a component that is not stored gets
     */
    private record Shape(Constructor<?> constructor, List<String> names, List<Type> types, List<Method> accessors,
            int[] positions, Object[] zeros) {
        static Shape of(Class<?> type) {
            FieldNames.checkClass(type);
            List<RecordComponent> all = List.of(type.getRecordComponents());
            List<RecordComponent> stored = new ArrayList<>();
            List<String> names = new ArrayList<>();
            try {
                for (RecordComponent component : all) {
                    String name = FieldNames.of(component);
                    if (names.contains(name)) {
                        throw new ValidationException(type.getName() + " maps two components to one field: " + name);
                    } else if (name != null) {
                        stored.add(component);
                        names.add(name);
                    }
                }
                Constructor<?> constructor = type.getDeclaredConstructor(
                        all.stream().map(RecordComponent::getType).toArray(Class<?>[]::new));
                List<Method> accessors = stored.stream().map(RecordComponent::getAccessor).toList();
                constructor.setAccessible(true);
                accessors.forEach(accessor -> accessor.setAccessible(true));
                return new Shape(constructor, names, stored.stream().map(RecordComponent::getGenericType).toList(),
                        accessors, stored.stream().mapToInt(all::indexOf).toArray(),
                        all.stream().map(each -> Array.get(Array.newInstance(each.getType(), 1), 0)).toArray());
            } catch (ReflectiveOperationException | InaccessibleObjectException | SecurityException e) {
                throw new ValidationException(type.getName() + " is not accessible: " + e.getMessage(), e);
            }
        }
    }

    private Mapper() {
    }

    static <T> Class<T> checkDocumentType(Class<T> type) {
        if (type != Document.class && (type == null || !type.isRecord() && !BsonValues.isDocument(type))) {
            throw new ValidationException("the type of documents must be Document or a record, not " + type);
        } else if (type.isRecord()) {
            DOCUMENT_SHAPES.get(type);
        }
        return type;
    }

    /** Rejects a type that {@link #convert} cannot produce, before a document is written with it. */
    private static void checkReadable(Type type, Set<Type> seen) {
        if (type instanceof WildcardType wildcard) {
            checkReadable(wildcard.getUpperBounds()[0], seen);
        } else if (type instanceof ParameterizedType generic && WRAPPERS.contains(generic.getRawType())) {
            checkReadable(generic.getActualTypeArguments()[0], seen);
        } else if (type instanceof ParameterizedType generic && generic.getRawType() == Map.class
                && generic.getActualTypeArguments()[0] == String.class) {
            checkReadable(generic.getActualTypeArguments()[1], seen);
        } else if (type instanceof Class<?> array && array.isArray()) {
            checkReadable(array.getComponentType(), seen);
        } else if (type instanceof Class<?> nested && nested.isRecord()) {
            Shape shape = SHAPES.get(nested);
            for (int i = 0; i < shape.names().size(); i++) {
                try {
                    if (seen.add(shape.types().get(i))) {
                        checkReadable(shape.types().get(i), seen);
                    }
                } catch (PathException e) {
                    throw e.under(shape.names().get(i));
                }
            }
        } else if (!(type instanceof Class<?> plain && (plain.isEnum() || plain.isPrimitive() && plain != char.class
                || Times.isTime(plain) || BsonValues.isReadable(plain)
                || VALUE_CLASSES.stream().anyMatch(plain::isAssignableFrom)))) {
            throw new PathException("the type " + type.getTypeName() + " is not supported");
        }
    }

    static boolean hasRevision(Class<?> type) {
        return type.isRecord() && SHAPES.get(type).names().contains("_rev");
    }

    /** Returns the declared type of {@code _id}, or null if there is none. */
    static Type keyType(Class<?> type) {
        int index = type.isRecord() ? SHAPES.get(type).names().indexOf("_id") : -1;
        return index < 0 ? null : SHAPES.get(type).types().get(index);
    }

    static Document components(Record object) {
        Shape shape = SHAPES.get(object.getClass());
        Document fields = new Document();
        for (int i = 0; i < shape.names().size(); i++) {
            try {
                Object value = shape.accessors().get(i).invoke(object);
                fields.put(shape.names().get(i), value instanceof Optional<?> optional ? optional.orElse(null) : value);
            } catch (ReflectiveOperationException e) {
                throw new ValidationException("cannot read " + shape.accessors().get(i), e.getCause());
            }
        }
        return fields;
    }

    /** Returns the fields to store, without a record's key and times if they are null. */
    static Map<?, ?> toDocument(Object value) {
        Map<?, ?> fields = storedFields(value);
        Keys.requireOrder(Keys.field(fields, "_id"));
        return fields;
    }

    private static Map<?, ?> storedFields(Object value) {
        if (value instanceof Map<?, ?> map) {
            return map;
        }
        if (!(value instanceof Record)) {
            throw new ValidationException("a document must be a map or a record, not " + describe(value));
        }
        Document fields = components((Record) value);
        fields.remove("_id", null);
        fields.remove("_created_at", null);
        fields.remove("_updated_at", null);
        // A stored _rev would hide the real revision from later reads.
        fields.remove("_rev");
        return fields;
    }

    /** Like {@link #toDocument}, for an insert: a record's null key is generated in its declared type. */
    static Map<?, ?> toNewDocument(Object value, boolean isVerbatim) {
        Map<?, ?> stored = toDocument(value);
        if (value instanceof Record && stored instanceof Document fields && !fields.containsKey("_id")) {
            Object key = NewKeys.generate(value.getClass(), isVerbatim, "set _id, which is null");
            if (key != null) {
                fields.put("_id", key);
            }
        }
        return stored;
    }

    static <T> T fromDocument(Document document, Class<T> type) {
        try {
            return type.cast(convert(document, type));
        } catch (PathException e) {
            throw failure(document, e);
        }
    }

    static Object field(Document document, String name, Type type) {
        try {
            return convert(document.get(name), type);
        } catch (PathException e) {
            throw failure(document, e.under(name));
        }
    }

    private static MappingException failure(Document document, PathException e) {
        Object key = document.get("_id");
        String subject = Keys.isKey(key) ? "document " + (key instanceof String ? "'" + key + "'" : Keys.text(key))
                : "a document";
        return new MappingException("cannot convert " + subject + ": " + e.describe(), e.getCause());
    }

    private static Object convertUnder(Object segment, Object value, Type type) {
        try {
            return convert(value, type);
        } catch (PathException e) {
            throw e.under(segment);
        }
    }

    private static Object convert(Object value, Type type) {
        if (type instanceof WildcardType wildcard) {
            return convert(value, wildcard.getUpperBounds()[0]);
        }
        Object result = null;
        if (type instanceof ParameterizedType generic) {
            if (generic.getRawType() == Optional.class) {
                return Optional.ofNullable(convert(value, generic.getActualTypeArguments()[0]));
            }
            result = convertGeneric(value, generic.getRawType(), generic.getActualTypeArguments());
        } else if (type instanceof Class<?> target) {
            result = target.isInstance(value) ? value : convertPlain(value, target);
        }
        if (result == null && (value != null || type instanceof Class<?> target && target.isPrimitive())) {
            throw new PathException(describe(value) + " does not fit " + type.getTypeName());
        }
        return result;
    }

    /** Like the methods below, returns null if the value does not fit. */
    private static Object convertGeneric(Object value, Type raw, Type[] arguments) {
        if (value instanceof List<?> list && (raw == List.class || raw == Collection.class || raw == Set.class)) {
            Collection<Object> elements = raw == Set.class ? new LinkedHashSet<>() : new ArrayList<>(list.size());
            for (int i = 0; i < list.size(); i++) {
                elements.add(convertUnder(i, list.get(i), arguments[0]));
            }
            if (elements.size() < list.size()) {
                throw new PathException("the array has duplicates, which a Set would drop");
            }
            return elements;
        } else if (value instanceof Map<?, ?> map && raw == Map.class && arguments[0] == String.class) {
            Map<Object, Object> entries = new LinkedHashMap<>();
            map.forEach((name, each) -> entries.put(name, convertUnder(name, each, arguments[1])));
            return entries;
        }
        return null;
    }

    private static Object convertPlain(Object value, Class<?> target) {
        if (BsonValues.isReadable(target)) {
            return BsonValues.fromNative(value, target);
        } else if (value instanceof Number number) {
            return convertNumber(number, target);
        } else if (value instanceof Boolean && target == boolean.class) {
            return value;
        } else if (value instanceof Map<?, ?> map && target.isRecord()) {
            return construct(map, target);
        } else if (value instanceof String text && target.isEnum()) {
            return Stream.of(target.getEnumConstants())
                    .filter(constant -> ((Enum<?>) constant).name().equals(text)).findAny().orElse(null);
        } else if (Times.isTime(target)) {
            return Times.convert(value, target);
        } else if (value instanceof Extension extension && target == Pattern.class) {
            return TypedValues.pattern(extension);
        } else if (value instanceof Pattern pattern && target == Extension.class) {
            return TypedValues.of(pattern);
        } else if (value instanceof byte[] bytes && target == float[].class && bytes.length % Float.BYTES == 0) {
            float[] vector = new float[bytes.length / Float.BYTES];
            ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN).asFloatBuffer().get(vector);
            return vector;
        } else if (value instanceof List<?> list && target.isArray()) {
            Object array = Array.newInstance(target.getComponentType(), list.size());
            for (int i = 0; i < list.size(); i++) {
                // A vector is float32 by definition, so only here a number may be rounded.
                Object each = target == float[].class && list.get(i) instanceof Double d ? d.floatValue() : list.get(i);
                Array.set(array, i, convertUnder(i, each, target.getComponentType()));
            }
            return array;
        }
        return null;
    }

    private static Object convertNumber(Number number, Class<?> target) {
        Number result;
        if (target == long.class || target == Long.class) {
            result = number.longValue();
        } else if (target == int.class || target == Integer.class) {
            result = number.intValue();
        } else if (target == double.class || target == Double.class) {
            result = number.doubleValue();
        } else if (target == float.class || target == Float.class) {
            result = number.floatValue();
        } else if (target == short.class || target == Short.class) {
            result = number.shortValue();
        } else if (target == byte.class || target == Byte.class) {
            result = number.byteValue();
        } else if (target == BigInteger.class) {
            result = BigInteger.valueOf(number.longValue());
        } else if (target == BigDecimal.class && Double.isFinite(number.doubleValue())) {
            // The shortest digits that identify a float. Its binary expansion may not fit a decimal.
            BigDecimal shortest = new BigDecimal(number.toString());
            return shortest.compareTo(exact(number)) == 0 ? exact(number) : shortest;
        } else {
            return null;
        }
        return isSameValue(number, result) ? result : null;
    }

    private static boolean isSameValue(Number a, Number b) {
        if (Double.compare(a.doubleValue() + 0.0, b.doubleValue() + 0.0) != 0) {
            return false;
        }
        // Decimals, and integers from 2^53 on, are rounded by doubleValue.
        if (!Double.isFinite(a.doubleValue())) {
            return !(a instanceof BigDecimal);
        }
        return Math.abs(a.doubleValue()) < 0x1p53 && !(a instanceof BigDecimal) || exact(a).compareTo(exact(b)) == 0;
    }

    private static BigDecimal exact(Number number) {
        boolean isFloat = number instanceof Double || number instanceof Float;
        return isFloat ? new BigDecimal(number.doubleValue()) : new BigDecimal(number.toString());
    }

    private static Object construct(Map<?, ?> fields, Class<?> type) {
        Shape shape = SHAPES.get(type);
        Object[] arguments = shape.zeros().clone();
        for (int i = 0; i < shape.positions().length; i++) {
            String name = shape.names().get(i);
            // Some responses, such as those of CREATE and change events, have no revision.
            Object value = name.equals("_rev") && fields.get(name) == null ? (Object) 0L : fields.get(name);
            if ((value instanceof Double || value instanceof Document) && name.equals("_id")) {
                value = withExactDecimals(value, shape.types().get(i));
            }
            arguments[shape.positions()[i]] = convertUnder(name, value, shape.types().get(i));
        }
        try {
            return shape.constructor().newInstance(arguments);
        } catch (ReflectiveOperationException e) {
            throw new PathException("the constructor of " + type.getName() + " failed: " + e.getCause(), e.getCause());
        }
    }

    /**
     * The node stores a decimal in a key as the double that equals it. The shortest digits of that
     * double, which any other field gets, may be another key.
     */
    private static Object withExactDecimals(Object value, Type type) {
        if (type instanceof ParameterizedType generic && generic.getRawType() == Optional.class) {
            return withExactDecimals(value, generic.getActualTypeArguments()[0]);
        } else if (type == BigDecimal.class && value instanceof Double number) {
            return Objects.requireNonNullElse(TypedValues.exactDecimal(number), value);
        } else if (type instanceof Class<?> target && target.isRecord() && value instanceof Document fields) {
            Shape shape = SHAPES.get(target);
            Document copy = new Document(fields);
            for (int i = 0; i < shape.names().size(); i++) {
                String name = shape.names().get(i);
                copy.put(name, withExactDecimals(fields.get(name), shape.types().get(i)));
            }
            return copy;
        }
        return value;
    }

    private static String describe(Object value) {
        if (value == null) {
            return "a null or missing value";
        } else if (value instanceof Instant) {
            return "the time " + value;
        }
        return value instanceof Number ? "the number " + value : "a value of type " + value.getClass().getSimpleName();
    }
}
