package io.nexadb;

import io.nexadb.errors.TooLargeException;
import io.nexadb.errors.ValidationException;
import java.nio.ByteBuffer;
import java.util.Map;
import org.msgpack.core.MessagePack;

/**
 * A request whose own fields are encoded. The application may change its arguments after the call,
 * and each attempt only appends the fields that vary, such as {@code timeout_ms}.
 */
final class Request {
    final RequestType type;
    final boolean isStream;
    /** Whether the node returns its progress at the timeout, and so needs time to respond. */
    final boolean reportsProgress;
    private final byte[] entries;
    private final int entryCount;

    Request(RequestType type, Map<String, ?> fields) {
        for (String name : type.required) {
            if (fields.get(name) == null) {
                throw new ValidationException(name + " of " + type + " is null or missing");
            }
        }
        this.type = type;
        this.isStream = fields.containsKey("stream");
        this.reportsProgress = type == RequestType.CREATE_INDEX || fields.containsKey("many");
        this.entries = Encoder.entries(fields);
        this.entryCount = fields.size();
    }

    /**
     * Encodes the values of an operation that needs several requests, so that they cannot change.
     */
    static Document snapshot(Document fields) {
        fields.replaceAll((name, value) -> new Encoder.Raw(Encoder.encode(value, 1)));
        return fields;
    }

    /** Returns the map of the request's fields and those of the attempt. */
    private byte[] payload(Map<String, ?> extra) {
        byte[] appended = extra.isEmpty() ? new byte[0] : Encoder.entries(extra);
        int count = entryCount + extra.size();
        ByteBuffer out = ByteBuffer.allocate((count < 16 ? 1 : 3) + entries.length + appended.length);
        if (count < 16) {
            out.put((byte) (MessagePack.Code.FIXMAP_PREFIX | count));
        } else {
            out.put(MessagePack.Code.MAP16).putShort((short) count);
        }
        return out.put(entries).put(appended).array();
    }

    /** Returns the frame, unless the node would close the connection over its size. */
    byte[] frame(ServerInfo node, Map<String, ?> extra, int flags) {
        byte[] payload = payload(extra);
        if (payload.length > node.maxFrame() - Integer.BYTES) {
            throw new TooLargeException(
                    "the request has " + payload.length + " bytes; the node's max_frame is " + node.maxFrame());
        }
        byte[] compressed = node.lz4() == null || payload.length < Lz4.PAYLOAD_BYTES_MIN
                ? null : node.lz4().compress(payload);
        return compressed == null
                ? Frame.request(type, flags, payload) : Frame.request(type, flags | Frame.COMPRESSED, compressed);
    }
}
