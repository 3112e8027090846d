package io.nexadb;

import io.nexadb.options.DeleteByFilterOptions;
import io.nexadb.options.Options;
import io.nexadb.options.UpdateByFilterOptions;
import java.util.Map;

/** One operation of a bulk write. Its arguments are checked when the list is written. */
public final class WriteModel {
    final RequestType type;
    final boolean isMany;
    private final Document fields;

    private WriteModel(RequestType type, boolean isMany, Document fields) {
        this.type = type;
        this.isMany = isMany;
        this.fields = fields;
    }

    private static Document matching(Map<String, ?> filter, Options options) {
        return new Document(Arguments.present("options", options).toMap()).append("filters", filter);
    }

    /** Inserts a map or record. An existing key is an error. */
    public static WriteModel insertOne(Object document) {
        return new WriteModel(RequestType.BATCH_WRITE, false, Document.of("data", document));
    }

    /** Updates the first document that matches, in key order. */
    public static WriteModel updateOne(Map<String, ?> filter, Map<String, ?> updates) {
        return updateOne(filter, updates, new UpdateByFilterOptions());
    }

    /** Updates the first document that matches. */
    public static WriteModel updateOne(Map<String, ?> filter, Map<String, ?> updates, UpdateByFilterOptions options) {
        return new WriteModel(
                RequestType.UPDATE_BY_FILTER, false, matching(filter, options).append("updates", updates));
    }

    /** Updates all documents that match. */
    public static WriteModel updateMany(Map<String, ?> filter, Map<String, ?> updates) {
        return updateMany(filter, updates, new UpdateByFilterOptions());
    }

    /** Updates all documents that match. */
    public static WriteModel updateMany(Map<String, ?> filter, Map<String, ?> updates, UpdateByFilterOptions options) {
        return new WriteModel(RequestType.UPDATE_BY_FILTER, true, matching(filter, options).append("updates", updates));
    }

    /** Replaces the first document that matches, in key order. */
    public static WriteModel replaceOne(Map<String, ?> filter, Object document) {
        return replaceOne(filter, document, new UpdateByFilterOptions());
    }

    /** Replaces the first document that matches. */
    public static WriteModel replaceOne(Map<String, ?> filter, Object document, UpdateByFilterOptions options) {
        return new WriteModel(RequestType.UPDATE_BY_FILTER, false, matching(filter, options).append("data", document));
    }

    /** Deletes the first document that matches, in key order. */
    public static WriteModel deleteOne(Map<String, ?> filter) {
        return deleteOne(filter, new DeleteByFilterOptions());
    }

    /** Deletes the first document that matches. */
    public static WriteModel deleteOne(Map<String, ?> filter, DeleteByFilterOptions options) {
        return new WriteModel(RequestType.DELETE_BY_FILTER, false, matching(filter, options));
    }

    /** Deletes all documents that match. */
    public static WriteModel deleteMany(Map<String, ?> filter) {
        return deleteMany(filter, new DeleteByFilterOptions());
    }

    /** Deletes all documents that match. */
    public static WriteModel deleteMany(Map<String, ?> filter, DeleteByFilterOptions options) {
        return new WriteModel(RequestType.DELETE_BY_FILTER, true, matching(filter, options));
    }

    /** Checks and encodes the fields, which are {@code depth} levels within a payload. */
    Document encoded(int depth, Class<?> documentType, boolean isVerbatim) {
        Document checked = new Document(fields);
        Keys.requireOrderInFilter(checked);
        IgnoredOptions.check(type, checked);
        if (checked.containsKey("data")) {
            Object data = checked.get("data");
            checked.put("data",
                    type == RequestType.BATCH_WRITE ? Mapper.toNewDocument(data, isVerbatim) : Mapper.toDocument(data));
        }
        NewKeys.forUpsert(checked, documentType, isVerbatim)
                .replaceAll((name, value) -> new Encoder.Raw(Encoder.encode(Arguments.present(name, value), depth)));
        return checked;
    }
}
