package io.nexadb;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.nexadb.errors.NexaException;
import io.nexadb.options.UpdateByFilterOptions;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.IntFunction;
import java.util.function.Supplier;
import java.util.regex.Pattern;

/** The Java driver of Tests/roundtrip, whose native.py describes the steps. */
final class RoundTripDriver {
    private RoundTripDriver() {
    }

    public static void main(String[] arguments) {
        try (NexaClient client = NexaClient.create(System.getenv("NEXA_ROUND_TRIP"))) {
            NexaDatabase database = client.database();
            for (Document sample : database.collection("samples").query(Map.of())) {
                database.collection("results").insert(drive(database, sample));
            }
        }
    }

    private static Document drive(NexaDatabase database, Document sample) {
        String name = (String) sample.get("_id");
        String field = (String) sample.get("field");
        Object key = build(sample.get("key"));
        NexaCollection<Document> stored = database.collection("stored");
        Document read = stored.get(key instanceof Document ? Map.of("_id", key) : key).orElseThrow();
        Document result = Document.of("_id", name).append("read", show(read.get(field)));
        result.put("built", outcome(() -> show(build(sample.get("value")))));
        result.put("write", outcome(() -> {
            database.collection("written").insert(Document.of("_id", key).append("name", name)
                    .append(field.equals("id") ? field : "value", build(sample.get("value"))));
            return "";
        }));
        for (String operator : List.of("eq", "ne")) {
            Document condition = Document.of("$" + operator, read.get(field));
            result.put(operator, outcome(() -> stored.count(Map.of("name", name, field, condition))));
        }
        return result.append("write back", outcome(() -> {
            database.collection("rewritten")
                    .replaceOne(Map.of("_id", read.get("_id")), read, new UpdateByFilterOptions().upsert(true));
            return "";
        }));
    }

    private static String outcome(Supplier<Object> step) {
        try {
            return step.get().toString();
        } catch (NexaException | NumberFormatException e) {
            return e.getMessage();
        }
    }

    private static Object build(Object description) {
        List<?> parts = (List<?>) description;
        IntFunction<String> text = i -> (String) parts.get(i);
        IntFunction<ByteBuffer> bytes = i -> ByteBuffer.wrap(HexFormat.of().parseHex(text.apply(i)));
        return switch (text.apply(0)) {
            case "boolean" -> Boolean.valueOf(text.apply(1));
            case "integer" -> {
                BigInteger number = new BigInteger(text.apply(1));
                yield number.bitLength() < Long.SIZE ? (Object) number.longValue() : number;
            }
            case "double" -> bytes.apply(1).getDouble();
            case "float32" -> bytes.apply(1).getFloat();
            case "string" -> new String(bytes.apply(1).array(), UTF_8);
            case "binary" -> bytes.apply(1).array();
            case "timestamp" -> Instant.ofEpochSecond(Long.parseLong(text.apply(1)), Long.parseLong(text.apply(2)));
            case "decimal" -> new BigDecimal(text.apply(1));
            case "uuid" -> new UUID(bytes.apply(1).getLong(0), bytes.apply(1).getLong(8));
            case "objectId" -> new ObjectId(text.apply(1));
            case "regex" -> Pattern.compile(text.apply(1), text.apply(2).chars().map(RoundTripDriver::flag).sum());
            case "extension" -> new Extension(Byte.parseByte(text.apply(1)), bytes.apply(2).array());
            case "array" -> parts.stream().skip(1).map(RoundTripDriver::build).toList();
            case "object" -> {
                Document object = new Document();
                for (int i = 1; i < parts.size(); i += 2) {
                    object.put(text.apply(i), build(parts.get(i + 1)));
                }
                yield object;
            }
            default -> null;
        };
    }

    private static int flag(int option) {
        return List.of(Pattern.CASE_INSENSITIVE, Pattern.MULTILINE, Pattern.DOTALL).get("ims".indexOf(option));
    }

    private static String show(Object value) {
        if (value instanceof List<?> list) {
            return list.stream().map(RoundTripDriver::show).toList().toString();
        } else if (value instanceof Document map) {
            return map.entrySet().stream().map(each -> each.getKey() + "=" + show(each.getValue())).toList().toString();
        } else if (value instanceof Extension extension) {
            return "Extension " + extension.type() + " " + show(extension.data());
        } else if (value instanceof Pattern pattern) {
            return "Pattern " + pattern + " " + pattern.flags();
        } else if (value instanceof byte[] bytes) {
            return "byte[] " + HexFormat.of().formatHex(bytes);
        }
        return value == null ? "null" : value.getClass().getSimpleName() + " " + value;
    }
}
