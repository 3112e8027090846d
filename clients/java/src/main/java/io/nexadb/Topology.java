package io.nexadb;

import io.nexadb.errors.AuthenticationException;
import io.nexadb.errors.ClosedException;
import io.nexadb.errors.ConfigurationException;
import io.nexadb.errors.ConnectionException;
import io.nexadb.errors.NexaException;
import io.nexadb.errors.NotLeaderException;
import io.nexadb.errors.ServerSelectionException;
import io.nexadb.errors.StaleReadException;
import io.nexadb.options.ReadPreference;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Discovers the nodes of a cluster, keeps connections to them, and selects one for each operation.
 * A node's role is learned from its response to CONNECT, and the members and read replicas from
 * STATUS. A node outside the pinned cluster is never ready.
 *
 * <p>The lock is never held while a future completes or a connection closes, because both run
 * callbacks of the application.
 */
final class Topology {
    private static final System.Logger LOG = System.getLogger("io.nexadb");
    private static final long TICK_MILLIS = 50;
    /** How often roles are checked while an operation finds no node. */
    private static final long SEARCH_MILLIS = 100;
    private static final long REFRESH_MILLIS = 10_000;
    /** The poll interval while only one member is known, whose failure would hide the others. */
    private static final long POLL_MILLIS = 500;
    /** The poll interval while the client is in use, because a deposed leader still serves reads. */
    private static final long ROLE_MILLIS = 1000;
    /** How long reads wait for the first contact with a node that they may prefer. */
    private static final long FIRST_CONTACT_MILLIS = 1000;
    /** The silence after which a PING is sent, and how long its response may take. */
    private static final long PROBE_MILLIS = 2000;
    private static final long PONG_MILLIS = 6000;
    private static final long PONG_MILLIS_IF_REPLACED = 900;
    /** The load of the least loaded connection at which the pool grows. */
    private static final int GROW_LOAD = 16;
    private static final int REPLICAS_MAX = 64;
    /** The limit of connections to a node beyond its pool. */
    private static final int OVERFLOW_MAX = 64;
    /** The limit of extra round-trip samples of a node. */
    private static final int RESAMPLES_MAX = 20;
    private static final long RESAMPLE_MILLIS = 100;

    private final ClientOptions options;
    private final int poolSize;
    private final Tls tls;
    private final Lz4 lz4;
    private final Future<?> ticker;
    /** Includes connections that are being opened, and those of change streams. */
    private final Set<Connection> open = ConcurrentHashMap.newKeySet();
    private final Map<Address, Node> nodes = new LinkedHashMap<>();
    private final List<Waiter> waiters = new ArrayList<>();
    private final ClusterIdentity identity = new ClusterIdentity();
    private Set<Address> members = Set.of();
    private Set<Address> replicas = Set.of();
    private long pollAt;
    private long polledAt;
    /** Whether an operation has looked for a node since the last poll. */
    private volatile boolean isInUse;
    /** Until this time all nodes are kept connected, because reads may use any. */
    private long tracksAllUntil;
    /** Lets operations on the leader bypass the lock. */
    private volatile Node leader;
    private volatile boolean isClosed;

    private record Waiter(ReadPreference preference, boolean yields, long since, CompletableFuture<Connection> result) {
    }

    Topology(ClientOptions options) {
        this.options = options;
        this.poolSize = options.number(Setting.POOL_SIZE);
        this.tls = Tls.of(options);
        try {
            this.lz4 = options.get(Setting.COMPRESS).equals("lz4") ? new Lz4() : null;
        } catch (NoClassDefFoundError e) {
            throw new ConfigurationException("compress=lz4 needs at.yawk.lz4:lz4-java on the class path", e);
        }
        options.warnings().forEach(warning -> LOG.log(System.Logger.Level.WARNING, warning));
        options.hosts.forEach(address -> nodes.put(address, new Node(address, true)));
        this.ticker = Scheduler.every(TICK_MILLIS, this::tick);
    }

    /** Creates the topology of another cluster, which is reached like the configured one. */
    Topology(Topology home, List<Address> seeds) {
        this.options = home.options;
        this.poolSize = home.poolSize;
        this.tls = home.tls;
        this.lz4 = home.lz4;
        seeds.forEach(address -> nodes.put(address, new Node(address, true)));
        this.ticker = Scheduler.every(TICK_MILLIS, this::tick);
    }

    synchronized boolean knowsAny(List<Address> addresses) {
        return addresses.stream().anyMatch(address -> nodes.containsKey(address) || replicas.contains(address));
    }

    synchronized void addAll(List<Address> addresses) {
        addresses.forEach(this::discovered);
    }

    synchronized boolean isReachable() {
        return nodes.values().stream().anyMatch(Node::isReady);
    }

    synchronized boolean isIdle() {
        return waiters.isEmpty() && open.stream().allMatch(connection -> connection.load() == 0);
    }

    /** Returns a connection that is usable now, or null. */
    Connection ready(ReadPreference preference) {
        if (!isInUse) {
            isInUse = true;
        }
        Node node = preference == ReadPreference.PRIMARY ? leader : choose(preference);
        return node == null ? null : node.leastLoaded(poolSize);
    }

    private synchronized Node choose(ReadPreference preference) {
        long now = Scheduler.now();
        tracksAllUntil = now + REFRESH_MILLIS;
        for (Node node : nodes.values()) {
            if (node.isUntried() && !node.isReplica && now - node.addedAt < FIRST_CONTACT_MILLIS) {
                return null;
            }
        }
        int threshold = options.number(Setting.LOCAL_THRESHOLD_MS);
        return identity.isSettled ? Node.choose(nodes.values(), preference, threshold) : null;
    }

    /** Returns a known node whose address is not in {@code asked}, a ready one first, or null. */
    synchronized Node otherThan(Set<Address> asked) {
        return Stream.concat(nodes.values().stream(), replicas.stream().map(address -> new Node(address, false)))
                .filter(node -> !asked.contains(node.address)).max(Comparator.comparing(Node::isReady)).orElse(null);
    }

    /** Whether the cluster is known to redirect the databases that it has never had. */
    synchronized boolean hasDirectory() {
        return leader != null ? leader.info.hasDirectory()
                : nodes.values().stream().anyMatch(node -> node.isReady() && node.info.hasDirectory());
    }

    /** Pins the cluster id if the seeds have had their time, and finds the leader of that cluster. */
    private void updateLeader() {
        if (identity.settle(nodes.values(), Scheduler.now())) {
            for (Node node : nodes.values()) {
                NexaException mismatch = node.info == null ? null : identity.mismatch(node.address, node.info);
                if (mismatch != null) {
                    node.connections.forEach(Connection::retire);
                    node.backOff(mismatch);
                    pollAt = 0;
                }
            }
        }
        leader = identity.isSettled ? Node.leader(nodes.values()) : null;
    }

    /** Returns the error for a connection that leads outside the pinned cluster, or null. */
    synchronized NexaException mismatch(Connection connection) {
        return identity.mismatch(connection.node.address, connection.info);
    }

    /**
     * Waits for a usable connection, for up to {@code serverSelectionTimeoutMS}.
     *
     * @param yields whether to fail as soon as no node accepts a connection
     */
    CompletableFuture<Connection> select(ReadPreference preference, boolean yields) {
        Waiter waiter = new Waiter(preference, yields, Scheduler.now(), new CompletableFuture<>());
        boolean isFirst;
        synchronized (this) {
            isFirst = waiters.isEmpty();
            waiters.add(waiter);
        }
        // Serving is linear in the waiters, so later ones wait for the next change or tick.
        if (isFirst || isClosed) {
            serve();
        }
        return waiter.result();
    }

    /** Completes the waiters that can be served or have failed, and searches for the others. */
    private void serve() {
        List<Runnable> completions = new ArrayList<>();
        synchronized (this) {
            updateLeader();
            long now = Scheduler.now();
            waiters.removeIf(waiter -> {
                Connection connection = isClosed ? null : ready(waiter.preference());
                NexaException error = connection == null ? selectionError(waiter, now) : null;
                if (connection == null && error == null) {
                    return waiter.result().isDone();
                }
                return completions.add(() -> Futures.settle(waiter.result(), connection, error));
            });
            if (!waiters.isEmpty()) {
                checkAll(SEARCH_MILLIS, null);
            }
        }
        completions.forEach(Runnable::run);
    }

    private NexaException selectionError(Waiter waiter, long now) {
        if (isClosed) {
            return new ClosedException("the client is closed");
        }
        for (Node node : nodes.values()) {
            if (node.lastError instanceof AuthenticationException refusal && node.checkedAt >= waiter.since()
                    && nodes.values().stream().noneMatch(Node::isReady)) {
                return new AuthenticationException(refusal.code(), refusal.getMessage(), refusal.details());
            }
        }
        if (waiter.yields() && nodes.values().stream().allMatch(
                node -> node.leastLoaded(1) == null && node.failures > 0 && node.checkedAt >= waiter.since())) {
            return new ServerSelectionException("no node accepts a connection: " + this);
        }
        int timeout = options.number(Setting.SERVER_SELECTION_TIMEOUT_MS);
        return now - waiter.since() <= timeout ? null : new ServerSelectionException(
                "found no node for " + waiter.preference() + " within " + timeout + " ms: " + this);
    }

    /** Checks the nodes whose backoff has ended, and the ready ones with older information. */
    private synchronized void checkAll(long ageMillis, Node except) {
        long now = Scheduler.now();
        for (Node node : List.copyOf(nodes.values())) {
            // Nodes count failed logins, so only a new operation repeats one.
            boolean isRefused = node.lastError instanceof AuthenticationException
                    && waiters.stream().allMatch(waiter -> waiter.since() <= node.checkedAt);
            long staleAt = node.checkedAt + (node.isReplica ? REFRESH_MILLIS : ageMillis);
            if (node != except && !isRefused && now >= (node.isReady() ? staleAt : node.retryAt)) {
                check(node, poolSize);
            }
        }
    }

    /** Opens another connection in the background, unless the limit is reached. */
    synchronized void overflow(Node node) {
        // Nodes count failed logins.
        if (node.connections.size() < poolSize + OVERFLOW_MAX && !(node.lastError instanceof AuthenticationException)) {
            check(node, poolSize + OVERFLOW_MAX);
        }
    }

    /** Opens a connection to learn the role of a node, which keeps it if it has under {@code limit}. */
    private void check(Node node, int limit) {
        if (!node.isConnecting && !isClosed) {
            node.isConnecting = true;
            connect(node, connection -> connection.ready.whenComplete((ignored, error) -> {
                if (error != null) {
                    unreachable(node, (NexaException) error);
                } else if (!greeted(connection, limit)) {
                    connection.close(new ClosedException("the pool is full"));
                }
                serve();
            }));
        }
    }

    /**
     * Opens a connection that is closed with the client. {@code prepare} attaches its callbacks.
     */
    synchronized Connection connect(Node node, Consumer<Connection> prepare) {
        if (isClosed) {
            throw new ClosedException("the client is closed");
        }
        Connection connection = new Connection(node);
        open.add(connection);
        connection.closed.thenAccept(reason -> lost(connection, reason));
        prepare.accept(connection);
        connection.open(options, tls, lz4);
        return connection;
    }

    private synchronized void unreachable(Node node, NexaException error) {
        LOG.log(System.Logger.Level.DEBUG, "cannot connect to {0}: {1}", node.address, error);
        node.isConnecting = false;
        node.checkedAt = Scheduler.now();
        // Existing connections remain valid if only a further one is refused.
        boolean wasReady = node.isReady();
        node.backOff(error);
        node.isConfirmed = wasReady;
        if (!wasReady && !node.isSeed && !node.isReplica && !members.contains(node.address) && node.failures > 3) {
            nodes.remove(node.address);
            node.connections.forEach(Connection::retire);
        }
    }

    /** Records a greeting. Returns whether the connection joins the pool. */
    private synchronized boolean greeted(Connection connection, int limit) {
        Node node = connection.node;
        NexaException mismatch = mismatch(connection);
        if (mismatch != null) {
            unreachable(node, mismatch);
        }
        if (mismatch != null || nodes.get(node.address) != node) {
            return false;
        }
        node.isConnecting = false;
        node.checkedAt = Scheduler.now();
        // A load balancer can lead one address to several nodes. The leader is kept.
        if (node.info != null && !node.info.nodeId().equals(connection.info.nodeId())) {
            if (node.leads()) {
                return false;
            }
            node.connections.forEach(Connection::retire);
        }
        node.info = connection.info;
        node.isConfirmed = true;
        node.failures = 0;
        node.lastError = null;
        if (!node.info.leads()) {
            discovered(node.info.leader());
        }
        node.connections.removeIf(Connection::isRetired);
        boolean hasRoom = node.connections.size() < limit;
        if (hasRoom) {
            node.connections.add(connection);
            if (members.isEmpty()) {
                poll(connection);
            }
        }
        if (!node.info.isStandalone()) {
            measure(node.connections.get(0));
        }
        updateLeader();
        return hasRoom;
    }

    /** Times a PING. A login's password hash would put a new node outside the latency window. */
    private void measure(Connection connection) {
        Exchange<Frame> ping = Exchange.single(Frame.request(RequestType.PING, 0, new byte[0]));
        Scheduler.limit(ping, Scheduler.deadline(REFRESH_MILLIS), () -> connection.abandon(ping));
        long start = System.nanoTime();
        connection.send(ping).thenApply(pong -> (System.nanoTime() - start) / 1e6).thenAcceptAsync(millis -> {
            synchronized (this) {
                Node node = connection.node;
                node.measured(millis, node.load());
                // The first samples compete with other handshakes, and could exclude a near node.
                boolean seemsFar = node.roundTripMillis > options.number(Setting.LOCAL_THRESHOLD_MS);
                if (seemsFar && node.resamples < RESAMPLES_MAX) {
                    node.resamples++;
                    Scheduler.after(RESAMPLE_MILLIS, () -> measure(connection));
                }
            }
        }, task -> Scheduler.after(0, task));
    }

    private void discovered(Address address) {
        if (address != null) {
            nodes.computeIfAbsent(address, key -> new Node(key, false)).isReplica = false;
        }
    }

    /** Adds the listed read replicas while reads may use them, and drops the others. */
    private void updateReplicas(long now) {
        for (Address address : replicas) {
            if (now < tracksAllUntil && !nodes.containsKey(address)) {
                nodes.computeIfAbsent(address, key -> new Node(key, false)).isReplica = true;
            }
        }
        for (Node node : List.copyOf(nodes.values())) {
            if (node.isReplica && !replicas.contains(node.address)) {
                nodes.remove(node.address);
                node.connections.forEach(Connection::retire);
            }
        }
    }

    private synchronized void lost(Connection connection, NexaException reason) {
        open.remove(connection);
        if (connection.node.connections.remove(connection) && !(reason instanceof ClosedException)) {
            LOG.log(System.Logger.Level.DEBUG, "lost the connection to {0}: {1}", connection.node.address, reason);
            connection.node.lastError = reason;
        }
    }

    /** Records what the error of a request says about its node. */
    void observe(Connection connection, NexaException error) {
        Node node = connection.node;
        synchronized (this) {
            if (error instanceof NotLeaderException || error.code().equals("SHUTTING_DOWN") || Retry.isDeposed(error)) {
                // Concurrent requests report the same event; only the first one counts.
                if (node.isConfirmed) {
                    node.backOff(error);
                }
                discovered(Address.reported(error.details().get("leader")));
            } else if (error instanceof AuthenticationException && options.hasCredentials()) {
                connection.retire();
            } else if (error instanceof StaleReadException || error.code().equals("CORRUPTION")) {
                pollAt = 0;
            }
            updateLeader();
        }
    }

    /** Asks for the members. The callback is asynchronous because the caller holds the lock. */
    private void poll(Connection connection) {
        isInUse = false;
        polledAt = Scheduler.now();
        pollAt = polledAt + (members.size() > 1 ? REFRESH_MILLIS : POLL_MILLIS);
        if (!connection.node.info.isStandalone()) {
            Exchange<Frame> status = Exchange.single(Frame.request(RequestType.STATUS, 0, new byte[0]));
            Scheduler.limit(status, Scheduler.deadline(REFRESH_MILLIS), () -> connection.abandon(status));
            connection.send(status).thenApply(Frame::document).whenCompleteAsync((fields, error) -> {
                if (error == null) {
                    learned(connection.node, fields);
                } else if (Futures.unwrap(error) instanceof NexaException failure) {
                    observe(connection, failure);
                }
                serve();
            }, task -> Scheduler.after(0, task));
        }
    }

    private synchronized void learned(Node node, Document status) {
        boolean isTrusted = identity.mismatch(node.address, node.info) == null && (!node.isReplica || node == leader);
        if (isTrusted && status.get("replication") instanceof Document replication) {
            Set<Address> listed = addresses(replication.get("members")).collect(Collectors.toSet());
            members = listed.isEmpty() ? members : listed;
            listed.forEach(this::discovered);
            if (leader == null || leader == node) {
                replicas = addresses(replication.get("replicas")).limit(REPLICAS_MAX).collect(Collectors.toSet());
                updateReplicas(Scheduler.now());
            }
        }
        if (status.get("role_in_cluster") instanceof String role && !role.equals(node.info.role())) {
            node.isConfirmed = false;
        }
    }

    private static Stream<Address> addresses(Object listed) {
        return !(listed instanceof List<?> entries) ? Stream.empty() : entries.stream()
                .map(each -> each instanceof Document entry ? entry.get("address") : null)
                .map(Address::reported).filter(Objects::nonNull);
    }

    private void tick() {
        long now = Scheduler.now();
        for (Connection connection : open) {
            if (connection.info != null) {
                watch(connection, now);
            }
        }
        maintain(now);
        serve();
    }

    private synchronized void maintain(long now) {
        updateReplicas(now);
        if (now < tracksAllUntil && nodes.size() > 1) {
            checkAll(REFRESH_MILLIS, null);
        }
        Connection any = null;
        for (Node node : List.copyOf(nodes.values())) {
            Connection connection = node.isReady() ? node.leastLoaded(poolSize) : null;
            if (connection != null && (any == null && !node.isReplica || node == leader)) {
                any = connection;
            }
            if (connection != null && node.connections.size() < poolSize
                    && connection.load() >= GROW_LOAD && now >= node.retryAt) {
                check(node, poolSize);
            }
        }
        if (any != null && (now >= pollAt || isInUse && now - polledAt >= ROLE_MILLIS)) {
            poll(any);
        } else if (now >= pollAt && !members.isEmpty()) {
            pollAt = now + POLL_MILLIS;
            checkAll(REFRESH_MILLIS, null);
        }
    }

    /** Closes a connection that is retired and idle, or whose node does not respond to a PING. */
    private void watch(Connection connection, long now) {
        long silentSince = connection.silentSince;
        long probedAt = connection.probedAt;
        if (connection.isRetired() && connection.load() == 0) {
            connection.close(new ClosedException("the connection was retired"));
        } else if (silentSince == 0 || connection.isPaused) {
            connection.silentSince = connection.load() == 0 ? 0 : now;
            connection.probedAt = 0;
        } else if (probedAt == 0) {
            if (now - silentSince >= PROBE_MILLIS) {
                connection.probedAt = now;
                connection.post(RequestType.PING, Map.of());
            }
        } else {
            checkAll(POLL_MILLIS, connection.node);
            Node current = leader;
            ServerInfo info = connection.node.info;
            boolean isReplaced = current != null && info != null && info.leads() && current.info.epoch() > info.epoch();
            if (now - probedAt > (isReplaced ? PONG_MILLIS_IF_REPLACED : PONG_MILLIS)) {
                connection.close(new ConnectionException("the node was silent for " + (now - silentSince) + " ms"));
            }
        }
    }

    boolean isClosed() {
        return isClosed;
    }

    void close() {
        synchronized (this) {
            isClosed = true;
        }
        ticker.cancel(false);
        open.forEach(connection -> connection.close(new ClosedException("the client is closed")));
        serve();
    }

    @Override
    public synchronized String toString() {
        return identity.conflict != null ? identity.conflict
                : nodes.values().stream().map(Node::toString).collect(Collectors.joining("; "));
    }
}
