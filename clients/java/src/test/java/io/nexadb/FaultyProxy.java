package io.nexadb;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicReference;

/** Forwards connections to a node, and injects one fault at a chosen type of request. */
final class FaultyProxy implements AutoCloseable {
    enum Fault {
        /** Closes the connection instead of forwarding the request. */
        LOSE_REQUEST,
        /** Closes the connection when the node responds. */
        LOSE_RESPONSE,
        /** Holds the responses back until {@link #resume}. */
        DELAY_RESPONSE,
        /** Stops reading requests until {@link #resume}. */
        DELAY_REQUEST,
        /** Responds as if a write by filter had changed the document {@code k1} and stopped. */
        STOP_EARLY,
        /** Confirms a subscription as release 1.0 does, without {@code applied}. */
        IGNORE_OPTIONS
    }

    /** The forwarded requests by type, each without its header. */
    private final Map<Integer, List<byte[]>> requests = new ConcurrentHashMap<>();
    private final ServerSocket listener = new ServerSocket(0, 50, InetAddress.getByName("127.0.0.1"));
    private final AtomicReference<RequestType> trigger = new AtomicReference<>();
    private final CompletableFuture<Void> resumed = new CompletableFuture<>();
    private final List<Socket> clients = new CopyOnWriteArrayList<>();
    private final Map<Integer, Map<String, ?>> redirected = new ConcurrentHashMap<>();
    private volatile Fault fault;
    private volatile boolean claimsDirectory;

    FaultyProxy(TestNode target) throws IOException {
        spawn(() -> {
            while (true) {
                Socket client = listener.accept();
                Socket node = new Socket("127.0.0.1", target.port());
                clients.add(client);
                client.setTcpNoDelay(true);
                node.setTcpNoDelay(true);
                AtomicReference<Fault> active = new AtomicReference<>();
                spawn(() -> forward(client, node, active, true));
                spawn(() -> forward(node, client, active, false));
            }
        });
    }

    String uri() {
        return "nexadb://127.0.0.1:" + listener.getLocalPort();
    }

    void inject(Fault kind, RequestType type) {
        fault = kind;
        trigger.set(type);
    }

    /** Answers all requests of a type with a MOVED that names this proxy. */
    void redirect(RequestType type, String database) {
        redirect(type, database, "127.0.0.1:" + listener.getLocalPort(), 0);
    }

    /** Answers them with a MOVED that has no position. */
    void redirect(RequestType type, String database, String address, int generation) {
        redirected.put(type.code, Map.of("code", "MOVED", "error", "moved", "database", database,
                "cluster", List.of(address), "generation", generation));
    }

    /** Adds {@code directory} to the responses to CONNECT. */
    void claimDirectory() {
        claimsDirectory = true;
    }

    void resume() {
        resumed.complete(null);
    }

    void disconnect() throws IOException {
        for (Socket client : clients) {
            client.close();
        }
    }

    int count(RequestType type) {
        return requests.getOrDefault(type.code, List.of()).size();
    }

    Document last(RequestType type) {
        byte[] body = requests.get(type.code).get(count(type) - 1);
        int idBytes = type == RequestType.CONNECT ? 0 : Integer.BYTES;
        return (Document) Decoder.decode(body, idBytes, body.length - idBytes);
    }

    private Void forward(Socket from, Socket to, AtomicReference<Fault> active, boolean isRequest) throws IOException {
        try (from; to) {
            for (boolean isFirst = true;; isFirst = false) {
                byte[] header = from.getInputStream().readNBytes(Frame.HEADER_BYTES);
                if (header.length < Frame.HEADER_BYTES) {
                    return null;
                }
                byte[] body = from.getInputStream().readNBytes(ByteBuffer.wrap(header).getInt(8));
                if (isFirst && !isRequest && claimsDirectory) {
                    Document info = (Document) Decoder.decode(body, 0, body.length);
                    body = Encoder.encode(info.append("directory", true), 0);
                    ByteBuffer.wrap(header).putInt(8, body.length);
                }
                RequestType armed = trigger.get();
                if (isRequest && armed != null && armed.code == header[5] && trigger.compareAndSet(armed, null)) {
                    active.set(fault);
                }
                if (isRequest && active.compareAndSet(Fault.STOP_EARLY, null)) {
                    from.getOutputStream().write(success(header, body,
                            Map.of("matched", 1, "modified", 1, "done", false, "next", "k1")));
                    continue;
                } else if (isRequest && active.compareAndSet(Fault.IGNORE_OPTIONS, null)) {
                    from.getOutputStream().write(success(header, body, Map.of("resume_token", new byte[33])));
                    continue;
                }
                if (active.get() == (isRequest ? Fault.LOSE_REQUEST : Fault.LOSE_RESPONSE)) {
                    return null;
                } else if (isRequest) {
                    requests.computeIfAbsent((int) header[5], type -> new CopyOnWriteArrayList<>()).add(body);
                }
                if (isRequest && redirected.containsKey((int) header[5])) {
                    from.getOutputStream().write(response(0x82, header, body, redirected.get((int) header[5])));
                    continue;
                }
                if (active.get() == (isRequest ? Fault.DELAY_REQUEST : Fault.DELAY_RESPONSE)) {
                    resumed.join();
                }
                to.getOutputStream().write(header);
                to.getOutputStream().write(body);
            }
        }
    }

    private static byte[] success(byte[] header, byte[] body, Map<String, ?> fields) {
        return response(0x81, header, body, fields);
    }

    private static byte[] response(int type, byte[] header, byte[] body, Map<String, ?> fields) {
        byte[] payload = Encoder.encode(fields, 0);
        int length = Integer.BYTES + payload.length;
        // It has the flag REQUEST_ID.
        return ByteBuffer.allocate(header.length + length).put(header, 0, 5).put((byte) type).putShort((short) 1)
                .putInt(length).put(body, 0, Integer.BYTES).put(payload).array();
    }

    /** The task ends with an exception when its socket is closed. */
    private static void spawn(Callable<Void> task) {
        Thread thread = new Thread(new java.util.concurrent.FutureTask<>(task));
        thread.setDaemon(true);
        thread.start();
    }

    @Override
    public void close() throws IOException {
        resume();
        listener.close();
    }
}
