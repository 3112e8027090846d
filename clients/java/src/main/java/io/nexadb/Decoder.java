package io.nexadb;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.nexadb.errors.ProtocolException;
import java.io.IOException;
import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.time.DateTimeException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import org.msgpack.core.ExtensionTypeHeader;
import org.msgpack.core.MessageFormat;
import org.msgpack.core.MessagePack;
import org.msgpack.core.MessagePackException;
import org.msgpack.core.MessageUnpacker;

/**
 * Decodes a payload to the values that {@link Document} lists. The input is untrusted: memory is
 * allocated only for bytes that are present, and the depth is bounded.
 */
final class Decoder {
    /** A row of an aggregation may have 128 levels, and responses add a few. */
    private static final int DEPTH_MAX = 160;

    private final MessageUnpacker unpacker;
    private final int length;

    private Decoder(byte[] bytes, int offset, int length) {
        this.unpacker = MessagePack.newDefaultUnpacker(bytes, offset, length);
        this.length = length;
    }

    static Object decode(byte[] bytes, int offset, int length) {
        try {
            Decoder decoder = new Decoder(bytes, offset, length);
            Object value = decoder.read(0);
            if (decoder.unpacker.hasNext()) {
                throw new IOException("trailing bytes");
            }
            return value;
        } catch (IOException | MessagePackException | DateTimeException | ArithmeticException e) {
            throw new ProtocolException("the node sent an invalid payload: " + e, e);
        }
    }

    private Object read(int depth) throws IOException {
        if (depth > DEPTH_MAX) {
            throw new IOException("nesting deeper than " + DEPTH_MAX + " levels");
        }
        MessageFormat format = unpacker.getNextFormat();
        switch (format.getValueType()) {
            case STRING:
                return readString();
            case INTEGER:
                if (format != MessageFormat.UINT64) {
                    return unpacker.unpackLong();
                }
                BigInteger big = unpacker.unpackBigInteger();
                return big.bitLength() < Long.SIZE ? (Object) big.longValue() : big;
            case FLOAT:
                return format == MessageFormat.FLOAT32 ? (Object) unpacker.unpackFloat() : unpacker.unpackDouble();
            case BOOLEAN:
                return unpacker.unpackBoolean();
            case BINARY:
                return readBytes(unpacker.unpackBinaryHeader());
            case ARRAY:
                List<Object> list = new ArrayList<>();
                for (int left = unpacker.unpackArrayHeader(); left > 0; left--) {
                    list.add(read(depth + 1));
                }
                return list;
            case MAP:
                Document document = new Document();
                for (int left = unpacker.unpackMapHeader(); left > 0; left--) {
                    document.put(readString(), read(depth + 1));
                }
                return document;
            case EXTENSION:
                ExtensionTypeHeader header = unpacker.unpackExtensionTypeHeader();
                return header.isTimestampType()
                        ? readTimestamp(header)
                        : TypedValues.decode(header.getType(), readBytes(header.getLength()));
            default:
                unpacker.unpackNil();
                return null;
        }
    }

    /** A timestamp beyond the range of {@code Instant} stays an extension. */
    private Object readTimestamp(ExtensionTypeHeader header) throws IOException {
        if (header.getLength() != 12) {
            return unpacker.unpackTimestamp(header);
        }
        ByteBuffer body = ByteBuffer.wrap(readBytes(12));
        long seconds = body.getLong(4);
        return seconds < Instant.MIN.getEpochSecond() || seconds > Instant.MAX.getEpochSecond()
                ? new Extension(header.getType(), body.array())
                : Instant.ofEpochSecond(seconds, Integer.toUnsignedLong(body.getInt(0)));
    }

    private byte[] readBytes(int count) throws IOException {
        if (count > length - unpacker.getTotalReadBytes()) {
            throw new IOException("a value is longer than the payload");
        }
        return unpacker.readPayload(count);
    }

    private String readString() throws IOException {
        byte[] bytes = readBytes(unpacker.unpackRawStringHeader());
        String text = new String(bytes, UTF_8);
        // The fast constructor replaces invalid input, so only a replacement character needs the
        // strict decoder.
        return text.indexOf('\uFFFD') < 0 ? text : UTF_8.newDecoder().decode(ByteBuffer.wrap(bytes)).toString();
    }
}
