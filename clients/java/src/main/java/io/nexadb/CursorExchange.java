package io.nexadb;

import io.nexadb.errors.ClosedException;
import io.nexadb.errors.NexaException;
import io.nexadb.errors.ProtocolException;
import java.util.Map;

/**
 * Receives the result of a query as a stream. The node is at most two chunks ahead of the consumer,
 * so a slow one neither fills memory nor blocks the connection.
 *
 * <p>The future completes with the first documents, not with STREAM_START, so that the query can
 * be retried until then.
 */
final class CursorExchange extends Exchange<CursorExchange> {
    /** A node that exceeds this ignores flow control. */
    private static final int UNREAD_CHUNKS_MAX = 16;

    final Mailbox<Frame> chunks = new Mailbox<>(this::grantCredit);
    private volatile Object stream;

    CursorExchange(Request request, ServerInfo node, Map<String, Object> extra, int flags) {
        super(request.frame(node, extra, flags), 1);
    }

    @Override
    void accept(Frame response) {
        if (response.type() == ResponseType.STREAM_START) {
            stream = Frame.expect(response.document().get("stream"), Long.class);
        } else if (response.type() == ResponseType.STREAM_END || response.type() == ResponseType.SUCCESS) {
            connection.release(this);
            chunks.put(response);
            complete(this);
        } else if (response.type() != ResponseType.STREAM_CHUNK || stream == null) {
            reject(response);
        } else if (chunks.size() >= UNREAD_CHUNKS_MAX) {
            connection.abandon(this);
            fail(new ProtocolException("the node sent more chunks than it had credit for"));
        } else {
            chunks.put(response);
            complete(this);
        }
    }

    private void grantCredit(Frame taken) {
        if (taken.type() == ResponseType.STREAM_CHUNK) {
            connection.post(RequestType.CURSOR_CREDIT, Map.of("stream", stream, "credit", 1));
        }
    }

    @Override
    void fail(NexaException error) {
        chunks.fail(error, false);
        super.fail(error);
    }

    void close(String reason) {
        connection.abandon(this);
        chunks.fail(new ClosedException(reason), true);
    }
}
