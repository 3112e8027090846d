package io.nexadb;

import io.nexadb.errors.ProtocolException;
import java.util.Arrays;
import java.util.Objects;
import java.util.stream.Stream;

/**
 * A node's response to CONNECT.
 *
 * @param clusterId empty for a standalone node, and a node without an id yet
 * @param lz4 the codec, or null without compression
 */
record ServerInfo(String nodeId, String role, String clusterId, Address leader, long epoch, int maxFrame,
        long opIdWindowMillis, boolean hasDirectory, Lz4 lz4) {
    private static final int FRAME_BYTES_MAX = 1 << 30;

    static ServerInfo of(Document fields, Lz4 lz4) {
        checkVersion(Objects.toString(fields.get("version"), "unknown"));
        return new ServerInfo(
                Objects.toString(fields.get("node_id"), ""),
                Objects.toString(fields.get("role_in_cluster"), "single"),
                Objects.toString(fields.get("cluster_id"), ""),
                Address.reported(fields.get("leader")),
                number(fields, "epoch", 0),
                (int) Math.min(number(fields, "max_frame", 16 << 20), FRAME_BYTES_MAX),
                number(fields, "op_id_window_s", 0) * 1000,
                Boolean.TRUE.equals(fields.get("directory")),
                lz4);
    }

    /** Refuses a node older than {@link RequestType#OLDEST_NODE}. A suffix such as {@code -rc.1} does not count. */
    private static void checkVersion(String version) {
        if (Arrays.compare(numbers(version), numbers(RequestType.OLDEST_NODE)) < 0) {
            throw new ProtocolException("the node has version " + version + ", and this client needs "
                    + RequestType.OLDEST_NODE + " or newer: upgrade the nodes first");
        }
    }

    private static int[] numbers(String version) {
        return Stream.of(version.split("[.+-]", 4)).takeWhile(part -> part.matches("[0-9]{1,9}"))
                .mapToInt(Integer::parseInt).toArray();
    }

    private static long number(Document fields, String name, long defaultValue) {
        return fields.get(name) instanceof Long value && value >= 0 ? value : defaultValue;
    }

    boolean isStandalone() {
        return role.equals("single");
    }

    boolean leads() {
        return isStandalone() || role.equals("leader");
    }
}
