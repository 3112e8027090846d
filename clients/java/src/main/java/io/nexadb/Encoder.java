package io.nexadb;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.nexadb.errors.ValidationException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.reflect.Array;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Collection;
import java.util.Map;
import java.util.UUID;
import java.util.regex.Pattern;
import org.msgpack.core.MessageBufferPacker;
import org.msgpack.core.MessagePack;

/** Encodes Java values as MessagePack. A value is stored exactly, or rejected with its path. */
final class Encoder {
    /** The node's limit for the nesting of a payload, whose own map is level 1. */
    private static final int DEPTH_MAX = 100;
    private static final MessagePack.PackerConfig CONFIG = new MessagePack.PackerConfig().withBufferSize(256);

    private final MessageBufferPacker packer = CONFIG.newBufferPacker();

    /** A value that is encoded already. */
    record Raw(byte[] bytes) {
    }

    private Encoder() {
    }

    /** Encodes a value that will be inside {@code depth} arrays and maps. */
    static byte[] encode(Object value, int depth) {
        return run(value, depth, false);
    }

    /** Encodes the entries of a payload without the map header, so that others can be appended. */
    static byte[] entries(Map<String, ?> fields) {
        return run(fields, 1, true);
    }

    private static byte[] run(Object value, int depth, boolean isEntries) {
        Encoder encoder = new Encoder();
        try {
            if (isEntries) {
                encoder.writeEntries((Map<?, ?>) value, depth);
            } else {
                encoder.write(value, depth);
            }
            return encoder.packer.toByteArray();
        } catch (PathException e) {
            throw new ValidationException(e.describe(), e.getCause());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Rejects unpaired surrogates, which {@code getBytes} would replace with a question mark. */
    static byte[] utf8(String text) {
        for (int i = 0; i < text.length(); i++) {
            if (Character.isSurrogate(text.charAt(i)) && !Character.isSupplementaryCodePoint(text.codePointAt(i++))) {
                throw new PathException("the string has an unpaired surrogate");
            }
        }
        return text.getBytes(UTF_8);
    }

    private void write(Object value, int depth) throws IOException {
        if (value == null) {
            packer.packNil();
        } else if (value instanceof String text) {
            byte[] bytes = utf8(text);
            packer.packRawStringHeader(bytes.length).writePayload(bytes);
        } else if (value instanceof Number number) {
            writeNumber(number);
        } else if (value instanceof Boolean flag) {
            packer.packBoolean(flag);
        } else if (value instanceof byte[] bytes) {
            packer.packBinaryHeader(bytes.length).writePayload(bytes);
        } else if (value instanceof float[] vector) {
            ByteBuffer bytes = ByteBuffer.allocate(vector.length * Float.BYTES).order(ByteOrder.LITTLE_ENDIAN);
            bytes.asFloatBuffer().put(vector);
            write(bytes.array(), depth);
        } else if (value instanceof Enum<?> constant) {
            write(constant.name(), depth);
        } else if (value instanceof UUID id) {
            write(TypedValues.of(id), depth);
        } else if (value instanceof ObjectId id) {
            write(TypedValues.of(id), depth);
        } else if (value instanceof Pattern pattern) {
            write(TypedValues.of(pattern), depth);
        } else if (value instanceof Raw raw) {
            packer.writePayload(raw.bytes());
        } else if (value instanceof Extension extension) {
            packer.packExtensionTypeHeader(extension.type(), extension.data().length).writePayload(extension.data());
        } else if (Times.isTime(value.getClass())) {
            packer.packTimestamp(Times.toInstant(value));
        } else if (value instanceof Map<?, ?> || value instanceof Record || value instanceof Collection<?>
                || value.getClass().isArray()) {
            writeContainer(value, depth + 1);
        } else if (!writeBsonValue(value)) {
            throw new PathException(
                    "a " + value.getClass().getName() + " cannot be stored" + BsonValues.advice(value.getClass()));
        }
    }

    private void writeNumber(Number number) throws IOException {
        if (number instanceof Long || number instanceof Integer || number instanceof Short || number instanceof Byte) {
            packer.packLong(number.longValue());
        } else if (number instanceof Double) {
            packer.packDouble(number.doubleValue());
        } else if (number instanceof Float) {
            packer.packFloat(number.floatValue());
        } else if (number instanceof BigInteger big && big.bitLength() <= (big.signum() < 0 ? 63 : 64)) {
            packer.packBigInteger(big);
        } else if (number instanceof BigDecimal decimal) {
            write(TypedValues.of(decimal), 0);
        } else if (!writeBsonValue(number)) {
            throw new PathException("this " + number.getClass().getName() + " cannot be stored exactly");
        }
    }

    /** Returns false, with nothing written, unless {@link BsonValues} knows the value. */
    private boolean writeBsonValue(Object value) throws IOException {
        Object converted = BsonValues.toNative(value);
        if (converted != value) {
            write(converted, 0);
        }
        return converted != value;
    }

    private void writeContainer(Object value, int depth) throws IOException {
        if (depth > DEPTH_MAX) {
            throw new PathException("the request is nested deeper than " + DEPTH_MAX + " levels");
        }
        if (value instanceof Map<?, ?> map) {
            int size = map.size();
            packer.packMapHeader(size);
            // A payload that the node cannot parse would abort all transactions of the connection.
            if (writeEntries(map, depth) != size) {
                throw new PathException("the map changed while it was read");
            }
        } else if (value instanceof Record object) {
            writeContainer(Mapper.components(object), depth);
        } else {
            Object array = value instanceof Collection<?> collection ? collection.toArray() : value;
            int length = Array.getLength(array);
            packer.packArrayHeader(length);
            for (int i = 0; i < length; i++) {
                try {
                    write(Array.get(array, i), depth);
                } catch (PathException e) {
                    throw e.under(i);
                }
            }
        }
    }

    /** Returns the number of entries. */
    private int writeEntries(Map<?, ?> map, int depth) throws IOException {
        int count = 0;
        for (Map.Entry<?, ?> entry : map.entrySet()) {
            if (!(entry.getKey() instanceof String)) {
                throw new PathException("the field name " + entry.getKey() + " is not a string");
            }
            try {
                write(entry.getKey(), depth);
                write(entry.getValue(), depth);
            } catch (PathException e) {
                throw e.under(entry.getKey());
            }
            count++;
        }
        return count;
    }
}
