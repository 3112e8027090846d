package io.nexadb;

import io.nexadb.errors.ProtocolException;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;

/**
 * Splits a byte stream into frames and validates their headers. A full buffer is replaced, never
 * reused, so frames refer to it without a copy.
 */
final class FrameReader {
    private static final int BUFFER_BYTES = 64 << 10;

    private final InputStream in;
    /** Called whenever bytes arrive, also in the middle of a large frame. */
    private final Runnable onProgress;
    private ByteBuffer buffer = ByteBuffer.allocate(4096);
    private int start;
    private int end;

    FrameReader(InputStream in, Runnable onProgress) {
        this.in = in;
        this.onProgress = onProgress;
    }

    /** Blocks until a frame is complete. {@code lz4} is null unless it was negotiated. */
    Frame next(int limit, Lz4 lz4) throws IOException {
        fill(Frame.HEADER_BYTES);
        int word = buffer.getInt(start + 4);
        int type = word >>> 16 & 0xFF;
        int flags = word & 0xFFFF;
        long length = Integer.toUnsignedLong(buffer.getInt(start + 8));
        int idBytes = (flags & Frame.REQUEST_ID) == 0 ? 0 : Integer.BYTES;
        int prefixBytes = idBytes + ((flags & Frame.TOKEN) == 0 ? 0 : 2 * Long.BYTES);
        int allowed = Frame.REQUEST_ID | Frame.TOKEN | Frame.SLOW_DOWN | (lz4 == null ? 0 : Frame.COMPRESSED);
        if (buffer.getInt(start) != Frame.MAGIC || word >>> 24 != Frame.VERSION) {
            throw new ProtocolException("the peer does not speak version 1 of the NEXA protocol");
        } else if (!ResponseType.isKnown(type) || (flags & ~allowed) != 0) {
            throw new ProtocolException(String.format("the node sent type 0x%02x with flags 0x%04x", type, flags));
        } else if (length > limit || length < prefixBytes) {
            throw new ProtocolException("the node announced a frame of " + length + " bytes; the limit is " + limit);
        }
        fill(Frame.HEADER_BYTES + (int) length);
        int body = start + Frame.HEADER_BYTES;
        start = body + (int) length;
        long id = idBytes == 0 ? 0 : Integer.toUnsignedLong(buffer.getInt(body));
        Position position = prefixBytes == idBytes
                ? null : new Position(buffer.getLong(body + idBytes), buffer.getLong(body + idBytes + Long.BYTES));
        int offset = body + prefixBytes;
        if ((flags & Frame.COMPRESSED) != 0) {
            byte[] raw = lz4.decompress(buffer.array(), offset, start - offset, limit);
            return new Frame(type, flags, id, position, raw, 0, raw.length);
        }
        return new Frame(type, flags, id, position, buffer.array(), offset, start - offset);
    }

    private void fill(int count) throws IOException {
        if (buffer.capacity() - start < count) {
            buffer = ByteBuffer.allocate(Math.max(BUFFER_BYTES, count)).put(buffer.array(), start, end - start);
            end -= start;
            start = 0;
        }
        while (end - start < count) {
            int read = in.read(buffer.array(), end, buffer.capacity() - end);
            if (read < 0) {
                throw new EOFException("the node closed the connection");
            }
            end += read;
            onProgress.run();
        }
    }
}
