package io.nexadb;

import io.nexadb.errors.ProtocolException;
import java.nio.ByteBuffer;
import net.jpountz.lz4.LZ4Factory;

/** Compressed payloads: a u32 raw length and an LZ4 block. Only this class needs lz4-java. */
final class Lz4 {
    /** Smaller payloads gain too little. */
    static final int PAYLOAD_BYTES_MIN = 1024;

    /** The implementation in plain Java, which checks bounds on untrusted input. */
    private final LZ4Factory factory = LZ4Factory.safeInstance();

    /** Returns null if compression does not shorten the payload. */
    byte[] compress(byte[] payload) {
        byte[] block = factory.fastCompressor().compress(payload);
        int size = Integer.BYTES + block.length;
        return size < payload.length ? ByteBuffer.allocate(size).putInt(payload.length).put(block).array() : null;
    }

    byte[] decompress(byte[] bytes, int offset, int length, int limit) {
        int size = length < Integer.BYTES ? -1 : ByteBuffer.wrap(bytes).getInt(offset);
        if (size < 0 || size > limit) {
            throw new ProtocolException("the node sent a compressed payload with an invalid length");
        }
        byte[] raw = new byte[size];
        int count = factory.safeDecompressor()
                .decompress(bytes, offset + Integer.BYTES, length - Integer.BYTES, raw, 0);
        if (count != size) {
            throw new ProtocolException("the node announced " + size + " bytes and compressed " + count);
        }
        return raw;
    }
}
