import NexaObjectStore
import NexaReplication
import NexaStorage
import NexaSystem

/// The backup and the WAL from which a target is restored. Whatever can be known without reading
/// the WAL is checked here, before anything is copied.
package struct RecoveryPlan: Sendable {
    package let backup: BackupManifest
    package let target: RecoveryTarget
    package let reader: LogReader
    /// The WAL after the backup, as far as it has no gap or the target needs it.
    private(set) var spans: [LogReader.Span]
    /// Where replay is expected to stop.
    private(set) var expectedLSN: LSN = 0
    /// No epoch in the repository is higher.
    let newestEpoch: Epoch
    /// Damage that may hide newer WAL than the timeline's.
    private let hidden: String?

    /// - Parameters:
    ///   - name: the backup to start from; by default the newest before the target.
    ///   - epoch: chooses the timeline.
    package init(
        _ target: RecoveryTarget, from name: BackupName?, epoch: Epoch?, local: LocalLog?, in repository: BackupRepository
    ) throws(BackupError) {
        let inventory: Inventory = try Inventory(repository)
        let timeline: Timeline = try inventory.timeline(for: target, epoch: epoch, in: repository)
        self.target = target
        newestEpoch = inventory.timelines[0].epoch
        hidden = inventory.unreadable.first { $0.epoch == timeline.epoch || (epoch == nil && $0.epoch > timeline.epoch) }?.reason
        backup = try Self.base(for: target, named: name, on: timeline, in: repository)
        reader = LogReader(repository, timeline, local: local)
        spans = reader.spans(after: backup.lsn)
        expectedLSN = end
        switch target {
        case .latest:
            // An unreadable manifest may be that of a newer backup.
            if timeline.head == nil, name == nil, let reason = inventory.damage.first { throw .damaged(reason) }
            try requireEnd()
        case .lsn(let lsn):
            if lsn > end { try requireEnd() }
            expectedLSN = lsn
            spans = spans.filter { $0.range.lowerBound <= lsn }
        case .time(let time):
            let index: Int = try reader.firstSpan(of: spans, after: time)
            if index == spans.count { try requireEnd() } else { expectedLSN = spans[index].range.upperBound }
        }
    }

    package var readsLocalLog: Bool { spans.contains { $0.segment == nil } }

    private var end: LSN { spans.last?.range.upperBound ?? backup.lsn }

    private static func base(
        for target: RecoveryTarget, named name: BackupName?, on timeline: Timeline, in repository: BackupRepository
    ) throws(BackupError) -> BackupManifest {
        func precedes(_ backup: BackupManifest) -> Bool {
            switch target {
            case .latest: true
            case .lsn(let lsn): backup.lsn <= lsn
            case .time(let time): backup.takenAt <= time
            }
        }
        func position(_ backup: BackupManifest) -> String { "LSN \(backup.lsn), \(Moment.text(backup.takenAt))" }
        if let name {
            let named: BackupManifest = try repository.manifest(name)
            guard timeline.backups.contains(where: { $0.name == name }) else {
                throw .refused(
                    "backup \(name) is not on the timeline of epoch \(timeline.epoch): add --epoch \(named.checkpoint.point.epoch)"
                )
            }
            guard precedes(named) else { throw .refused("backup \(name) (\(position(named))) is later than the target") }
            return named
        }
        guard let oldest = timeline.backups.first else {
            throw .missing("\(repository.location) holds WAL, but no backup to replay it on")
        }
        guard let newest = timeline.backups.last(where: precedes) else {
            throw .missing("the target is before the oldest backup, \(oldest.name) (\(position(oldest)))")
        }
        return newest
    }

    /// Throws unless the end of `spans` is the target.
    func requireEnd() throws(BackupError) {
        let alternative: String = "--to-lsn \(end) restores what precedes it"
        if let reason = reader.gap(after: end) ?? hidden { throw .damaged("\(reason); \(alternative)") }
        switch target {
        case .latest: return
        case .lsn(let lsn):
            if lsn > end { throw .missing("the WAL ends at LSN \(end), before \(lsn)") }
        case .time(let time):
            let until: Int64 = reader.timeline.completeUntil
            if time <= until { return }
            let extent: String =
                reader.local != nil
                ? "the WAL has no write after that time"
                : until > 0 ? "the archive is complete only until \(Moment.text(until))" : "no WAL is archived up to that time"
            let local: String = reader.local == nil ? ", and --log-from DATA-DIR adds a node's own WAL" : ""
            throw .missing("\(extent): --to latest restores all that is there\(local)")
        }
    }

    /// The cluster at the end of the WAL, which differs from the backup's after a restore.
    var clusterID: ClusterID { reader.timeline.head?.origin.cluster ?? backup.clusterID }
}
