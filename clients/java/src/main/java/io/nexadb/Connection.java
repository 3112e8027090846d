package io.nexadb;

import io.nexadb.errors.ConnectionException;
import io.nexadb.errors.NexaException;
import io.nexadb.errors.ProtocolException;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import jdk.net.ExtendedSocketOptions;

/**
 * A multiplexed connection with a reader thread and a writer thread. Callers never block on the
 * socket, and the writer sends everything that has accumulated in one write.
 *
 * <p>A request id is never reused on a connection, so a late or duplicate response cannot reach
 * another request. The connection is retired long before the ids run out.
 */
final class Connection {
    private static final long RETIRE_ID = 1L << 31;
    private static final long ID_MAX = 0xFFFF_FFFFL;
    private static final int WRITE_BYTES = 64 << 10;
    /** A node is at most two chunks ahead when it receives CANCEL. */
    private static final int STRAY_CHUNKS_PER_CANCEL = 4;

    final Node node;
    /** Set once, before {@link #ready} completes. */
    volatile ServerInfo info;
    /** Completes after the login, on the reader thread. */
    final CompletableFuture<Connection> ready = new CompletableFuture<>();
    /** Completes with the reason when the connection is closed. */
    final CompletableFuture<NexaException> closed = new CompletableFuture<>();
    /** Completes when no response is delivered any more. */
    final CompletableFuture<Void> drained = new CompletableFuture<>();
    final StreamQueue streamQueue = new StreamQueue();
    /** The time since which a response is due and nothing has arrived; 0 if none is due. */
    volatile long silentSince;
    /** The time of the PING that tests the current silence; 0 if none was sent. */
    volatile long probedAt;
    /**
     * Whether the reader waits for a slow consumer, so that silence says nothing about the node.
     */
    volatile boolean isPaused;

    private final Socket socket = new Socket();
    /** Unfinished exchanges by their first id. Like the following fields, guarded by this. */
    private final TreeMap<Long, Exchange<?>> pending = new TreeMap<>();
    /** In order. A set, so that a withdrawn request frees its memory while the writer is stalled. */
    private final Set<Exchange<?>> unwritten = new LinkedHashSet<>();
    private long nextId = 1;
    private long strayChunksAllowed = 64;
    private NexaException failure;
    private volatile boolean isRetired;
    /** The exchange of the previous response. It spares a pipeline the lock for each response. */
    private volatile Exchange<?> current;

    Connection(Node node) {
        this.node = node;
    }

    /** Connects and logs in, in the background. */
    void open(ClientOptions options, Tls tls, Lz4 lz4) {
        int timeout = options.number(Setting.CONNECT_TIMEOUT_MS);
        Scheduler.limit(ready, Scheduler.deadline(timeout),
                () -> close(new ConnectionException("could not connect within " + timeout + " ms")));
        new Scheduler.ClientThread("nexadb-reader-" + node.address, () -> {
            run(() -> read(connect(tls), options, lz4));
            drained.complete(null);
        }).start();
    }

    private void read(Socket stream, ClientOptions options, Lz4 lz4) throws IOException {
        OutputStream out = stream.getOutputStream();
        FrameReader reader = new FrameReader(stream.getInputStream(), this::heard);
        out.write(greeting(options, lz4 != null));
        Frame response = reader.next(1 << 20, null);
        if (response.type() != ResponseType.SUCCESS) {
            throw response.error();
        }
        info = ServerInfo.of(response.document(), lz4);
        new Scheduler.ClientThread("nexadb-writer-" + node.address, () -> run(() -> write(out))).start();
        ready.complete(this);
        while (!closed.isDone()) {
            dispatch(reader.next(info.maxFrame(), info.lz4()));
        }
    }

    private interface Loop {
        void run() throws IOException, InterruptedException;
    }

    /** Whatever ends a thread also ends the connection, so that no caller waits for it. */
    private void run(Loop loop) {
        try {
            loop.run();
        } catch (NexaException e) {
            close(e);
        } catch (IOException | InterruptedException | Error e) {
            close(new ConnectionException(e.toString(), e));
        } catch (RuntimeException e) {
            close(new ProtocolException("cannot process a frame: " + e, e));
        }
    }

    private Socket connect(Tls tls) throws IOException {
        socket.connect(new InetSocketAddress(node.address.host(), node.address.port()));
        socket.setTcpNoDelay(true);
        socket.setKeepAlive(true);
        // Firewalls drop idle connections long before the system's default of two hours.
        if (socket.supportedOptions().contains(ExtendedSocketOptions.TCP_KEEPIDLE)) {
            socket.setOption(ExtendedSocketOptions.TCP_KEEPIDLE, 60);
        }
        return tls == null ? socket : tls.secure(socket, node.address);
    }

    /** Omits the feature {@code stream}, so that only a request that asks for a stream gets one. */
    private static byte[] greeting(ClientOptions options, boolean compresses) {
        String features = "request_id token compact duplicate op_id guard traceparent transactions collation"
                + (options.flag(Setting.VERBATIM) ? " verbatim" : "");
        Document fields = Document.of("client", Objects.toString(options.get(Setting.APP_NAME), "nexadb-java"))
                .append("dialect", "plain").append("features", (features + (compresses ? " lz4" : "")).split(" "))
                .append("database", options.database).append("api_key", options.apiKey)
                .append("username", options.username).append("password", options.password);
        fields.values().removeIf(Objects::isNull);
        return Frame.requestWithoutId(RequestType.CONNECT, Encoder.encode(fields, 0));
    }

    private void heard() {
        silentSince = 0;
        probedAt = 0;
    }

    private void dispatch(Frame frame) {
        if (frame.id() == 0) {
            throw frame.isError() ? frame.error() : new ProtocolException("the node sent a response without an id");
        }
        Exchange<?> exchange = current;
        if (!covers(exchange, frame.id())) {
            exchange = find(frame);
        }
        if (exchange != null) {
            exchange.last = frame;
            exchange.accept(frame);
        }
        if (frame.type() == ResponseType.STREAM_END || exchange == null && frame.isError()) {
            streamQueue.signal();
        }
    }

    private static boolean covers(Exchange<?> exchange, long id) {
        return exchange != null && id >= exchange.firstId && id - exchange.firstId < exchange.count;
    }

    /** Returns null for a response that nobody waits for. */
    private synchronized Exchange<?> find(Frame frame) {
        Map.Entry<Long, Exchange<?>> entry = pending.floorEntry(frame.id());
        current = entry != null && covers(entry.getValue(), frame.id()) ? entry.getValue() : null;
        if (current == null && frame.type() == ResponseType.STREAM_CHUNK && --strayChunksAllowed < 0) {
            throw new ConnectionException("the node continues a stream that was cancelled");
        }
        return current;
    }

    private void write(OutputStream stream) throws InterruptedException {
        OutputStream out = new BufferedOutputStream(stream, WRITE_BYTES);
        try {
            for (List<byte[]> batch = takeUnwritten(); batch != null; batch = takeUnwritten()) {
                for (byte[] frames : batch) {
                    for (int at = 0; at < frames.length; at += WRITE_BYTES) {
                        out.write(frames, at, Math.min(WRITE_BYTES, frames.length - at));
                        // A PING would wait behind a long upload, whose progress shows as much.
                        if (at > 16 * WRITE_BYTES) {
                            heard();
                        }
                    }
                }
                out.flush();
            }
        } catch (IOException e) {
            // The reader fails too, after it has delivered the responses that did arrive.
            isRetired = true;
        }
    }

    /** Blocks until there are frames to write. Returns null once the connection is closed. */
    private synchronized List<byte[]> takeUnwritten() throws InterruptedException {
        while (unwritten.isEmpty() && failure == null) {
            wait();
        }
        List<byte[]> batch = new ArrayList<>();
        Iterator<Exchange<?>> queue = unwritten.iterator();
        for (int bytes = 0; bytes < WRITE_BYTES && queue.hasNext(); queue.remove()) {
            Exchange<?> exchange = queue.next();
            batch.add(exchange.frames);
            bytes += exchange.frames.length;
            exchange.frames = null;
            exchange.isWritten = true;
        }
        return failure == null ? batch : null;
    }

    /** Queues the frames of an exchange, which fails at once if the connection is closed. */
    <R> Exchange<R> send(Exchange<R> exchange) {
        if (!enqueue(exchange, true)) {
            close(new ConnectionException("the request ids are exhausted"));
            exchange.fail(new ConnectionLostException(node.address, failure, false));
        }
        return exchange;
    }

    /** Sends a request whose response, if any, is dropped. */
    void post(RequestType type, Map<String, ?> fields) {
        enqueue(Exchange.single(Frame.request(type, 0, Encoder.encode(fields, 0))), false);
    }

    private synchronized boolean enqueue(Exchange<?> exchange, boolean isAwaited) {
        exchange.connection = this;
        if (failure != null || nextId + exchange.count > ID_MAX) {
            return false;
        }
        exchange.firstId = nextId;
        nextId += exchange.count;
        Frame.assignIds(exchange.frames, exchange.firstId);
        if (isAwaited) {
            pending.put(exchange.firstId, exchange);
            if (silentSince == 0) {
                silentSince = Scheduler.now();
            }
        }
        if (nextId > RETIRE_ID) {
            isRetired = true;
        }
        unwritten.add(exchange);
        notifyAll();
        return true;
    }

    /** Stops delivering responses to an exchange. Returns whether it was unfinished. */
    synchronized boolean release(Exchange<?> exchange) {
        if (current == exchange) {
            current = null;
        }
        return pending.remove(exchange.firstId, exchange);
    }

    /** Releases an exchange, and withdraws or cancels its request. */
    synchronized void abandon(Exchange<?> exchange) {
        if (release(exchange) && !unwritten.remove(exchange) && exchange.count == 1) {
            strayChunksAllowed += STRAY_CHUNKS_PER_CANCEL;
            post(RequestType.CANCEL, Map.of("request_id", exchange.firstId));
        }
    }

    synchronized int load() {
        return pending.size();
    }

    /** Takes no new operations, and is closed by the topology once it is idle. */
    void retire() {
        isRetired = true;
    }

    boolean isRetired() {
        return isRetired;
    }

    /** Closes the socket and fails the unfinished exchanges. Only the first reason counts. */
    void close(NexaException reason) {
        List<Exchange<?>> unfinished;
        synchronized (this) {
            if (failure != null) {
                return;
            }
            failure = reason;
            isRetired = true;
            unfinished = List.copyOf(pending.values());
            pending.clear();
            unwritten.clear();
            current = null;
            notifyAll();
        }
        try {
            // Closing the TLS layer instead could block behind a stalled write.
            socket.close();
        } catch (IOException e) {
            reason.addSuppressed(e);
        }
        if (ready.completeExceptionally(reason)) {
            // The reader will deliver nothing, but may hang in a name lookup for much longer.
            drained.complete(null);
        }
        closed.complete(reason);
        streamQueue.signal();
        for (Exchange<?> exchange : unfinished) {
            exchange.fail(reason instanceof ProtocolException && exchange.isWritten
                    ? new ProtocolException(reason.getMessage(), reason)
                    : new ConnectionLostException(node.address, reason, exchange.isWritten));
        }
    }
}
