// The positions that the log has reached. Each is written by one thread at a time, and read by any thread with an acquire load:
//
//     durable, acknowledged <= written <= reserved      acknowledged <= applied      visible = min(acknowledged, shown)
//
// `acknowledged` covers a record when it has met the durability that it was committed with: a group with a record of durability
// `disk` moves it after the sync, any other group after the write. `syncing` is what will be durable when the sync that is under
// way has ended. `shown` is set from outside: a follower shows no record that its leader could still lose.

import NexaSystem
import Synchronization

/// The positions of one log.
final class LogPositions: Sendable {
    private let reservedPosition: Atomic<LSN>
    private let writtenPosition: Atomic<LSN>
    private let durablePosition: Atomic<LSN>
    private let acknowledgedPosition: Atomic<LSN>
    private let syncingPosition: Atomic<LSN>
    private let shownLimit: Atomic<LSN>

    init(_ lsn: LSN) {
        reservedPosition = Atomic(lsn)
        writtenPosition = Atomic(lsn)
        durablePosition = Atomic(lsn)
        acknowledgedPosition = Atomic(lsn)
        syncingPosition = Atomic(lsn)
        shownLimit = Atomic(.max)
    }

    var reserved: LSN { reservedPosition.load(ordering: .sequentiallyConsistent) }
    var written: LSN { writtenPosition.load(ordering: .acquiring) }
    var durable: LSN { durablePosition.load(ordering: .acquiring) }
    var acknowledged: LSN { acknowledgedPosition.load(ordering: .acquiring) }
    var syncing: LSN { syncingPosition.load(ordering: .acquiring) }
    var shown: LSN { shownLimit.load(ordering: .acquiring) }

    /// Something waits for the WAL writer.
    var hasPending: Bool { reserved > written }

    func noteSyncing(_ lsn: LSN) { syncingPosition.store(lsn, ordering: .releasing) }
    func show(upTo lsn: LSN) { shownLimit.store(lsn, ordering: .releasing) }

    /// `recordCount` records end at `lsn`.
    func noteReserved(_ lsn: LSN, recordCount: Int = 1) {
        invariant(lsn == reserved + LSN(recordCount), "LSNs are assigned densely")
        reservedPosition.store(lsn, ordering: .sequentiallyConsistent)
    }

    func noteWritten(_ lsn: LSN) {
        invariant(written <= lsn && lsn <= reserved, "the written LSN advances over reserved records")
        writtenPosition.store(lsn, ordering: .releasing)
    }

    func noteDurable(_ lsn: LSN) {
        invariant(durable <= lsn && lsn <= written, "the durable LSN advances over written records")
        durablePosition.store(lsn, ordering: .releasing)
    }

    /// `mustBeDurable` is the end of the last log buffer with a record of durability `disk`, or 0.
    func noteAcknowledged(_ lsn: LSN, applied: LSN, mustBeDurable: LSN) {
        invariant(acknowledged <= lsn && lsn <= written, "the acknowledged LSN advances over written records")
        invariant(lsn <= applied, "an acknowledged record is in the memtable")
        invariant(mustBeDurable <= durable, "a record of durability disk is synced before it is acknowledged")
        acknowledgedPosition.store(lsn, ordering: .releasing)
    }
}
