import NexaBlockingClient
import NexaReplication
import NexaStorage
import NexaSystem
import NexaWire

/// Whose data a running node has, and through which epochs it came to be.
package struct NodeHistory: Sendable {
    let origin: Origin
    let epochs: EpochHistory

    /// 0 for LSN 0.
    package func epoch(at lsn: LSN) -> Epoch { epochs.epoch(at: lsn) ?? 0 }

    /// Asks the leader, because a follower may not know the newest epoch. The connections of
    /// `topology` must ask for the feature `restore`.
    package init(_ topology: NexaBlockingClient.Topology) throws(BackupError) {
        var connection: ClientConnection
        do throws(ClientError) {
            connection = try topology.connect()
            if connection.isClustered, !connection.isLeader {
                guard let leader = try topology.waitForLeader(until: .now + .seconds(30)) else {
                    throw .timedOut(operation: "waiting for a leader")
                }
                connection = leader
            }
        } catch {
            throw .node(error)
        }
        func halves(_ value: MessagePackValue?) -> (high: UInt64, low: UInt64) {
            let text: String = value?.stringValue ?? ""
            return (Hex.value(text.prefix(16)) ?? 0, Hex.value(text.suffix(16)) ?? 0)
        }
        let history: MessagePackValue? = connection.serverInfo["history"]
        let starts: [EpochStart]? = history?["epochs"]?.arrayValue?.map { row in
            let numbers: [UInt64] = (row.arrayValue ?? []).compactMap { $0.intValue.map(UInt64.init(clamping:)) }
            return EpochStart(epoch: numbers.first ?? 0, firstLSN: numbers.last ?? 0)
        }
        guard let epochs = starts.flatMap(EpochHistory.init) else {
            throw .node(.protocolViolation("\(connection.endpoint) does not report its history"))
        }
        let (store, cluster) = (halves(history?["store"]), halves(connection.serverInfo["cluster_id"]))
        self.epochs = epochs
        origin = Origin(
            store: StoreUUID(high: store.high, low: store.low), cluster: ClusterID(high: cluster.high, low: cluster.low))
    }
}
