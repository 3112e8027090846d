package io.nexadb;

import static org.junit.Assert.assertArrayEquals;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertTrue;

import io.nexadb.errors.MappingException;
import io.nexadb.errors.ProtocolException;
import io.nexadb.errors.ValidationException;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.OffsetDateTime;
import java.time.ZonedDateTime;
import java.util.Arrays;
import java.util.Date;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.regex.Pattern;
import org.junit.Test;

public class MappingTest {
    enum Color { RED, GREEN }

    record Part(String name, short count) {
    }

    record Item(@Field("_id") String id, Color color, List<Part> parts, Map<String, Set<Integer>> sizes,
            Optional<Double> price, Instant at, BigInteger big, boolean isNew) {
    }

    record Positive(int n) {
        Positive {
            if (n < 0) {
                throw new IllegalArgumentException("negative");
            }
        }
    }

    record Box<V>(V value) {
    }

    record Tree(List<? extends Tree> children, Map<String, ?> labels, Object any, long[][] grid, Document rest) {
    }

    private static Object roundTrip(Object value) {
        byte[] bytes = Encoder.encode(value, 0);
        return Decoder.decode(bytes, 0, bytes.length);
    }

    @Test
    public void recordsRoundTrip() {
        for (Item item : List.of(
                new Item("a", Color.GREEN, List.of(new Part("bolt", (short) 3)), Map.of("s", Set.of(1, 2)),
                        Optional.of(0.1), Instant.ofEpochSecond(5, 7), BigInteger.TWO.pow(63), true),
                new Item(null, null, null, null, Optional.empty(), null, null, false))) {
            assertEquals(item, ((Document) roundTrip(item)).as(Item.class));
        }
    }

    @Test
    public void valuesRoundTrip() {
        for (Object value : List.of(
                Instant.EPOCH, Instant.ofEpochSecond(3_000_000_000L), Instant.ofEpochSecond(1L << 33, 999_999_999),
                Instant.ofEpochSecond(-1, 1), Instant.MAX, 1.5f, 1.5, "\uFFFD\uD83D\uDE00",
                new Extension((byte) 7, new byte[] {1, 2, 3}))) {
            assertEquals(value, roundTrip(value));
        }
        float[] vector = {1, -0.1f};
        assertArrayEquals(vector, Document.of("v", roundTrip(vector)).get("v", float[].class), 0);
        assertEquals(Instant.parse("2026-11-22T14:22:46.5Z"),
                Document.of("t", "2026-11-22T14:22:46.500000").get("t", Instant.class));
    }

    @Test
    public void timesAreTimestampsInUtc() {
        record Moments(OffsetDateTime offset, ZonedDateTime zoned, LocalDateTime local, List<LocalDate> days,
                LocalTime time, Date date) {
        }
        String text = "2026-03-29T01:30:00.123456789";
        Moments moments = new Moments(OffsetDateTime.parse(text + "Z"), ZonedDateTime.parse(text + "Z"),
                LocalDateTime.parse(text), List.of(LocalDate.of(1969, 12, 31)), LocalTime.of(0, 1), new Date(1500));
        Instant instant = Instant.parse(text + "Z");
        Document stored = (Document) roundTrip(moments);
        assertEquals(List.of(instant, instant, instant, List.of(Instant.ofEpochSecond(-86_400)),
                Instant.ofEpochSecond(60), Instant.ofEpochMilli(1500)), List.copyOf(stored.values()));
        assertEquals(moments, stored.as(Mapper.checkDocumentType(Moments.class)));
        assertEquals(instant.minusSeconds(3600), roundTrip(ZonedDateTime.parse(text + "+01:00[Europe/Paris]")));
        for (Class<?> type : List.of(LocalDate.class, LocalTime.class, Date.class)) {
            Support.fails(MappingException.class, "'local': the time " + text, () -> stored.get("local", type));
        }
        Support.fails(ValidationException.class, "java.sql.Date", () -> roundTrip(new java.sql.Date(0)));
    }

    @Test
    public void valuesThatJavaLacksAreWrittenBackUnchanged() {
        // The decimals -0.00 and NaN, a timestamp beyond Instant.MAX, and /a/u.
        for (String hex : List.of("c7146264313238" + "00".repeat(14) + "3cb0",
                "c7146264313238" + "00".repeat(15) + "7c", "c70cff000000017fffffffffffffff", "c70363610075")) {
            byte[] bytes = HexFormat.of().parseHex(hex);
            assertArrayEquals(hex, bytes, Encoder.encode(Decoder.decode(bytes, 0, bytes.length), 0));
        }
    }

    @Test
    public void aPatternIsReadOnlyIfItKeepsItsOptions() {
        record Rule(Pattern rule) {
        }
        Document stored = Document.of("rule", new Extension((byte) 99, new byte[] {'a', 0, 'i', 's'}));
        Pattern read = stored.as(Mapper.checkDocumentType(Rule.class)).rule();
        assertEquals("a", read.pattern());
        assertEquals(Pattern.CASE_INSENSITIVE | Pattern.DOTALL, read.flags());
        stored.put("rule", new Extension((byte) 99, new byte[] {'a', 0, 'u'}));
        Support.fails(MappingException.class, "'rule'", () -> stored.as(Rule.class));
    }

    @Test
    public void aDocumentHasAPatternUnlessThatWouldChangeOrBeSlow() {
        Extension stored = new Extension((byte) 99, new byte[] {'a', 0, 'm'});
        Pattern read = (Pattern) roundTrip(stored);
        assertEquals(List.of("a", Pattern.MULTILINE), List.of(read.pattern(), read.flags()));
        assertEquals(stored, Document.of("v", read).get("v", Extension.class));
        for (String source : List.of("(?P<name>a)", "(?U)a", "a".repeat(4096))) {
            Extension other = new Extension((byte) 99, Encoder.utf8(source + "\0"));
            assertEquals(other, roundTrip(other));
        }
    }

    @Test
    public void numbersAreConvertedOnlyIfTheyKeepTheirValue() {
        assertEquals(3, (int) Document.of("n", 3.0).get("n", int.class));
        assertEquals(0x1p53, Document.of("n", 1L << 53).get("n", double.class), 0);
        Map<Object, Class<?>> lossy = Map.of(
                1L << 31, int.class, 2.5, long.class, 0.1, float.class, (1L << 53) + 1, double.class,
                0x1p63, long.class, BigInteger.TWO.pow(63), long.class, Double.NaN, int.class,
                128L, byte.class, "1", int.class);
        lossy.forEach((value, type) ->
                Support.fails(MappingException.class, "field 'n'", () -> Document.of("n", value).get("n", type)));
    }

    @Test
    public void mappingErrorsNameTheDocumentAndTheField() {
        Document item = Document.of("_id", "a").append("parts", List.of(Document.of("count", 70_000L)));
        Support.fails(MappingException.class, "document 'a': field 'parts.0.count'", () -> item.as(Item.class));
        Support.fails(MappingException.class, "'isNew': a null or missing", () -> new Document().as(Item.class));
        Support.fails(MappingException.class, "'color'", () -> Document.of("color", "BLUE").as(Item.class));
        Support.fails(MappingException.class, "negative", () -> Document.of("n", -1L).as(Positive.class));
    }

    @Test
    public void typedValuesHaveTheDocumentedBytes() {
        Map.of(new BigDecimal("-12.50"), "6264313238e204" + "00".repeat(12) + "3cb0",
                new UUID(0, 1), "60" + "00".repeat(15) + "01",
                new ObjectId("0".repeat(22) + "FF"), "61" + "00".repeat(11) + "ff").forEach((value, hex) -> {
                    byte[] bytes = HexFormat.of().parseHex(hex);
                    assertEquals(value, roundTrip(new Extension(bytes[0], Arrays.copyOfRange(bytes, 1, bytes.length))));
                    assertEquals(value, roundTrip(value));
                });
        assertEquals(new BigDecimal("1.0E+6112"), roundTrip(new BigDecimal("1E+6112")));
        assertArrayEquals(HexFormat.of().parseHex("c70363610069"),
                Encoder.encode(Pattern.compile("a", Pattern.CASE_INSENSITIVE), 0));
        assertEquals(Long.valueOf(2), Document.of("n", new BigDecimal("2.00")).get("n", Long.class));
        assertEquals(new BigDecimal("19.9"), Document.of("n", 19.9).get("n", BigDecimal.class));
        assertEquals(new BigDecimal("0.1"), Document.of("n", 0.1f).get("n", BigDecimal.class));
        assertEquals(new BigDecimal("2"), Document.of("n", 2L).get("n", BigDecimal.class));
        Support.fails(MappingException.class, "does not fit",
                () -> Document.of("n", new BigDecimal("0.1")).get("n", Double.class));
    }

    @Test
    public void valuesThatCannotBeStoredExactlyAreRejectedWithTheirPath() {
        for (Object value : List.of(new BigDecimal("1".repeat(35)), new BigDecimal("1E+6145"),
                new BigDecimal("1E-6177"), BigInteger.TWO.pow(64), "\uD83D", "\uDE00\uD83D",
                Optional.empty(), new Object(), Map.of(1, 2))) {
            Support.fails(ValidationException.class, "'a.1'", () -> roundTrip(Map.of("a", List.of(0, value))));
        }
        Document cycle = new Document();
        Support.fails(ValidationException.class, "nested deeper", () -> roundTrip(cycle.append("self", cycle)));
    }

    @Test
    public void corruptPayloadsAreOnlyEverProtocolErrors() {
        Random random = new Random(Long.parseLong(System.getenv().getOrDefault("NEXA_TEST_SEED", "1")));
        byte[] valid = Encoder.encode(List.of(Map.of("a", "text"), Instant.MAX, 1.5, new byte[3], 1L << 40), 0);
        int rejected = 0;
        for (int i = 0; i < 5000; i++) {
            byte[] bytes = valid.clone();
            bytes[random.nextInt(bytes.length)] = (byte) random.nextInt();
            bytes[random.nextInt(bytes.length)] = (byte) random.nextInt();
            try {
                Decoder.decode(bytes, 0, bytes.length);
            } catch (ProtocolException e) {
                rejected++;
            }
        }
        assertTrue(rejected > 1000);
    }

    @Test
    public void aRecordThatCouldBeWrittenButNotReadIsRejectedAsADocumentType() {
        record Boxed(Box<Part> box) {
        }
        record Sorted(TreeMap<String, Long> sorted) {
        }
        record Keyed(StringBuilder key) {
        }
        record Nested(List<Keyed[]> all) {
        }
        Map.of(Boxed.class, "'box'", Sorted.class, "'sorted'", Nested.class, "'all.key'").forEach((type, path) ->
                Support.fails(ValidationException.class, path, () -> Mapper.checkDocumentType(type)));
        for (Class<?> type : List.of(Item.class, Tree.class)) {
            assertEquals(type, Mapper.checkDocumentType(type));
        }
    }

    @Test
    public void aSetDropsNoElement() {
        Document item = Document.of("sizes", Document.of("s", List.of(1L, 1L)));
        Support.fails(MappingException.class, "'sizes.s': the array has duplicates", () -> item.as(Item.class));
    }
}
