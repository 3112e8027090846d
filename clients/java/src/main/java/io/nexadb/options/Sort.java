package io.nexadb.options;

import java.util.List;
import java.util.stream.Stream;

/** An immutable sort order, or the keys of an index: {@code Sort.desc("year").thenAsc("title")}. */
public final class Sort {
    private final List<List<Object>> pairs;

    private Sort(List<List<Object>> before, String path, Object direction) {
        pairs = Stream.concat(before.stream(), Stream.of(List.<Object>of(path, direction))).toList();
    }

    /** Sorts by a path in ascending order. */
    public static Sort asc(String path) {
        return new Sort(List.of(), path, 1);
    }

    /** Sorts by a path in descending order. */
    public static Sort desc(String path) {
        return new Sort(List.of(), path, -1);
    }

    /** Makes a path the 2dsphere field of an index. */
    public static Sort geo2dsphere(String path) {
        return new Sort(List.of(), path, "2dsphere");
    }

    /** Adds a path as the 2dsphere field of an index. */
    public Sort thenGeo2dsphere(String path) {
        return new Sort(pairs, path, "2dsphere");
    }

    /** Breaks ties by a path in ascending order. */
    public Sort thenAsc(String path) {
        return new Sort(pairs, path, 1);
    }

    /** Breaks ties by a path in descending order. */
    public Sort thenDesc(String path) {
        return new Sort(pairs, path, -1);
    }

    /** Returns the order as the protocol has it: pairs of a path and 1, -1 or "2dsphere". */
    public List<List<Object>> toPairs() {
        return pairs;
    }

    @Override
    public String toString() {
        return pairs.toString();
    }
}
