package io.nexadb;

/** Which version of a document a find-and-modify operation returns. */
public enum ReturnDocument {
    /** The document before the change; nothing if an upsert inserted it. */
    BEFORE,
    /** The document after the change. */
    AFTER
}
