package io.nexadb;

/**
 * A result of a vector, text or hybrid search.
 *
 * @param <T> the type of the document
 * @param idValue the key of the document
 * @param score its score; higher is better
 * @param document the document
 * @param details the other fields of the result: {@code highlights}, and in a hybrid search the
 *     rankings {@code text} and {@code vector}
 */
public record Hit<T>(@Field("id") Object idValue, double score, T document, Document details) {
    /** Returns the key as text, such as {@code Long('7')} if it is not a string. */
    public String id() {
        return Keys.text(idValue);
    }
}
