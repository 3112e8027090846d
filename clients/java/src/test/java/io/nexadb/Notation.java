package io.nexadb;

import java.math.BigInteger;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** The notation of cases.json for values and expectations. */
final class Notation {
    final Map<String, Object> saved = new HashMap<>();
    private final Map<String, String> collections = Map.of("$c", Support.uniqueName(), "$d", Support.uniqueName());

    /** Replaces the notation for values. That for expectations remains. */
    Object expand(Object value) {
        if (value instanceof List<?> list) {
            return list.stream().map(this::expand).toList();
        } else if (!(value instanceof Document)) {
            return value instanceof String text ? collections.getOrDefault(text, text) : value;
        }
        Document map = (Document) value;
        String tag = map.size() == 1 ? map.keySet().iterator().next() : "";
        Object operand = map.get(tag);
        switch (tag) {
            case "$int":
                BigInteger number = new BigInteger((String) operand);
                return number.bitLength() < Long.SIZE ? (Object) number.longValue() : number;
            case "$float":
                return Double.valueOf(((String) operand).replace("nan", "NaN").replace("inf", "Infinity"));
            case "$bin":
                return HexFormat.of().parseHex((String) operand);
            case "$vector":
                return map.get(tag, float[].class);
            case "$repeat":
                return ((String) ((List<?>) operand).get(0)).repeat(((Long) ((List<?>) operand).get(1)).intValue());
            case "$nest":
                return Stream.<Object>iterate(1L, inner -> Document.of("a", inner)).skip((Long) operand).findAny()
                        .get();
            case "$documents":
                return IntStream.range(0, map.get(tag, int.class)).mapToObj(n -> Document.of("n", n)).toList();
            case "$ref":
                return Objects.requireNonNull(saved.get(operand));
            default:
                Document copy = new Document(map);
                copy.replaceAll((name, each) -> expand(each));
                return copy;
        }
    }

    static boolean matches(Object expected, Object actual) {
        if (expected instanceof List<?> list) {
            return actual instanceof List<?> found && found.size() == list.size()
                    && IntStream.range(0, list.size()).allMatch(i -> matches(list.get(i), found.get(i)));
        } else if (!(expected instanceof Document)) {
            return Objects.deepEquals(expected, actual);
        }
        Document map = (Document) expected;
        String tag = map.size() == 1 ? map.keySet().iterator().next() : "";
        Object operand = map.get(tag);
        return switch (tag) {
            case "$any" -> actual != null;
            case "$like" -> actual instanceof Document found && includes((Document) operand, found);
            case "$near" -> actual instanceof Double found
                    && Math.abs(found - ((Number) operand).doubleValue()) <= 1e-5;
            case "$count" -> actual instanceof List<?> found && found.size() == (Long) operand;
            case "$contains" -> actual instanceof List<?> found && found.containsAll((List<?>) operand);
            case "$lacks" -> actual instanceof List<?> found && Collections.disjoint(found, (List<?>) operand);
            case "$unordered" -> actual instanceof List<?> found && isPermutation((List<?>) operand, found);
            default -> actual instanceof Document found && found.size() == map.size() && includes(map, found);
        };
    }

    private static boolean isPermutation(List<?> expected, List<?> actual) {
        List<Object> left = new ArrayList<>(actual);
        return expected.size() == actual.size() && expected.stream().allMatch(
                each -> left.stream().filter(found -> matches(each, found)).findFirst().map(left::remove)
                        .orElse(false));
    }

    private static boolean includes(Document expected, Document actual) {
        return expected.keySet().stream().allMatch(name -> Map.of("$absent", true).equals(expected.get(name))
                ? !actual.containsKey(name)
                : actual.containsKey(name) && matches(expected.get(name), actual.get(name)));
    }
}
