import NexaDocuments
import NexaWire

/// Decides which connections may use the reserve beyond `max-connections`.
///
/// A role cannot decide that alone: without authentication every client is an administrator, and
/// applications often log in as one. So a connection has to claim the reserve in its CONNECT, by
/// fields that the nodes and tools of all releases send.
enum ReserveClaim {
    /// The `client` of the administrative tools. The shell, import, export, watch and bench are
    /// ordinary clients.
    private static let tools: Set<String> = [
        "nexadb-cluster", "nexadb-status", "nexadb-ping", "nexadb-ops", "nexadb-user", "nexadb-compact", "nexadb-backup",
    ]

    /// The pool that a connection's first request claims; nil for an ordinary client.
    static func pool(for frame: Frame) -> ConnectionSlots.Pool? {
        guard frame.type == .connect, let fields = try? MessagePackValue(decoding: frame.payload) else { return nil }
        if fields["purpose"] == "replication" { return .replication }
        return fields["client"]?.stringValue.map(tools.contains) == true ? .tool : nil
    }

    /// Whether a connection that logs in with `role` keeps a reserved slot.
    static func admits(_ role: Role) -> Bool { role == .admin || role == .replication }
}
