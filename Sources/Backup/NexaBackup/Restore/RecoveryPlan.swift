import NexaObjectStore
import NexaReplication
import NexaStorage
import NexaSystem

/// The backup and the WAL from which a target is restored. The target is resolved to an LSN here,
/// so that one that is ambiguous or out of reach is refused before anything is copied.
package struct RecoveryPlan: Sendable {
    package let reader: LogReader
    package private(set) var backup: BackupManifest
    /// The last record to restore.
    package private(set) var lsn: LSN = 0
    /// The WAL from the backup to `lsn`, or one record further.
    private(set) var spans: [LogReader.Span] = []
    /// The timeline is that of the `node` that was given.
    package let followsNode: Bool
    /// The epochs of the other timelines that were archived.
    package let otherEpochs: [Epoch]
    /// No epoch in the repository is higher.
    let newestEpoch: Epoch
    /// Damage that may hide newer WAL than the timeline's.
    private let hidden: String?

    /// - Parameters:
    ///   - name: the backup to start from; by default the newest before the target.
    ///   - epoch: chooses the timeline.
    ///   - database: the only one that will be restored.
    ///   - node: without `epoch`, chooses the timeline if the repository is that node's.
    package init(
        _ target: RecoveryTarget, from name: BackupName?, epoch: Epoch?, database: String? = nil, node: NodeHistory? = nil,
        local: LocalLog?,
        in repository: BackupRepository
    ) throws(BackupError) {
        let inventory: Inventory = try Inventory(repository, named: name, database: database)
        let own: Timeline? = epoch == nil ? node.flatMap(inventory.timeline(of:)) : nil
        let timeline: Timeline = if let own { own } else { try inventory.timeline(for: target, epoch: epoch, in: repository) }
        let isChosen: Bool = epoch != nil || own != nil
        followsNode = own != nil
        otherEpochs = inventory.timelines.filter { $0.head != nil && !timeline.history.contains(epoch: $0.epoch, lsn: $0.end) }
            .map(\.epoch)
        newestEpoch = inventory.timelines.first?.epoch ?? 0
        hidden = inventory.unreadable.first { $0.epoch == timeline.epoch || (!isChosen && $0.epoch > timeline.epoch) }?.reason
        reader = LogReader(repository, timeline, local: local)
        guard let oldest = timeline.backups.first else {
            throw .missing(inventory.noBase(in: repository) ?? "\(repository.location) holds WAL, but no backup to replay it on")
        }
        backup = oldest
        switch target {
        case .latest:
            // An unreadable manifest may be that of a newer backup.
            if timeline.head == nil, name == nil, let reason = inventory.damage.first { throw .damaged(reason) }
            backup = try base(named: name) { _ in true }
            lsn = end(after: backup)
            try requireEnd(at: lsn)
        case .lsn(let wanted):
            (backup, lsn) = (try base(named: name) { $0.lsn <= wanted }, wanted)
            if case let end = end(after: backup), wanted > end {
                try requireEnd(at: end)
                throw .missing("the WAL ends at LSN \(end), before \(wanted)")
            }
        case .time(let time): (backup, lsn) = try position(at: time, from: name)
        }
        let all: [LogReader.Span] = reader.spans(after: backup.lsn)
        var last: LSN = lsn
        // The next record has decided where to stop, so the replay must check that it is of this
        // history.
        if case .time = target, all.contains(where: { $0.segment == nil && $0.range.contains(last + 1) }) { last += 1 }
        spans = LogReader.clip(all, after: backup.lsn, through: last)
    }

    package var readsLocalLog: Bool { spans.contains { $0.segment == nil } }

    /// The cluster at the end of the WAL, which differs from the backup's after a restore.
    var clusterID: ClusterID { reader.timeline.head?.origin.cluster ?? backup.clusterID }

    private func end(after backup: BackupManifest) -> LSN { reader.spans(after: backup.lsn).last?.range.upperBound ?? backup.lsn }

    private func base(named name: BackupName?, precedes: (BackupManifest) -> Bool) throws(BackupError) -> BackupManifest {
        let timeline: Timeline = reader.timeline
        func position(_ backup: BackupManifest) -> String { "LSN \(backup.lsn), \(Moment.text(backup.takenAt))" }
        guard let name else {
            if let newest = timeline.backups.last(where: precedes) { return newest }
            throw .missing(
                "the target is before the oldest backup, \(timeline.backups[0].name) (\(position(timeline.backups[0])))")
        }
        let named: BackupManifest = try reader.repository.manifest(name)
        guard timeline.backups.contains(where: { $0.name == name }) else {
            throw .refused(
                "backup \(name) is not on the timeline of epoch \(timeline.epoch): add --epoch \(named.checkpoint.point.epoch)")
        }
        guard precedes(named) else { throw .refused("backup \(name) (\(position(named))) is later than the target") }
        return named
    }

    /// Throws unless the WAL ends at `end`.
    private func requireEnd(at end: LSN) throws(BackupError) {
        if let reason = reader.gap(after: end) ?? hidden {
            throw .damaged("\(reason); --to-lsn \(end) restores what precedes it")
        }
    }

    // MARK: Times

    private func position(at time: Int64, from name: BackupName?) throws(BackupError) -> (BackupManifest, LSN) {
        let steps: [ClockStep] = reader.timeline.steps
        var periods: [ClockPeriod] = ClockPeriod.all(between: steps).filter { $0.contains(time) }
        // The first period has no start, but nothing in it is older than its backups.
        if periods.count > 1, periods[0].start.time == .min,
            !reader.timeline.backups.contains(where: { periods[0].precedes($0, time) })
        {
            periods.removeFirst()
        }
        if periods.count == 1 { return try position(at: time, in: periods[0], from: name) }
        let crossing: [ClockStep] = steps.filter {
            min($0.before.time, $0.after.time) <= time && time <= max($0.before.time, $0.after.time)
        }
        var choices: Set<LSN> = Set(periods.isEmpty ? crossing.flatMap { [$0.before.lsn, $0.after.lsn] } : [])
        var found: [(BackupManifest, LSN)] = []
        for period in periods {
            do throws(BackupError) {
                found.append(try position(at: time, in: period, from: name))
            } catch {
                if error.isUnreachable { throw error }
            }
        }
        choices.formUnion(found.map(\.1))
        if choices.count == 1, found.count == periods.count, let only = found.first { return only }
        let jumps: String = crossing.suffix(4).map(\.description).joined(separator: ", and ")
        let options: String = choices.isEmpty ? "--to-lsn" : choices.sorted().map { "--to-lsn \($0)" }.joined(separator: " or ")
        throw .conflict(
            "the clock \(periods.isEmpty ? "never showed that time" : "showed that time more than once"): it jumped \(jumps). "
                + "Choose \(options); backup log --records lists the writes")
    }

    private func position(at time: Int64, in period: ClockPeriod, from name: BackupName?) throws(BackupError) -> (
        BackupManifest, LSN
    ) {
        let backup: BackupManifest = try base(named: name) { period.precedes($0, time) }
        // If the clock went back by less than a step, this backup may have a later write.
        if name == nil, let older = reader.timeline.backups.last(where: { period.precedes($0, time - ClockStep.tolerance) }),
            older.lsn < backup.lsn, let lsn = try TimeSearch(for: time, in: period, after: older.lsn, reader).run(),
            lsn < backup.lsn
        {
            return (try base(named: nil) { $0.lsn <= lsn }, lsn)
        }
        let search = TimeSearch(for: time, in: period, after: backup.lsn, reader)
        if let lsn = try search.run() { return (backup, lsn) }
        if search.end == period.end.lsn { return (backup, search.end) }
        try requireEnd(at: search.end)
        let until: Int64 = reader.timeline.completeUntil
        if time <= until, search.end >= period.start.lsn { return (backup, search.end) }
        let extent: String =
            reader.local != nil
            ? "the WAL has no write after that time"
            : until > 0 ? "the archive is complete only until \(Moment.text(until))" : "no WAL is archived up to that time"
        let local: String = reader.local == nil ? ", and --log-from DATA-DIR adds a node's own WAL" : ""
        throw .missing("\(extent): --to latest restores all that is there\(local)")
    }
}
