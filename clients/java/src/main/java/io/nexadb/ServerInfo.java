package io.nexadb;

import io.nexadb.errors.ProtocolException;
import io.nexadb.errors.ServerException;
import java.util.Map;
import java.util.Objects;
import java.util.Set;

/**
 * A node's response to CONNECT.
 *
 * @param clusterId empty for a standalone node, a node without an id yet, and an older server
 * @param lz4 the codec, or null unless compression was negotiated
 */
record ServerInfo(String nodeId, String role, String clusterId, Address leader, long epoch, Set<String> features,
        int maxFrame, long opIdWindowMillis, boolean hasDirectory, Lz4 lz4) {
    private static final int FRAME_BYTES_MAX = 1 << 30;

    static ServerInfo of(Document fields, Lz4 lz4, boolean needsVerbatim) {
        Set<String> features = Set.copyOf(Frame.list(fields.get("features"), String::valueOf));
        if (!features.containsAll(Set.of("request_id", "token", "compact"))) {
            throw new ProtocolException("the node is too old: it lacks the feature request_id, token or compact");
        } else if (needsVerbatim && !features.contains("verbatim")) {
            throw new ProtocolException("the node is too old for the option verbatim");
        }
        return new ServerInfo(
                Objects.toString(fields.get("node_id"), ""),
                Objects.toString(fields.get("role_in_cluster"), "single"),
                Objects.toString(fields.get("cluster_id"), ""),
                Address.reported(fields.get("leader")),
                number(fields, "epoch", 0),
                features,
                (int) Math.min(number(fields, "max_frame", 16 << 20), FRAME_BYTES_MAX),
                number(fields, "op_id_window_s", 0) * 1000,
                Boolean.TRUE.equals(fields.get("directory")),
                features.contains("lz4") ? lz4 : null);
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

    void require(String feature) {
        if (!features.contains(feature)) {
            throw new ServerException("UNSUPPORTED", "the node is too old: it lacks the feature " + feature, Map.of());
        }
    }
}
