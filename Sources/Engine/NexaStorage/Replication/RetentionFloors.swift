// From where on the log is still needed: one floor for each name, usually that of a follower. The log keeps every segment that a
// floor, or the next recovery, needs. The owner of a floor enforces its own limits; the disk
// budget raises the floors in `RetentionNames` when space runs out.

import NexaSystem
import NexaWAL
import Synchronization

/// The floors that yield to the disk budget.
package enum RetentionNames {
    package static let slots = "followers"
    /// Stands in for the slots from startup until they are known.
    package static let start = "start"
    /// The first record that is not known to be archived.
    package static let archive = "archive"
    /// The first record that a named consumer of change streams has not acknowledged.
    package static let consumers = "consumers"
    private static let checkpointPrefix = "checkpoint "

    /// The log after a checkpoint that a follower is fetching.
    package static func checkpoint(_ id: UInt64) -> String { checkpointPrefix + "\(id)" }

    static func holder(of name: String) -> SpaceHolder? {
        switch name {
        case slots: .slots
        case start: .startupHold
        case archive: .archive
        case consumers: .consumers
        default: name.hasPrefix(checkpointPrefix) ? .checkpoints : nil
        }
    }
}

/// Named floors. Guarded by a lock of its own.
final class RetentionFloors: Sendable {
    private let lock = NexaLock()
    nonisolated(unsafe) private var floors: [String: LSN]
    /// Where `release` has moved floors, until their owners ask.
    nonisolated(unsafe) private var released: [String: LSN] = [:]

    init(_ floors: [String: LSN]) { self.floors = floors }

    var all: [String: LSN] { lock.withLock { floors } }

    /// The lowest LSN that a floor needs; nil when there is none.
    var lowest: LSN? { lock.withLock { floors.values.min() } }

    func set(_ name: String, _ lsn: LSN?) {
        lock.withLock {
            // Until its owner knows of a release, it may set the old position again.
            floors[name] = lsn.map { released.isEmpty ? $0 : max($0, released[name] ?? 0) }
            if lsn == nil { released[name] = nil }
        }
    }

    /// Raises a floor against its owner's will. False if it is gone or has moved there meanwhile.
    func release(_ name: String, below lsn: LSN) -> Bool {
        lock.withLock {
            guard let floor = floors[name], floor < lsn else { return false }
            (floors[name], released[name]) = (lsn, lsn)
            return true
        }
    }

    func takeReleased(_ name: String) -> LSN? { lock.withLock { released.removeValue(forKey: name) } }
}

/// What one floor keeps.
package struct RetainedLog: Equatable, Sendable {
    package var name: String
    /// The first record that is needed.
    package var oldestNeededLSN: LSN
    /// Bytes of log from the segment of that record to the end.
    package var byteCount: UInt64
    /// The log still has that record, or it is yet to be written.
    package var isHeld: Bool
}

extension Engine {
    /// Keeps the log from `oldestNeededLSN` on, for a reader of this name; moves the floor when there is one. Takes one short
    /// lock, so it may be called for every acknowledgement. Floors do not outlive the engine: `EngineOptions.retention` sets them
    /// again before the first segment can go.
    package func setRetention(_ name: String, oldestNeededLSN: LSN) {
        let before = retentionFloors.lowest
        retentionFloors.set(name, oldestNeededLSN)
        if let before, let segment = segments.segment(holding: before), oldestNeededLSN > segment.firstLSN {
            background.wakeFlush()
        }
    }

    /// Drops a floor. Segments that only this floor kept are given up soon.
    package func dropRetention(_ name: String) {
        retentionFloors.set(name, nil)
        background.wakeFlush()
    }

    /// The LSN to which the disk budget has raised this floor since the last call, if it has.
    package func takeReleasedLSN(_ name: String) -> LSN? { retentionFloors.takeReleased(name) }

    /// Bytes of log from the segment of `lsn` to the end.
    package func logByteCount(from lsn: LSN) -> UInt64 { segments.byteCount(from: lsn) }

    /// Every floor and what it keeps, by name.
    package var retention: [RetainedLog] {
        retentionFloors.all.sorted { $0.key < $1.key }.map { name, lsn in
            RetainedLog(
                name: name, oldestNeededLSN: lsn, byteCount: segments.byteCount(from: lsn),
                isHeld: segments.oldestLSN.map { $0 <= lsn } ?? true)
        }
    }

    /// Gives up the segments that neither a floor nor recovery needs any more; the flush thread does it by itself. False when
    /// there are none.
    @discardableResult
    package func releaseLog() throws(StorageError) -> Bool {
        try flushing.withLock { () throws(StorageError) -> Bool in
            let (low, flushedLSN) = editing.withLock { (manifest.state.walLow, manifest.state.flushedLSN) }
            guard let next = logLow(flushedLSN: flushedLSN), next > low else { return false }
            var edit = VersionEdit()
            edit.walLow = next
            try publish(edit) { $0 }
            try retireSegments()
            return true
        }
    }

    /// The lowest segment that is needed when tables hold everything up to `flushedLSN`.
    func logLow(flushedLSN: LSN) -> UInt64? {
        let lsn = min(flushedLSN + 1, retentionFloors.lowest ?? .max)
        guard let needed = segments.lowID(needed: lsn),
            let withChangeLog = segments.lowID(needed: lsn, keepingBefore: options.retainedSegmentCount)
        else { return nil }
        return min(needed, max(withChangeLog, space.changeLogLow.load(ordering: .relaxed)))
    }

    /// Gives up the segments that the manifest does not name any more. After a failed log was left behind, the manifest names
    /// none of its segments, but a floor may still need some that are here.
    func retireSegments() throws(StorageError) {
        var low = editing.withLock { manifest.state.walLow }
        if let lowest = retentionFloors.lowest, let held = segments.lowID(needed: lowest) { low = min(low, held) }
        try segments.retire(below: low)
    }
}
