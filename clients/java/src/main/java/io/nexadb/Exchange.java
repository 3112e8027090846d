package io.nexadb;

import io.nexadb.errors.NexaException;
import java.util.concurrent.CompletableFuture;

/**
 * Request frames on one connection, and the receiver of their responses. The future completes when
 * the caller has its result; a stream receives more frames after that.
 */
abstract class Exchange<R> extends CompletableFuture<R> {
    /** The number of request frames, which get consecutive ids. */
    final int count;
    // These three are guarded by the connection.
    byte[] frames;
    long firstId;
    boolean isWritten;
    volatile Connection connection;
    /** The latest response, for its token and flags. Used only by the reader. */
    Frame last;

    Exchange(byte[] frames, int count) {
        this.frames = frames;
        this.count = count;
    }

    /** Returns an exchange of one request and one response. */
    static Exchange<Frame> single(byte[] frame) {
        return new Exchange<>(frame, 1) {
            @Override
            void accept(Frame response) {
                if (response.isResult()) {
                    connection.release(this);
                    complete(response);
                } else {
                    reject(response);
                }
            }
        };
    }

    /** Receives a response on the reader thread. Must release the exchange after the last one. */
    abstract void accept(Frame response);

    /** Reports an error response or the loss of the connection. */
    void fail(NexaException error) {
        completeExceptionally(error);
    }

    /** Ends the exchange after an error or an unexpected frame. */
    final void reject(Frame response) {
        if (response.isError()) {
            connection.release(this);
        } else {
            connection.abandon(this);
        }
        fail(response.error());
    }
}
