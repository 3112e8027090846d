package io.nexadb;

/**
 * A committed change.
 *
 * @param <T> the type of the document
 * @param operation {@code insert}, {@code update}, {@code delete}, {@code dropCollection},
 *     {@code dropDatabase} or {@code renameCollection}, whose {@code details} have the new names in {@code to}
 * @param database the database
 * @param collection the collection; null for {@code dropDatabase}
 * @param keyValue the key of the document; null for a drop or rename
 * @param document the document after an insert or update, unless it exceeds a frame; otherwise null
 * @param resumeToken the position after this event, for the option {@code resumeAfter}
 * @param details all fields of the event, such as {@code updateDescription} and {@code timestamp}
 */
public record ChangeEvent<T>(String operation, String database, String collection, @Field("key") Object keyValue,
        T document, byte[] resumeToken, Document details) {
    /** Returns the key as text, such as {@code Long('7')} if it is not a string. */
    public String key() {
        return Keys.text(keyValue);
    }
}
