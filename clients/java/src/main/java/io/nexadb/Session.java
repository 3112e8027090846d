package io.nexadb;

import java.nio.ByteBuffer;
import java.security.SecureRandom;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;

/**
 * The state that a client's operations on one cluster share: nodes, positions and backpressure. The
 * sessions of a client have the same limits and operation ids.
 */
final class Session {
    private static final long WRITE_PAUSE_MILLIS_MAX = 250;

    final ClientOptions options;
    final Topology topology;
    final Router router;
    final Settings defaults;
    final String database;
    final int maxQueue;
    final boolean isVerbatim;
    final AtomicInteger inFlight;
    /** The source of transaction numbers and operation ids. */
    final AtomicLong counter;
    /** The latest position in any response, which reads must observe. */
    volatile Position observed;
    /**
     * The latest position of a write. Reads fall back to it if {@link #observed} is rolled back.
     */
    volatile Position written;
    /** How long each write waits, while the node asks for slower writes. */
    volatile long writePauseMillis;

    private final byte[] clientId;
    private long pauseChangedAt;

    Session(ClientOptions options) {
        options.validate();
        this.options = options;
        this.defaults = Settings.of(options);
        this.database = Objects.toString(options.database, "default");
        this.maxQueue = options.number(Setting.MAX_QUEUE);
        this.isVerbatim = options.flag(Setting.VERBATIM);
        this.inFlight = new AtomicInteger();
        this.counter = new AtomicLong();
        this.clientId = new byte[16];
        new SecureRandom().nextBytes(clientId);
        this.topology = new Topology(options);
        this.router = new Router(this);
    }

    /** Creates the session of a cluster to which a database has moved. */
    Session(Session home, List<Address> addresses) {
        this.options = home.options;
        this.defaults = home.defaults;
        this.database = home.database;
        this.maxQueue = home.maxQueue;
        this.isVerbatim = home.isVerbatim;
        this.inFlight = home.inFlight;
        this.counter = home.counter;
        this.clientId = home.clientId;
        this.topology = new Topology(home.topology, addresses);
        this.router = home.router;
    }

    byte[] newOpId() {
        return ByteBuffer.allocate(24).put(clientId).putLong(counter.incrementAndGet()).array();
    }

    /** Records the token of a response, and whether it asks for slower writes. */
    synchronized void record(Frame response, boolean isWrite) {
        if (response.position() != null) {
            observed = response.position().max(observed);
            written = isWrite ? response.position().max(written) : written;
        }
        boolean isSlowed = (response.flags() & Frame.SLOW_DOWN) != 0;
        long pause = writePauseMillis;
        if (isWrite && (isSlowed || pause > 0) && Scheduler.now() - pauseChangedAt >= pause) {
            writePauseMillis = isSlowed ? Math.min(WRITE_PAUSE_MILLIS_MAX, Math.max(1, pause * 2)) : pause / 2;
            pauseChangedAt = Scheduler.now();
        }
    }

    /** Makes reads include a position, as if it were that of a write. */
    synchronized void require(Position position) {
        observed = position.max(observed);
        written = position.max(written);
    }

    /** Forgets a position that was lost in a failover, so that at most one read reports it. */
    synchronized void forget(Position lost) {
        written = lost.equals(written) ? null : written;
        observed = lost.equals(observed) ? written : observed;
    }
}
