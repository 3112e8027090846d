package io.nexadb;

import io.nexadb.errors.ConnectionException;
import io.nexadb.errors.NexaException;
import java.util.Collection;
import java.util.List;
import java.util.stream.Collectors;

/**
 * Decides which cluster a client uses: see "Cluster identity" in clients/conformance/README.md.
 * Does no I/O. Guarded by the {@link Topology}.
 */
final class ClusterIdentity {
    /** How long the other seeds have to respond after the first one. */
    private static final long SEED_WAIT_MILLIS = 1000;
    private static final String MISMATCH = "but this client uses cluster";

    /** Whether nodes may be used. */
    boolean isSettled;
    /** Describes a tie between clusters; null if there is none. */
    String conflict;
    /** The cluster id, and a node that reported it. They never change once they are set. */
    private String pinned;
    private Address source;
    private long deadline = Long.MAX_VALUE;

    /** Compares the latest greetings of the nodes. Returns whether this call pinned an id. */
    boolean settle(Collection<Node> nodes, long now) {
        if (pinned != null || nodes.stream().noneMatch(Node::isReady)) {
            return false;
        }
        deadline = Math.min(deadline, now + SEED_WAIT_MILLIS);
        List<Node> seeds = nodes.stream().filter(node -> node.isSeed).toList();
        List<Node> responding = seeds.stream().filter(Node::isReady).toList();
        boolean hasMajority = responding.stream().anyMatch(node -> 2 * count(responding, node) > seeds.size());
        if (!hasMajority && now < deadline && seeds.stream().anyMatch(Node::isUntried)) {
            return false;
        }
        List<Node> votes = withId(withId(seeds).isEmpty() ? nodes : seeds);
        long most = votes.stream().mapToLong(node -> count(votes, node)).max().orElse(0);
        List<Node> best = votes.stream().filter(node -> count(votes, node) == most).toList();
        List<String> winners = best.stream().map(node -> node.info.clusterId()).distinct().sorted().toList();
        isSettled = winners.size() < 2;
        conflict = isSettled ? null : votes.stream().map(node -> node.address + " is in " + node.info.clusterId())
                .collect(Collectors.joining(", ",
                        "the seeds belong to different clusters, " + String.join(" and ", winners) + " (", ")"));
        if (winners.size() == 1) {
            pinned = winners.get(0);
            source = best.get(0).address;
        }
        return pinned != null;
    }

    private static List<Node> withId(Collection<Node> nodes) {
        return nodes.stream().filter(node -> node.isReady() && !node.info.clusterId().isEmpty()).toList();
    }

    /** Returns how many of the nodes agree with one. */
    private static long count(List<Node> nodes, Node one) {
        return nodes.stream().filter(node -> node.info.clusterId().equals(one.info.clusterId())).count();
    }

    /** Returns the error for a node that is known to be outside the pinned cluster, or null. */
    NexaException mismatch(Address address, ServerInfo info) {
        if (pinned == null || !info.isStandalone() && (info.clusterId().isEmpty() || info.clusterId().equals(pinned))) {
            return null;
        }
        String what = info.isStandalone() ? " is a standalone node" : " belongs to cluster " + info.clusterId();
        return new ConnectionException(address + what + ", " + MISMATCH + " " + pinned
                + ", first seen at " + source);
    }

    /** Returns whether no node was found, and a known address leads to another cluster. */
    static boolean reportsMismatch(NexaException error) {
        return !(error instanceof ConnectionException) && error.getMessage().contains(MISMATCH);
    }
}
