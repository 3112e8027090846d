// Extends the WAL archive from a running engine.
//
// Committed records are the same on every member, so any member may archive them, without a lock or
// an election: two members that write at once only store some records twice. Each member follows
// the archive by listing it, and its caller retains the WAL from `next` on. The member that leads
// after a failover therefore still has everything that its predecessor did not archive.

import NexaObjectStore
import NexaReplication
import NexaStorage
import NexaSystem
import NexaWAL

/// Confined to one thread. After an error, discard it: a new one reads the archive's state again.
package final class Archiver {
    /// What the node knows at the start of a pass.
    package struct Position: Sendable {
        package var origin: Origin
        /// The last record that no leader can lose.
        package var committed: LSN
        /// No node has later records than this one.
        package var leads: Bool

        package init(origin: Origin, committed: LSN, leads: Bool) {
            self.origin = origin
            self.committed = committed
            self.leads = leads
        }
    }

    package enum Step: Equatable, Sendable {
        case wrote(byteCount: Int)
        /// The WAL no longer has these records, and the archive continues after them.
        case skipped(ClosedRange<LSN>)
        case caughtUp
    }

    /// The first record that is not known to be archived.
    package private(set) var next: LSN = 1
    /// Where the archive last continued after a gap, as far as this member has seen.
    package private(set) var contiguousFrom: LSN = 1

    private let engine: Engine
    private let repository: BackupRepository
    /// Listed segments that reach `next` or lie beyond it, by key.
    private var ahead: [SegmentName] = []
    /// The segment that was last passed. Listings start after it.
    private var previous: SegmentName?
    private var followsGap: Bool = false
    private var tail: LogTail?
    /// Those in the repository at the start, and those written since.
    private var steps: [ClockStep]

    /// Finds the end of the archive. Throws `conflict` if it belongs to another store.
    package init(_ engine: Engine, _ repository: BackupRepository, at position: Position) throws(BackupError) {
        self.engine = engine
        self.repository = repository
        let inventory: Inventory = try Inventory(repository)
        steps = inventory.steps
        var origins: [Origin] = inventory.origins
        if let last = inventory.segments.last, let header = try? repository.header(last.name.key) {
            origins.append(header.origin)
        }
        if let other = origins.first, !origins.contains(where: position.origin.isRelated) {
            throw .conflict(
                "\(repository.location) belongs to another store (\(other.store), this is \(position.origin.store)): "
                    + "give each its own repository")
        }
        let history: EpochHistory = history
        ahead = inventory.segments.map(\.name)
        // What lies before the first segment has expired, or precedes the archive.
        let own: [SegmentName] = ahead.filter {
            $0.first > position.committed ? $0.epoch >= history.lastEpoch : history.range(of: $0) != nil
        }
        next = own.map(\.first).min() ?? engine.oldestLogLSN ?? position.committed + 1
        (contiguousFrom, followsGap) = (next, own.isEmpty)
        try adopt(position)
    }

    private var history: EpochHistory { EpochHistory(engine.epochHistory) ?? EpochHistory() }

    /// Learns what other members have archived.
    package func refresh(_ position: Position) throws(BackupError) {
        _ = try BackupRepository.open(repository.store)
        ahead = try repository.list(SegmentName.folder, after: previous?.key).compactMap { SegmentName(key: $0.key) }
        try adopt(position)
    }

    /// Moves `next` over the listed segments that continue this node's committed log.
    private func adopt(_ position: Position) throws(BackupError) {
        let history: EpochHistory = history
        if position.leads, let name = ahead.filter({ $0.epoch == engine.epoch }).max(by: { $0.last < $1.last }),
            name.last > position.committed
        {
            // Either a follower archived it after `position` was read, or this node's directory was
            // rolled back. In that case new writes may have reached the same LSNs by now.
            guard name.last <= engine.reservedLSN else { throw diverged(name) }
            try BackupError.storing { () throws(StorageError) in try engine.syncLog() }
            try check(name)
        }
        let (before, oldest): (SegmentName?, LSN) = (previous, engine.oldestLogLSN ?? position.committed + 1)
        for name in ahead where name.first <= position.committed {
            guard let range = history.range(of: name), range.upperBound >= next else { continue }
            if name.first > next {
                // A gap, which this member fills as far as it has the records.
                if next < oldest { skip(to: min(name.first, oldest)) }
                guard name.first == next else { break }
            }
            next = min(range.upperBound, position.committed) + 1
            followsGap = false
            if range.upperBound < next { previous = name }
        }
        ahead.removeAll { $0.last < next }
        if let previous, previous != before, history.contains(epoch: previous.epoch, lsn: previous.last) { try check(previous) }
    }

    private func skip(to lsn: LSN) { (next, contiguousFrom, followsGap) = (lsn, lsn, true) }

    /// Equal epochs and LSNs do not prove equal records if a data directory was copied or rolled back.
    private func check(_ name: SegmentName) throws(BackupError) {
        let own: UInt64? = try BackupError.storing { () throws(StorageError) in try engine.chain(at: name.last) }
        guard let own else { return }
        do throws(BackupError) {
            if try repository.header(name.key).chain != own { throw diverged(name) }
        } catch .damaged {
            // Verification reports it. It must not stop the archive.
        }
    }

    private func diverged(_ name: SegmentName) -> BackupError {
        .conflict(
            "\(repository.store.location(of: name.key)) has other writes than this node, whose data directory is a copy or "
                + "was rolled back: give it a new repository")
    }

    /// Archives the next segment.
    /// - Parameter now: the time in microseconds since 1970, read after `position`.
    package func step(_ position: Position, now: Int64) throws(BackupError) -> Step {
        try adopt(position)
        guard next <= position.committed else { return .caughtUp }
        var history: EpochHistory = history
        let following: LSN? = ahead.first { $0.first > next && history.range(of: $0) != nil }?.first
        let limit: LSN = min(position.committed, history.endOfEpoch(at: next), (following ?? .max) - 1)
        history.truncate(to: next)
        var header = SegmentHeader(
            name: SegmentName(epoch: history.lastEpoch, first: next, last: next), origin: position.origin, history: history)
        (header.time, header.followsGap) = (now, followsGap)
        let tail: LogTail = tail.take().flatMap { $0.nextLSN == next ? $0 : nil } ?? engine.tail(from: next)
        let byteCount: Int? = try BackupError.storing { () throws(StorageError) in
            var builder = SegmentBuilder()
            guard header.name.epoch > 0, try builder.build(&header, from: tail, upTo: limit) else { return nil }
            try repository.store.put(header.name.key, builder.bytes)
            return builder.bytes.count
        }
        guard let byteCount else {
            // The WAL may also lack a range in its middle, after a failed segment was left behind.
            let lost: ClosedRange<LSN> = next...min(limit, (engine.oldestLogLSN.flatMap { $0 > next ? $0 : nil } ?? .max) - 1)
            skip(to: lost.upperBound + 1)
            return .skipped(lost)
        }
        (next, previous, followsGap) = (header.name.last + 1, header.name, false)
        // An idle tail would keep a recycled WAL file open.
        if next <= position.committed { self.tail = tail }
        return .wrote(byteCount: byteCount)
    }

    /// The head of the epoch in which the archive ends; nil if there is none that can be read.
    package func head() throws(BackupError) -> SegmentHeader? {
        do throws(BackupError) {
            return try repository.header(SegmentName.headKey(history.epoch(at: next - 1) ?? 1))
        } catch .damaged {
            return nil
        }
    }

    /// Records a step of the clock. The head was dated before it, so it is reset.
    package func write(_ step: ClockStep, origin: Origin) throws(BackupError) {
        var step: ClockStep = step
        step.sequence = (steps.map(\.sequence).max() ?? 0) + 1
        try BackupError.storing { [step] () throws(StorageError) in try repository.store.put(step.key, []) }
        steps.append(step)
        if step.isBackward { try writeHead(completeUntil: 0, origin: origin) }
    }

    /// The step between the last time that the archive has of this history and the first reading of
    /// a leader, `elapsed` microseconds ago. Only a backward step can be told from downtime.
    package func step(before first: ClockStep.Reading, elapsed: Int64, epoch: Epoch) throws(BackupError) -> ClockStep? {
        let history: EpochHistory = history
        let own: [ClockStep] = steps.filter { history.contains(epoch: $0.epoch, lsn: $0.after.lsn) }
        var last: ClockStep.Reading? = own.last?.after
        // The newest epochs may have no head yet. That of a timeline which this one has left says
        // nothing.
        for start in history.entries.suffix(8).reversed() {
            do throws(BackupError) {
                let head: SegmentHeader = try repository.header(SegmentName.headKey(start.epoch))
                let isStale: Bool = own.contains {
                    $0.isBackward && $0.after.lsn >= head.name.last && $0.before.time >= head.time
                }
                if !isStale, history.contains(epoch: head.name.epoch, lsn: head.name.last), head.time > last?.time ?? 0 {
                    last = ClockStep.Reading(time: head.time, lsn: head.name.last)
                }
                break
            } catch .damaged {}
        }
        // A follower may have written the head since the first reading.
        guard let last, last.time > first.time + elapsed + ClockStep.tolerance else { return nil }
        return ClockStep(from: .init(time: last.time, lsn: min(last.lsn, first.lsn)), to: first, epoch: epoch)
    }

    /// Records that every write acknowledged before `time` lies before `next`.
    package func writeHead(completeUntil time: Int64, origin: Origin) throws(BackupError) {
        var history: EpochHistory = history
        history.truncate(to: next - 1)
        let empty = SegmentName(epoch: max(1, history.lastEpoch), first: next, last: next - 1)
        var head = SegmentHeader(
            name: previous.flatMap { $0.last == empty.last && $0.epoch == empty.epoch ? $0 : nil } ?? empty, origin: origin,
            history: history)
        head.time = time
        try BackupError.storing { [head] () throws(StorageError) in
            try repository.store.put(SegmentName.headKey(empty.epoch), head.encoded())
        }
    }
}
