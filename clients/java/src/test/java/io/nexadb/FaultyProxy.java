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
        STOP_EARLY
    }

    /** The forwarded requests by type, each without its header. */
    private final Map<Integer, List<byte[]>> requests = new ConcurrentHashMap<>();
    private final ServerSocket listener = new ServerSocket(0, 50, InetAddress.getByName("127.0.0.1"));
    private final AtomicReference<RequestType> trigger = new AtomicReference<>();
    private final CompletableFuture<Void> resumed = new CompletableFuture<>();
    private final List<Socket> clients = new CopyOnWriteArrayList<>();
    private volatile Fault fault;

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
            while (true) {
                byte[] header = from.getInputStream().readNBytes(Frame.HEADER_BYTES);
                if (header.length < Frame.HEADER_BYTES) {
                    return null;
                }
                byte[] body = from.getInputStream().readNBytes(ByteBuffer.wrap(header).getInt(8));
                RequestType armed = trigger.get();
                if (isRequest && armed != null && armed.code == header[5] && trigger.compareAndSet(armed, null)) {
                    active.set(fault);
                }
                if (isRequest && active.compareAndSet(Fault.STOP_EARLY, null)) {
                    from.getOutputStream().write(success(header, body,
                            Map.of("matched", 1, "modified", 1, "done", false, "next", "k1")));
                    continue;
                }
                if (active.get() == (isRequest ? Fault.LOSE_REQUEST : Fault.LOSE_RESPONSE)) {
                    return null;
                } else if (isRequest) {
                    requests.computeIfAbsent((int) header[5], type -> new CopyOnWriteArrayList<>()).add(body);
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
        byte[] payload = Encoder.encode(fields, 0);
        int length = Integer.BYTES + payload.length;
        // It has the flag REQUEST_ID.
        return ByteBuffer.allocate(header.length + length).put(header, 0, 5).put((byte) 0x81).putShort((short) 1)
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
