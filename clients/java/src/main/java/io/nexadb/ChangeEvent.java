package io.nexadb;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * A committed change.
 *
 * @param <T> the type of the document
 * @param operation {@code insert}, {@code update}, {@code delete}, {@code dropCollection},
 *     {@code dropDatabase}, {@code renameCollection}, or {@code ready} after the current matches of
 *     a live query
 * @param database the database; null for {@code ready}
 * @param collection the collection; null for {@code dropDatabase} and {@code ready}
 * @param keyValue the key of the document; null for a drop, a rename and {@code ready}
 * @param document the document after an insert or update; otherwise null
 * @param resumeToken the position after this event, for the option {@code resumeAfter}
 * @param details all fields of the event, such as {@code updateDescription} and {@code timestamp}
 */
public record ChangeEvent<T>(String operation, String database, String collection, @Field("key") Object keyValue,
        T document, byte[] resumeToken, Document details) {
    /** Returns the key as text, such as {@code Long('7')} if it is not a string. */
    public String key() {
        return Keys.text(keyValue);
    }

    /**
     * Returns the document before an update or delete, or null without before-images. It is
     * untyped, because an old version need not fit the record; see {@link Document#as}.
     */
    public Document before() {
        return details.get("fullDocumentBeforeChange", Document.class);
    }

    /**
     * Returns, in a live query, {@code initial} for a current match and {@code update} for an
     * updated document that enters or leaves the result; otherwise null.
     */
    public String cause() {
        return details.get("cause", String.class);
    }

    /** Returns the new database of a rename; otherwise null. */
    public String toDatabase() {
        return part("to").get("db", String.class);
    }

    /** Returns the new collection of a rename; otherwise null. */
    public String toCollection() {
        return part("to").get("coll", String.class);
    }

    /** Returns the top-level fields that an update set. It is empty for a replacement. */
    public Document updatedFields() {
        return Frame.expect(part("updateDescription").getOrDefault("updatedFields", new Document()), Document.class);
    }

    /** Returns the names of the top-level fields that an update removed. */
    public List<String> removedFields() {
        return updateList("removedFields", String.class);
    }

    /** Returns the new size of each array that only lost trailing elements in an update. */
    public Map<String, Integer> truncatedArrays() {
        Map<String, Integer> sizes = new LinkedHashMap<>();
        for (Document array : updateList("truncatedArrays", Document.class)) {
            sizes.put(array.get("field", String.class), array.get("newSize", int.class));
        }
        return sizes;
    }

    private <V> List<V> updateList(String name, Class<V> type) {
        return Frame.list(part("updateDescription").getOrDefault(name, List.of()), each -> Frame.expect(each, type));
    }

    private Document part(String name) {
        return details.get(name) instanceof Document part ? part : new Document();
    }
}
