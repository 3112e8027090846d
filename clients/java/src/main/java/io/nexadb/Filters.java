package io.nexadb;

import java.util.Arrays;
import java.util.Collection;

/** Builds common filters. Any map in the query language is a filter too. */
public final class Filters {
    private Filters() {
    }

    /** Matches every document. */
    public static Document all() {
        return new Document();
    }

    /** Matches if the field equals the value, which is never interpreted as an operator. */
    public static Document eq(String path, Object value) {
        return where(path, "$eq", value);
    }

    /** Matches if the field does not equal the value. */
    public static Document ne(String path, Object value) {
        return where(path, "$ne", value);
    }

    /** Matches if the field is less than the value. */
    public static Document lt(String path, Object value) {
        return where(path, "$lt", value);
    }

    /** Matches if the field is less than or equal to the value. */
    public static Document lte(String path, Object value) {
        return where(path, "$lte", value);
    }

    /** Matches if the field is greater than the value. */
    public static Document gt(String path, Object value) {
        return where(path, "$gt", value);
    }

    /** Matches if the field is greater than or equal to the value. */
    public static Document gte(String path, Object value) {
        return where(path, "$gte", value);
    }

    /** Matches if the field equals one of the values. */
    public static Document in(String path, Collection<?> values) {
        return where(path, "$in", values);
    }

    /** Matches by any operator, such as {@code $exists} or {@code $regex}. */
    public static Document where(String path, String operator, Object operand) {
        return Document.of(path, Document.of(operator, operand));
    }

    /** Matches if all filters match. */
    public static Document and(Document... filters) {
        return Document.of("$and", Arrays.asList(filters));
    }

    /** Matches if at least one filter matches. */
    public static Document or(Document... filters) {
        return Document.of("$or", Arrays.asList(filters));
    }
}
