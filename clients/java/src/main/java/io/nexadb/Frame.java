package io.nexadb;

import io.nexadb.errors.NexaException;
import io.nexadb.errors.ProtocolException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Objects;
import java.util.function.Function;

/**
 * A response. Its payload is a slice of a read buffer, which is never overwritten.
 *
 * <pre>
 * 0  "NEXA"              then, depending on the flags, in this order:
 * 4  u8  version 1       0x0001 REQUEST_ID  u32
 * 5  u8  type            0x0002 TOKEN       u64 epoch, u64 LSN (only in a response)
 * 6  u16 flags           0x0004 COMPRESSED  u32 raw length, LZ4 block
 * 8  u32 length of the rest
 * </pre>
 */
record Frame(int type, int flags, long id, Position position, byte[] bytes, int offset, int length) {
    static final int MAGIC = 0x4E455841;
    static final int VERSION = 1;
    static final int HEADER_BYTES = 12;
    /** The header and the request id. */
    static final int PREFIX_BYTES = HEADER_BYTES + Integer.BYTES;
    static final int REQUEST_ID = 0x01;
    static final int TOKEN = 0x02;
    static final int COMPRESSED = 0x04;
    static final int SLOW_DOWN = 0x10;

    /** Writes the header of a request, and room for the id that {@link #assignIds} sets. */
    static ByteBuffer putPrefix(ByteBuffer out, RequestType type, int flags, int payloadLength) {
        return out.putInt(MAGIC).putInt(VERSION << 24 | type.code << 16 | flags | REQUEST_ID)
                .putInt(Integer.BYTES + payloadLength).putInt(0);
    }

    static byte[] request(RequestType type, int flags, byte[] payload) {
        return putPrefix(ByteBuffer.allocate(PREFIX_BYTES + payload.length), type, flags, payload.length)
                .put(payload).array();
    }

    static byte[] requestWithoutId(RequestType type, byte[] payload) {
        return ByteBuffer.allocate(HEADER_BYTES + payload.length)
                .putInt(MAGIC).putInt(VERSION << 24 | type.code << 16).putInt(payload.length).put(payload).array();
    }

    /** Numbers consecutive request frames. */
    static void assignIds(byte[] frames, long firstId) {
        ByteBuffer buffer = ByteBuffer.wrap(frames);
        int id = (int) firstId;
        for (int at = 0; at < frames.length; at += HEADER_BYTES + buffer.getInt(at + 8)) {
            buffer.putInt(at + HEADER_BYTES, id++);
        }
    }

    Object value() {
        return Decoder.decode(bytes, offset, length);
    }

    /**
     * Returns the response to CREATE without the {@code id} that it may have in front of {@code _id}.
     * That is never a field of the document, which begins with {@code _id}.
     */
    Object created() {
        Object value = value();
        if (value instanceof Document document && document.containsKey("_id")
                && document.keySet().iterator().next().equals("id")) {
            document.remove("id");
        }
        return value;
    }

    Document document() {
        return expect(value(), Document.class);
    }

    boolean isError() {
        return type == ResponseType.ERROR || type == ResponseType.DUPLICATE;
    }

    boolean isFound() {
        return type != ResponseType.NOT_FOUND;
    }

    /** Returns whether this is the only response to its request. */
    boolean isResult() {
        return type == ResponseType.SUCCESS || type == ResponseType.NOT_FOUND || type == ResponseType.PONG;
    }

    /** Returns the exception for a frame that is an error, or that its receiver did not expect. */
    NexaException error() {
        if (!isError()) {
            return new ProtocolException(String.format("the node sent an unexpected response of type 0x%02x", type));
        }
        try {
            Document fields = document();
            String code = type == ResponseType.DUPLICATE ? "DUPLICATE" : Objects.toString(fields.get("code"), "ERROR");
            return ErrorCodes.exception(code, Objects.toString(fields.get("error"), code), fields);
        } catch (ProtocolException e) {
            return e;
        }
    }

    /** Checks the type of a part of a response. */
    static <V> V expect(Object value, Class<V> type) {
        if (!type.isInstance(value)) {
            String found = value == null ? "null" : value.getClass().getSimpleName();
            throw new ProtocolException("the node sent " + found + " instead of " + type.getSimpleName());
        }
        return type.cast(value);
    }

    /** Checks that a part of a response is an array, and converts its elements. */
    static <V> List<V> list(Object value, Function<Object, V> convert) {
        List<?> elements = expect(value, List.class);
        return elements.stream().map(convert).toList();
    }
}
