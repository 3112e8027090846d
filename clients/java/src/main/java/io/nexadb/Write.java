package io.nexadb;

import java.util.Map;

/** One operation of a batch. Immutable; its arguments are checked when the batch is written. */
public final class Write {
    private final Document fields;

    private Write(Document fields) {
        this.fields = fields;
    }

    /** Inserts a map or record. An existing key is an error. */
    public static Write insert(Object document) {
        return new Write(Document.of("op", "create").append("data", document));
    }

    /** Inserts or replaces the document with this key. */
    public static Write put(Object key, Object document) {
        return new Write(Document.of("op", "put").append("key", key).append("data", document));
    }

    /** Sets fields or applies update operators. A missing document is a conflict. */
    public static Write update(Object key, Map<String, ?> updates) {
        return new Write(Document.of("op", "update").append("key", key).append("updates", updates));
    }

    /** Deletes a document. A missing document is a conflict. */
    public static Write delete(Object key) {
        return new Write(Document.of("op", "delete").append("key", key));
    }

    /** Applies to another collection of the same database. */
    public Write in(String collection) {
        return with("collection", collection);
    }

    /** Sets whether an update or put inserts a missing document. */
    public Write upsert(boolean upsert) {
        return with("upsert", upsert);
    }

    /** Fails with a conflict unless the document has this {@code _rev}. */
    public Write ifMatch(long revision) {
        return with("if_match", revision);
    }

    /** Fails with a conflict unless the document exists and matches the filter. */
    public Write guard(Map<String, ?> filter) {
        return with("filters", filter);
    }

    private Write with(String name, Object value) {
        return new Write(new Document(fields).append(name, value));
    }

    Document toFields(boolean isVerbatim) {
        Document checked = new Document(fields);
        checked.replaceAll((name, value) -> switch (name) {
            case "key" -> Arguments.key(value);
            case "collection" -> Arguments.name(name, (String) value);
            case "data" -> fields.containsKey("key")
                    ? Mapper.toDocument(value) : Mapper.toNewDocument(value, isVerbatim);
            default -> Arguments.present(name, value);
        });
        return checked;
    }
}
