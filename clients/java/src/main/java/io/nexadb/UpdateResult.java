package io.nexadb;

import java.util.Map;

/**
 * The result of an update or replacement by filter.
 *
 * @param matched the number of documents that matched
 * @param modified the number of documents that changed
 * @param upsertedIdValue the key of the document that an upsert inserted, or null
 */
public record UpdateResult(long matched, long modified, @Field("upsertedId") Object upsertedIdValue) {
    /** Returns the key as text, such as {@code Long('7')} if it is not a string. */
    public String upsertedId() {
        return Keys.text(upsertedIdValue);
    }

    static UpdateResult of(Map<String, Object> fields) {
        Object deleted = fields.get("deleted");
        return new UpdateResult(
                Frame.expect(fields.getOrDefault("matched", deleted), Long.class),
                Frame.expect(fields.getOrDefault("modified", deleted), Long.class),
                fields.get("upserted_id"));
    }
}
