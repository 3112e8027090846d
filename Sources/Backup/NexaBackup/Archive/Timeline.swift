import NexaObjectStore
import NexaReplication
import NexaStorage
import NexaSystem

/// An archived segment and its stored size.
package struct StoredSegment: Equatable, Sendable {
    package var name: SegmentName
    package var byteCount: UInt64

    package init(name: SegmentName, byteCount: UInt64) {
        self.name = name
        self.byteCount = byteCount
    }
}

/// One history of the data, as PostgreSQL's timelines: failovers extend it, and a restore or a forced
/// promotion starts a new one that shares its past. Pure.
package struct Timeline: Sendable {
    /// The records of one segment that are on the timeline.
    package struct Extent: Equatable, Sendable {
        package var segment: StoredSegment
        package var range: ClosedRange<LSN>
    }

    /// Positions that can be restored: a backup and the WAL that follows it without a gap.
    package struct Window: Sendable {
        package var backup: BackupManifest
        package var end: LSN
        /// The segment with the record `end`; nil if only a backup has it.
        package var lastSegment: SegmentName?
    }

    package let history: EpochHistory
    /// By first LSN.
    package let extents: [Extent]
    /// By LSN.
    package let backups: [BackupManifest]
    /// The head of its newest epoch.
    package let head: SegmentHeader?

    /// Oldest first.
    package let steps: [ClockStep]

    package init(
        _ history: EpochHistory, segments: [StoredSegment], backups: [BackupManifest], head: SegmentHeader?,
        steps: [ClockStep] = []
    ) {
        self.steps = steps.filter { history.contains(epoch: $0.epoch, lsn: $0.after.lsn) }
        self.history = history
        self.head = head
        extents = segments.compactMap { segment in history.range(of: segment.name).map { Extent(segment: segment, range: $0) } }
            .sorted { ($0.range.lowerBound, $1.range.upperBound) < ($1.range.lowerBound, $0.range.upperBound) }
        self.backups = backups.filter { history.contains(epoch: $0.checkpoint.point.epoch, lsn: $0.lsn) }
            .sorted { ($0.lsn, $0.takenAt) < ($1.lsn, $1.takenAt) }
    }

    /// Its newest epoch, which identifies it.
    package var epoch: Epoch { max(1, history.lastEpoch) }

    /// The last LSN that is known to have been stored.
    package var end: LSN { max(extents.map(\.range.upperBound).max() ?? 0, backups.last?.lsn ?? 0, head?.name.last ?? 0) }

    /// Every write that was acknowledged before this time is at or before `end`.
    package var completeUntil: Int64 { head?.time ?? 0 }

    /// The last sign of life of the node that wrote it.
    var lastActive: Int64 { max(completeUntil, backups.map(\.takenAt).max() ?? 0) }

    /// The extents that continue from `lsn` without a gap, trimmed so that they do not overlap.
    package func run(after lsn: LSN) -> [Extent] {
        var (run, next): ([Extent], LSN) = ([], lsn + 1)
        for extent in extents where extent.range.contains(next) {
            run.append(Extent(segment: extent.segment, range: next...extent.range.upperBound))
            next = extent.range.upperBound + 1
        }
        return run
    }

    /// Oldest first. A window continues across a gap only from the next backup.
    package var windows: [Window] {
        var windows: [Window] = []
        for backup in backups where windows.last.map({ backup.lsn > $0.end }) ?? true {
            let last: Extent? = run(after: backup.lsn).last
            windows.append(Window(backup: backup, end: last?.range.upperBound ?? backup.lsn, lastSegment: last?.segment.name))
        }
        return windows
    }

    /// When a window begins. A backup that a wrong clock has dated after `now` does not tell.
    package func start(of window: Window, now: Int64) -> Int64 {
        (backups.first { $0.lsn >= window.backup.lsn && $0.lsn <= window.end && $0.takenAt <= now } ?? window.backup).takenAt
    }

    /// Names the records that are missing after `lsn`; nil if the timeline ends there.
    func gap(after lsn: LSN, in repository: BackupRepository) -> String? {
        let last: LSN = extents.first { $0.range.lowerBound > lsn }.map { $0.range.lowerBound - 1 } ?? end
        guard last > lsn else { return nil }
        let name = SegmentName(
            epoch: history.epoch(at: lsn + 1) ?? epoch, first: lsn + 1, last: min(last, history.endOfEpoch(at: lsn + 1)))
        return "the WAL from LSN \(lsn + 1) to \(last) is missing from the archive "
            + "(\(repository.store.location(of: name.key)), or several segments in its place)"
    }
}

extension BackupManifest {
    package var lsn: LSN { checkpoint.point.lsn }
}
