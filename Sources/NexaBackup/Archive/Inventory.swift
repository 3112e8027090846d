import NexaObjectStore
import NexaReplication
import NexaStorage
import NexaSystem

/// What a repository holds: its backups and WAL segments, arranged in timelines. Reads a listing,
/// the manifests, and a header or two for each timeline.
package struct Inventory: Sendable {
    /// Oldest first.
    package let backups: [BackupManifest]
    /// Manifests that cannot be read.
    package let damage: [String]
    /// By key.
    package let segments: [StoredSegment]
    /// Everything in `log/`, including heads and unfinished writes.
    let logObjects: [StoredObject]
    /// Newest first.
    package private(set) var timelines: [Timeline] = []
    /// Why the newest position of an epoch is on no timeline, or its head cannot be read.
    package private(set) var unreadable: [(epoch: Epoch, reason: String)] = []

    package init(_ repository: BackupRepository) throws(BackupError) {
        (backups, damage) = try repository.manifests()
        var objects: [StoredObject] = try repository.list(SegmentName.folder)
        var heads: [Epoch: SegmentHeader] = [:]
        var unreadable: [(epoch: Epoch, reason: String)] = []
        for epoch in objects.compactMap({ SegmentName.headEpoch($0.key) }).reversed()
        where !heads.values.contains(where: { $0.history.entries.contains { $0.epoch == epoch } }) {
            do throws(BackupError) {
                heads[epoch] = try repository.header(SegmentName.headKey(epoch))
            } catch {
                if error.isUnreachable { throw error }
                unreadable.append((epoch, error.description))
            }
        }
        // A head is written after its segment, so a listing that follows it has that segment.
        let listed: Set<String> = Set(objects.map(\.key))
        if heads.values.contains(where: { $0.name.first <= $0.name.last && !listed.contains($0.name.key) }) {
            objects = try repository.list(SegmentName.folder)
        }
        logObjects = objects
        segments = objects.compactMap { object in
            SegmentName(key: object.key).map { StoredSegment(name: $0, byteCount: object.byteCount) }
        }
        self.unreadable = unreadable
        try findTimelines(heads, repository)
    }

    /// Each position that no newer timeline contains is the tip of another one.
    private mutating func findTimelines(_ heads: [Epoch: SegmentHeader], _ repository: BackupRepository) throws(BackupError) {
        typealias Tip = (epoch: Epoch, lsn: LSN, history: EpochHistory?, key: String?)
        var tips: [Tip] = heads.values.map { ($0.name.epoch, $0.name.last, $0.history, nil) }
        tips += backups.map { ($0.checkpoint.point.epoch, $0.lsn, EpochHistory($0.checkpoint.epochs), nil) }
        tips += segments.map { ($0.name.epoch, $0.name.last, heads[$0.name.epoch]?.history, $0.name.key) }
        for tip in tips.sorted(by: { ($0.epoch, $0.lsn) > ($1.epoch, $1.lsn) })
        where !timelines.contains(where: { $0.history.contains(epoch: tip.epoch, lsn: tip.lsn) }) {
            var history: EpochHistory? = tip.history.flatMap { $0.contains(epoch: tip.epoch, lsn: tip.lsn) ? $0 : nil }
            do throws(BackupError) {
                if history == nil, let key = tip.key { history = try repository.header(key).history }
                guard let history else { continue }
                // An abandoned timeline's head was skipped above, as that of an ancestor.
                let key: String = SegmentName.headKey(tip.epoch)
                let head: SegmentHeader? = heads[tip.epoch] ?? (try? repository.header(key))
                timelines.append(Timeline(history, segments: segments, backups: backups, head: head))
            } catch {
                if error.isUnreachable { throw error }
                unreadable.append((tip.epoch, error.description))
            }
        }
    }
}
