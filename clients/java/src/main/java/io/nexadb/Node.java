package io.nexadb;

import io.nexadb.errors.NexaException;
import io.nexadb.options.ReadPreference;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ThreadLocalRandom;

/** What is known about one address. Guarded by the {@link Topology}, except for volatile fields. */
final class Node {
    final Address address;
    /**
     * Whether the connection string names it. Other nodes are forgotten if they stay unreachable.
     */
    final boolean isSeed;
    final long addedAt = Scheduler.now();
    /** The pool, followed by the overflow connections. They all lead to the same process. */
    final List<Connection> connections = new CopyOnWriteArrayList<>();
    /** The latest greeting; null before the first. */
    volatile ServerInfo info;
    /** Whether the role in {@link #info} is believed to be current. */
    boolean isConfirmed;
    boolean isConnecting;
    /** Whether it is known only from the list of read replicas. No operation waits for it. */
    boolean isReplica;
    double roundTripMillis;
    int resamples;
    int failures;
    long checkedAt;
    long retryAt;
    NexaException lastError;

    Node(Address address, boolean isSeed) {
        this.address = address;
        this.isSeed = isSeed;
    }

    /** Returns the least loaded of the first {@code count} usable connections, or null. */
    Connection leastLoaded(int count) {
        Connection best = null;
        int seen = 0;
        for (Connection each : connections) {
            if (!each.isRetired() && seen++ < count && (best == null || each.load() < best.load())) {
                best = each;
            }
        }
        return best;
    }

    int load() {
        return connections.stream().mapToInt(Connection::load).sum();
    }

    /**
     * Updates the round-trip time. Noise only adds time, so a shorter sample counts in full. A
     * longer one is ignored while requests queue, or one idle node would displace all busy ones.
     */
    void measured(double millis, int load) {
        if (roundTripMillis == 0 || millis < roundTripMillis) {
            roundTripMillis = millis;
        } else if (load <= 1) {
            roundTripMillis += (millis - roundTripMillis) / 5;
        }
    }

    boolean isReady() {
        return isConfirmed && leastLoaded(1) != null;
    }

    boolean isUntried() {
        return info == null && failures == 0;
    }

    boolean leads() {
        return isReady() && info.leads();
    }

    void backOff(NexaException error) {
        isConfirmed = false;
        lastError = error;
        long pause = Retry.backoff(++failures, 40, isReplica ? 10_000 : 500);
        retryAt = Scheduler.now() + Retry.requestedPause(error) + pause;
    }

    @Override
    public String toString() {
        return address + ": " + (isReady() ? info.role() : lastError == null ? "connecting" : lastError.getMessage());
    }

    /** Returns the ready leader with the newest epoch, or null. */
    static Node leader(Collection<Node> nodes) {
        return nodes.stream().filter(Node::leads).max(Comparator.comparingLong(node -> node.info.epoch())).orElse(null);
    }

    /** Returns a ready node for a read preference, or null. */
    static Node choose(Collection<Node> nodes, ReadPreference preference, int thresholdMillis) {
        Node leader = leader(nodes);
        if (preference == ReadPreference.PRIMARY || preference == ReadPreference.PRIMARY_PREFERRED && leader != null) {
            return leader;
        }
        List<Node> eligible = nodes.stream().filter(Node::isReady)
                .filter(node -> preference == ReadPreference.NEAREST || !node.info.leads() || node.info.isStandalone())
                .toList();
        if (eligible.isEmpty()) {
            return preference == ReadPreference.SECONDARY_PREFERRED ? leader : null;
        }
        double limit = eligible.stream().mapToDouble(node -> node.roundTripMillis).filter(millis -> millis > 0).min()
                .orElse(0) + thresholdMillis;
        List<Node> near = eligible.stream().filter(node -> node.roundTripMillis <= limit).toList();
        // The less loaded of two random choices.
        Node first = near.get(ThreadLocalRandom.current().nextInt(near.size()));
        Node second = near.get(ThreadLocalRandom.current().nextInt(near.size()));
        return second.load() < first.load() ? second : first;
    }
}
