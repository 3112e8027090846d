// Samples the machine for the state machine on every tick: the wall clock, free space, and for how
// long the disk has kept a write in flight. Confined to the replication loop.

import NexaDocuments
import NexaReplication
import NexaStorage
import NexaSystem

final class HostMonitor {
    private let engine: Engine
    private let hardState: HardStateStore
    private let state: ReplicationState
    /// The last value of `Engine.logOperationCount`, and when it was first seen.
    private var log: (count: UInt64, since: Microseconds)

    init(_ engine: Engine, _ state: ReplicationState, hardState: HardStateStore) {
        self.engine = engine
        self.state = state
        self.hardState = hardState
        log = (engine.logOperationCount, Replica.now())
    }

    func sample(isPaused: Bool) -> HostState {
        if case let count = engine.logOperationCount, count != log.count { log = (count, Replica.now()) }
        // Commits that wait for a flush give the WAL no work, so its silence would prove nothing.
        if engine.hasWaitingWriters { hardState.probeDisk() }
        var host = HostState()
        host.wallClockOffset = ClusterClock.systemOffset()
        host.isPaused = isPaused
        host.clusterVersion = state.clusterVersion?.stored ?? .oldestPeer
        host.isLowOnSpace = engine.isLowOnSpace || isPaused
        // Other writes count only while the WAL makes no progress: a directory's sync can take long
        // on a busy disk.
        host.diskBusySince = log.count % 2 == 1 ? log.since : hardState.awaitedSince.map { max($0, log.since) }
        return host
    }
}
