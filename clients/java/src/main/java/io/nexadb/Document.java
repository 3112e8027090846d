package io.nexadb;

import io.nexadb.errors.MappingException;
import java.util.LinkedHashMap;
import java.util.Map;

/**
 * A document, filter or update as a map that keeps the order of its fields.
 *
 * <p>Decoded values are null, {@code Boolean}, {@code Long} ({@code BigInteger} from 2<sup>63</sup>
 * on), {@code Float}, {@code Double}, {@code String}, {@code byte[]}, {@code Instant},
 * {@code BigDecimal}, {@code UUID}, {@link ObjectId}, {@code Pattern}, {@link Extension}, {@code List}
 * and {@code Document}.
 */
public final class Document extends LinkedHashMap<String, Object> {
    private static final long serialVersionUID = 1L;

    /** Creates an empty document. */
    public Document() {
    }

    /** Creates a shallow copy of a map. */
    public Document(Map<String, ?> fields) {
        super(fields);
    }

    /** Creates a document with one field. */
    public static Document of(String name, Object value) {
        return new Document().append(name, value);
    }

    /** Sets a field and returns this document. */
    public Document append(String name, Object value) {
        put(name, value);
        return this;
    }

    /** Returns {@code _id}, or null if it is absent or not a string. */
    public String id() {
        return get("_id") instanceof String id ? id : null;
    }

    /**
     * Returns a field, converted like a record component of this type.
     *
     * @throws MappingException if the conversion would change the value, or if the field is absent
     *     and the type is primitive
     */
    @SuppressWarnings("unchecked")
    public <V> V get(String name, Class<V> type) {
        return (V) Mapper.field(this, name, type);
    }

    /**
     * Converts this document to a record.
     *
     * @throws MappingException if a field does not fit its component
     */
    public <R extends Record> R as(Class<R> type) {
        return Mapper.fromDocument(this, type);
    }
}
