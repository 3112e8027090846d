import NexaObjectStore
import NexaReplication
import NexaStorage
import NexaSystem

/// What a repository holds: its backups and WAL segments, arranged in timelines. Reads a listing,
/// the manifests, the heads, and a header or two for each timeline.
package struct Inventory: Sendable {
    /// Oldest first.
    package let backups: [BackupManifest]
    /// The backups on which WAL is replayed: those of the whole store, and those of a database
    /// that were asked for.
    let bases: [BackupManifest]
    /// Manifests that cannot be read.
    package let damage: [String]
    /// By key.
    package let segments: [StoredSegment]
    /// Oldest first.
    package let steps: [ClockStep]
    /// The heads that can be read.
    let heads: [Epoch: SegmentHeader]
    /// Everything in `log/`, including heads and unfinished writes.
    let logObjects: [StoredObject]
    /// Newest first.
    package private(set) var timelines: [Timeline] = []
    /// Why the newest position of an epoch is on no timeline, or its head cannot be read.
    package private(set) var unreadable: [(epoch: Epoch, reason: String)] = []

    /// - Parameters:
    ///   - listing: the `logObjects` of an earlier inventory, which saves a request for each 1,000
    ///     segments.
    ///   - named: is a base even if it has only one database.
    ///   - database: its backups are bases if there is none of the whole store.
    package init(
        _ repository: BackupRepository, listing: [StoredObject]? = nil, named: BackupName? = nil, database: String? = nil
    ) throws(BackupError) {
        (backups, damage) = try repository.manifests()
        let scope: String? = backups.contains { $0.database == nil } ? nil : database
        bases = backups.filter { $0.database == scope || $0.name == named }
        var objects: [StoredObject] = if let listing { listing } else { try repository.list(SegmentName.folder) }
        var heads: [Epoch: SegmentHeader] = [:]
        var unreadable: [(epoch: Epoch, reason: String)] = []
        for epoch in objects.compactMap({ SegmentName.headEpoch($0.key) }).reversed() {
            do throws(BackupError) {
                heads[epoch] = try repository.header(SegmentName.headKey(epoch))
            } catch {
                if error.isUnreachable { throw error }
                // The head of an earlier epoch may just have expired.
                let isSuperseded: Bool = heads.values.contains { $0.history.entries.contains { $0.epoch == epoch } }
                if !isSuperseded { unreadable.append((epoch, error.description)) }
            }
        }
        // A head is written after its segment, so a listing that follows it has that segment.
        let listed: Set<String> = Set(objects.map(\.key))
        let named: [String] = heads.values.filter { $0.name.first <= $0.name.last }.map(\.name.key)
        if let missing = named.filter({ !listed.contains($0) }).min() {
            objects = objects.filter { $0.key < missing }
            objects += try repository.list(SegmentName.folder, after: objects.last?.key)
        }
        logObjects = objects
        segments = objects.compactMap { object in
            SegmentName(key: object.key).map { StoredSegment(name: $0, byteCount: object.byteCount) }
        }
        // A write whose response was lost is repeated with the next sequence number.
        var seen: Set<[ClockStep.Reading]> = []
        steps = objects.compactMap { ClockStep(key: $0.key) }.filter { seen.insert([$0.before, $0.after]).inserted }
        (self.heads, self.unreadable) = (heads, unreadable)
        try findTimelines(repository)
        try findOutlivingTimelines(repository)
    }

    /// The part of the repository that belongs to a history.
    package func timeline(_ history: EpochHistory, head: SegmentHeader?) -> Timeline {
        Timeline(history, segments: segments, backups: bases, head: head, steps: steps)
    }

    /// Whose data the backups and the archive are.
    var origins: [Origin] { backups.map(\.origin) + heads.values.map(\.origin) }

    /// An idle node has a timeline of its own once a restored copy of it is running, although the
    /// copy's has all its records. Only its head shows that it is still there.
    private mutating func findOutlivingTimelines(_ repository: BackupRepository) throws(BackupError) {
        for (epoch, head) in heads.sorted(by: { $0.key > $1.key }) where !timelines.contains(where: { $0.epoch == epoch }) {
            guard
                let heir = timelines.last(where: { $0.epoch > epoch && $0.history.contains(epoch: epoch, lsn: head.name.last) }),
                let first = heir.extents.first(where: { $0.segment.name.epoch > epoch })
            else { continue }
            func isSameCluster(_ other: Origin?) -> Bool { head.origin.cluster != .none && head.origin.cluster == other?.cluster }
            if isSameCluster(heir.head?.origin) { continue }
            do throws(BackupError) {
                let start: SegmentHeader = try repository.header(first.segment.name.key)
                guard !isSameCluster(start.origin), head.time > start.time else { continue }
                timelines.insert(timeline(head.history, head: head), at: timelines.count { $0.epoch > epoch })
            } catch .damaged {}
        }
    }

    /// Each position that no newer timeline contains is the tip of another one.
    private mutating func findTimelines(_ repository: BackupRepository) throws(BackupError) {
        typealias Tip = (epoch: Epoch, lsn: LSN, history: EpochHistory?, key: String?)
        var tips: [Tip] = heads.values.map { ($0.name.epoch, $0.name.last, $0.history, nil) }
        tips += bases.map { ($0.checkpoint.point.epoch, $0.lsn, EpochHistory($0.checkpoint.epochs), nil) }
        tips += segments.map { ($0.name.epoch, $0.name.last, heads[$0.name.epoch]?.history, $0.name.key) }
        for tip in tips.sorted(by: { ($0.epoch, $0.lsn) > ($1.epoch, $1.lsn) })
        where !timelines.contains(where: { $0.history.contains(epoch: tip.epoch, lsn: tip.lsn) }) {
            var history: EpochHistory? = tip.history.flatMap { $0.contains(epoch: tip.epoch, lsn: tip.lsn) ? $0 : nil }
            do throws(BackupError) {
                if history == nil, let key = tip.key { history = try repository.header(key).history }
                guard let history else { continue }
                timelines.append(timeline(history, head: heads[tip.epoch]))
            } catch {
                if error.isUnreachable { throw error }
                unreadable.append((tip.epoch, error.description))
            }
        }
    }
}
