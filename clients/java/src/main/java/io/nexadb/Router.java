package io.nexadb;

import io.nexadb.errors.NexaException;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;

/**
 * Remembers which cluster has each moved database: see "Moved databases" in
 * docs/reference/protocol.md. Each cluster has its own {@link Session}. Lookups take no lock.
 */
final class Router {
    static final int CLUSTERS_MAX = 256;
    static final int DATABASES_MAX = 100_000;
    private static final int ADDRESSES_MAX = 128;

    /** The session of the configured cluster. */
    final Session home;

    private final Map<String, Owner> owners = new ConcurrentHashMap<>();
    private volatile boolean hasMoves;
    // The rest is guarded by this. Both sets begin with what was least recently named.
    private final Set<Session> others = new LinkedHashSet<>();
    private final Set<String> databases = new LinkedHashSet<>();
    private boolean isClosed;

    private record Owner(Session session, long generation) {
    }

    Router(Session home) {
        this.home = home;
    }

    static boolean isMoved(Throwable error) {
        return error instanceof NexaException known && known.code().equals("MOVED");
    }

    static boolean isMoved(Throwable error, String database) {
        return isMoved(error) && database != null && database.equals(((NexaException) error).details().get("database"));
    }

    /** Returns whether this client has ever been redirected. */
    boolean hasMoves() {
        return hasMoves;
    }

    /** Returns the session of a database's supposed owner; for null, {@link #home}. */
    Session ownerOf(String database) {
        Owner owner = hasMoves && database != null ? owners.get(database) : null;
        return owner == null ? home : owner.session();
    }

    /**
     * Learns from MOVED. Returns the session of the cluster that it names, or null if it names none
     * or there is no room for it.
     *
     * @param from who refused a request; null for a change stream that may lag
     */
    Session follow(NexaException moved, Session from) {
        Map<String, Object> details = moved.details();
        List<Address> addresses = !(details.get("cluster") instanceof List<?> listed) ? List.of()
                : listed.stream().limit(ADDRESSES_MAX).map(Address::reported).filter(Objects::nonNull).toList();
        if (addresses.isEmpty() || !(details.get("database") instanceof String database)) {
            return null;
        }
        List<Session> evicted = new ArrayList<>();
        Session session;
        synchronized (this) {
            session = sessionOf(addresses, evicted);
            if (session != null && !Boolean.TRUE.equals(details.get("history"))) {
                // The position comes first, because other threads use the owner at once.
                if (details.get("epoch") instanceof Long epoch && details.get("lsn") instanceof Long lsn) {
                    session.require(new Position(epoch, lsn));
                }
                long generation = details.get("generation") instanceof Long number ? number : 0;
                remember(database, new Owner(session, generation), from);
            }
        }
        // Closing runs callbacks of the application.
        evicted.forEach(each -> each.topology.close());
        return session;
    }

    private Session sessionOf(List<Address> addresses, List<Session> evicted) {
        if (home.topology.knowsAny(addresses)) {
            return home;
        }
        Session session = others.stream().filter(each -> each.topology.knowsAny(addresses)).findFirst().orElse(null);
        if (session == null) {
            if (isClosed || others.size() + 1 >= CLUSTERS_MAX && !evict(evicted)) {
                return null;
            }
            session = new Session(home, addresses);
        }
        session.topology.addAll(addresses);
        others.remove(session);
        others.add(session);
        return session;
    }

    /** Drops a cluster without unfinished operations. Returns whether there is one. */
    private boolean evict(List<Session> evicted) {
        others.stream().filter(each -> each.topology.isIdle()).findFirst().ifPresent(oldest -> {
            others.remove(oldest);
            List.copyOf(databases).forEach(database -> forget(database, oldest));
            evicted.add(oldest);
        });
        return !evicted.isEmpty();
    }

    private void remember(String database, Owner owner, Session from) {
        Owner known = owners.get(database);
        // Older news counts only if the supposed owner itself tells it.
        if (known != null && known.session() != from && owner.generation() < known.generation()) {
            return;
        }
        owners.put(database, owner);
        hasMoves = true;
        databases.remove(database);
        databases.add(database);
        if (databases.size() > DATABASES_MAX) {
            String oldest = databases.iterator().next();
            databases.remove(oldest);
            owners.remove(oldest);
        }
    }

    /** Sends later requests to the configured cluster. The session stays, for its position. */
    synchronized void forget(String database, Session session) {
        if (session != home && ownerOf(database) == session) {
            owners.remove(database);
            databases.remove(database);
        }
    }

    void close() {
        List<Session> all;
        synchronized (this) {
            isClosed = true;
            all = Stream.concat(Stream.of(home), others.stream()).toList();
        }
        all.forEach(session -> session.topology.close());
    }
}
