import NIOConcurrencyHelpers
import NexaRouting

// Keeps the client on one cluster. Invariant: no connection in `State.nodes` leads to a node that
// `ClusterIdentity` rejects.
extension Topology {
    /// Applies a change, and under the same lock removes the connections that then lead outside the
    /// pinned cluster. Returns their hosts.
    @discardableResult
    func rejectingForeignNodes(after change: (inout State) -> Void) -> [HostAddress] {
        let rejected = state.withLockedValue { state in
            change(&state)
            state.identity.settle(now: .now)
            var rejected: [(connection: Connection, error: NexaError)] = []
            for (index, node) in state.nodes.enumerated() where !node.connections.isEmpty {
                guard let reason = state.identity.mismatch(node.cluster, of: node.host.description) else { continue }
                let error = NexaError(.connection, reason)
                rejected += node.connections.map { ($0, error) }
                (state.nodes[index].connections, state.nodes[index].lastError) = ([], error)
            }
            return rejected
        }
        for (connection, error) in rejected { connection.close(error) }
        return rejected.map(\.connection.host)
    }
}

extension Topology.State {
    mutating func record(_ report: ClusterIdentity.Report, from host: HostAddress) {
        guard let index = nodes.firstIndex(where: { $0.host == host }) else { return }
        nodes[index].cluster = report
        identity.record(report, from: host.description, now: .now)
    }
}
