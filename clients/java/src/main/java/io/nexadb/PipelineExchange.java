package io.nexadb;

import java.nio.ByteBuffer;
import java.util.Map;
import org.msgpack.core.MessagePack;

/**
 * Many READ requests in the compact form, {@code [collection, key, options?]}. They share one
 * buffer, one lock acquisition, one timer and one wake-up. An error fails or retries all of them.
 */
final class PipelineExchange extends Exchange<Frame[]> {
    private final Frame[] responses;
    private int missing;
    private Position latest;

    private PipelineExchange(byte[] frames, int count) {
        super(frames, count);
        this.responses = new Frame[count];
        this.missing = count;
    }

    /** The keys are encoded. */
    static PipelineExchange of(String collection, byte[][] keys, Map<String, Object> options, int flags) {
        byte[] name = Encoder.encode(collection, 1);
        byte[] suffix = options.isEmpty() ? new byte[0] : Encoder.encode(options, 1);
        int fixedBytes = 1 + name.length + suffix.length;
        int size = 0;
        for (byte[] key : keys) {
            size += Frame.PREFIX_BYTES + fixedBytes + key.length;
        }
        ByteBuffer out = ByteBuffer.allocate(size);
        byte head = (byte) (MessagePack.Code.FIXARRAY_PREFIX | (options.isEmpty() ? 2 : 3));
        for (byte[] key : keys) {
            Frame.putPrefix(out, RequestType.READ, flags, fixedBytes + key.length).put(head).put(name);
            out.put(key).put(suffix);
        }
        return new PipelineExchange(out.array(), keys.length);
    }

    @Override
    void accept(Frame response) {
        int index = (int) (response.id() - firstId);
        if (!response.isResult()) {
            reject(response);
        } else if (responses[index] == null) {
            responses[index] = response;
            latest = response.position() == null ? latest : response.position().max(latest);
            if (--missing == 0) {
                // Responses can be out of order, and the session needs the latest token.
                last = new Frame(response.type(), 0, 0, latest, null, 0, 0);
                connection.release(this);
                complete(responses);
            }
        }
    }
}
