package io.nexadb.options;

import io.nexadb.errors.ValidationException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/** The base class of option builders. They are mutable; a call copies their values. */
public abstract class Options {
    private final Map<String, Object> fields = new LinkedHashMap<>();

    Options() {
    }

    /**
     * Rejects null, which the node would treat as absent: a null filter must not match everything.
     */
    final void set(String name, Object value) {
        if (value == null) {
            throw new ValidationException("the option " + name + " is null");
        }
        fields.put(name, toWire(value));
    }

    /** Sets a map whose values are constants of an enumeration. */
    final void setEach(String name, Map<String, ? extends Enum<?>> constants) {
        Map<String, Object> converted = constants == null ? null : new LinkedHashMap<>(constants);
        set(name, converted);
        converted.replaceAll((key, value) -> toWire(value));
    }

    private static Object toWire(Object value) {
        if (value instanceof Enum<?> constant) {
            return constant.name().toLowerCase(Locale.ROOT);
        } else if (value instanceof List<?> list) {
            return list.stream().map(Options::toWire).toList();
        } else if (value instanceof Sort sort) {
            return sort.toPairs();
        }
        return value instanceof Options options ? options.toMap() : value;
    }

    /** Returns the options that are set, by their names in the protocol. */
    public final Map<String, Object> toMap() {
        return new LinkedHashMap<>(fields);
    }

    @Override
    public final String toString() {
        Map<String, Object> shown = toMap();
        shown.replace("new_password", "***");
        return getClass().getSimpleName() + shown;
    }
}
