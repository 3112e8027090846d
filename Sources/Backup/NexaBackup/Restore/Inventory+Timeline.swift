import NexaDocumentModel
import NexaReplication
import NexaStorage
import NexaSystem

extension Inventory {
    /// The node's own history; nil if that is not what the repository records, as for a stranger,
    /// or for a restored copy that has branched off and does not archive here.
    func timeline(of node: NodeHistory) -> Timeline? {
        guard origins.contains(where: node.origin.isRelated) else { return nil }
        let isArchived: Bool =
            (node.origin.cluster != .none && origins.contains { $0.cluster == node.origin.cluster })
            || timelines.contains {
                node.epochs.contains(epoch: $0.epoch, lsn: $0.end)
                    || node.epochs.entries.last.map($0.history.entries.contains) ?? true
            }
        guard isArchived else { return nil }
        let own: [SegmentHeader] = heads.values.filter { node.epochs.contains(epoch: $0.name.epoch, lsn: $0.name.last) }
        return timeline(node.epochs, head: own.max { $0.name.epoch < $1.name.epoch })
    }

    /// The timeline that contains `epoch`; without one, the timeline that was in use at the target.
    /// Throws if two were, as when a restored copy archives to the repository of its original.
    package func timeline(
        for target: RecoveryTarget, epoch: Epoch?, in repository: BackupRepository
    ) throws(BackupError) -> Timeline {
        guard let newest = timelines.first else {
            if let reason = damage.first ?? unreadable.first?.reason { throw .damaged(reason) }
            throw .missing(noBase(in: repository) ?? "\(repository.location) holds no backup")
        }
        if let epoch {
            let found: Timeline? =
                timelines.first { $0.epoch == epoch } ?? timelines.first { $0.history.entries.contains { $0.epoch == epoch } }
            guard let found else { throw .missing("no timeline has epoch \(epoch): \(choices(timelines))") }
            return found
        }
        // A timeline without WAL of its own is a backup with writes that were rolled back.
        let others: [Timeline] = timelines.dropFirst().filter { $0.head != nil }
        guard !others.isEmpty else { return newest }
        // The newest has replaced those that had stopped when it began, unless its clock is wrong.
        let isMisdated: Bool = newest.lastActive > WallClock.system.microseconds() + 60_000_000
        let replaced: Int64 = isMisdated ? -1 : try start(of: newest, in: repository)
        var candidates: [Timeline] = []
        switch target {
        case .lsn(let lsn):
            // One in use may have records that are not archived yet. Timelines that agree on the
            // epoch of a record agree on all records up to it.
            candidates = [newest] + others.filter { $0.end >= lsn || $0.completeUntil > replaced }
            if Set(candidates.map { $0.history.epoch(at: lsn) }).count == 1 { return newest }
        case .latest: candidates = [newest] + others.filter { $0.completeUntil > replaced }
        case .time(let time):
            for timeline in [newest] + others where try start(of: timeline, in: repository) <= time {
                candidates.append(timeline)
            }
            let live: [Timeline] = candidates.enumerated().filter { $0.offset == 0 || $0.element.completeUntil >= time }.map(
                \.element)
            candidates = live.count > 1 && live[0].completeUntil < time ? Array(live.dropFirst()) : live
        }
        guard candidates.count <= 1 else { throw .conflict("several timelines have that target: \(choices(candidates))") }
        return candidates.first ?? newest
    }

    /// Nil unless all backups are of other databases.
    func noBase(in repository: BackupRepository) -> String? {
        guard bases.isEmpty, let database = backups.last?.database else { return nil }
        return "\(repository.location) holds no backup of the whole store, only of single databases, such as \(database): "
            + "a restore from one needs its name, or --database with the name that the database had then"
    }

    private func choices(_ timelines: [Timeline]) -> String {
        "choose " + timelines.map { "--epoch \($0.epoch) (until \(Moment.text($0.lastActive)))" }.joined(separator: " or ")
    }

    /// When the timeline branched off the older ones; 0 for the oldest.
    private func start(of timeline: Timeline, in repository: BackupRepository) throws(BackupError) -> Int64 {
        let older: [Timeline] = timelines.filter { $0.epoch < timeline.epoch && $0.head != nil }
        let own: EpochStart? = timeline.history.entries.first { start in !older.contains { $0.history.entries.contains(start) } }
        guard !older.isEmpty, let own else { return 0 }
        let names: [SegmentName] = timeline.extents.map(\.segment.name).filter { $0.epoch >= own.epoch }
        let backup: Int64? = timeline.backups.first { $0.checkpoint.point.epoch >= own.epoch }?.takenAt
        guard let first = names.first else { return backup ?? timeline.lastActive }
        // A header has the time of archiving, which an outage puts long after the writes. The first
        // segment may hold only the start of the epoch.
        return try min(repository.header(first.key).time, firstWrite(in: names.prefix(2), repository) ?? .max, backup ?? .max)
    }

    private func firstWrite(in names: ArraySlice<SegmentName>, _ repository: BackupRepository) throws(BackupError) -> Int64? {
        let decoder = RecordDecoder()
        var time: Int64?
        for name in names where time == nil {
            do throws(BackupError) {
                _ = try ArchivedSegment(name, in: repository).read(name.first...name.last) { record, _, _ in
                    time = decoder.date(of: record)?.time
                    return time == nil
                }
            } catch .damaged {
                // It must not prevent the restore of another timeline.
            }
        }
        return time
    }
}
