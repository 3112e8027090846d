import NexaObjectStore
import NexaStorage
import NexaSystem

/// Reads archived segments completely, and looks for WAL that was archived and is gone.
package struct ArchiveCheck {
    let repository: BackupRepository
    let inventory: Inventory

    package init(repository: BackupRepository, inventory: Inventory) {
        self.repository = repository
        self.inventory = inventory
    }

    /// Returns one line for each fault.
    /// - Parameters:
    ///   - lsn: only the WAL after it is checked.
    ///   - threadCount: segments in flight, each of which takes up to 32 MiB.
    ///   - didRead: called with the size of each segment.
    package func run(
        after lsn: LSN = 0, threadCount: Int = 1, isInterrupted: () -> Bool, didRead: (UInt64) -> Void = { _ in }
    ) throws(BackupError) -> [String] {
        var damage: [String] = inventory.unreadable.map(\.reason)
        var headers: [SegmentName: (followsGap: Bool, previousChain: UInt64, chain: UInt64)] = [:]
        let segments: [StoredSegment] = inventory.segments.filter { $0.name.last > lsn }
        let checked: Prefetcher<SegmentHeader> = Prefetcher(count: segments.count, threadCount: threadCount, window: 64) {
            [repository] index throws(BackupError) in try ArchivedSegment(segments[index].name, in: repository).header
        }
        defer { checked.stop() }
        for segment in segments {
            do throws(BackupError) {
                let header: SegmentHeader = try checked.next { () throws(BackupError) in if isInterrupted() { throw .interrupted }
                }
                headers[segment.name] = (header.followsGap, header.previousChain, header.chain)
            } catch {
                if error.isUnreachable { throw error }
                if !hasExpired(segment.name) { damage.append(error.description) }
            }
            didRead(segment.byteCount)
        }
        for timeline in inventory.timelines where !timeline.backups.isEmpty {
            // The WAL after an old manual backup expires, so only a scheduled one must be continued.
            var end: LSN? = timeline.backups.first { $0.name.isScheduled }.map { max($0.lsn, lsn) }
            var chain: UInt64?
            for extent in timeline.extents where extent.range.upperBound > max(end ?? 0, lsn) {
                let name: SegmentName = extent.segment.name
                if let end, name.first > end + 1, headers[name]?.followsGap == false, name.first > timeline.backups[0].lsn + 1 {
                    damage.append(timeline.gap(after: end, in: repository)!)
                } else if name.first - 1 == end, let chain, let previous = headers[name]?.previousChain, chain != previous {
                    damage.append("\(repository.store.location(of: name.key)) does not continue the segment before it")
                }
                end = extent.range.upperBound
                chain = end == name.last ? headers[name]?.chain : nil
            }
            if let head = timeline.head, head.name.first <= head.name.last, head.name.last > max(end ?? 0, lsn) {
                damage += timeline.gap(after: end ?? head.name.first - 1, in: repository).map { [$0] } ?? []
            }
        }
        var seen: Set<String> = []
        return damage.filter { seen.insert($0).inserted }
    }

    /// Retention has removed the segment since the inventory was taken.
    private func hasExpired(_ name: SegmentName) -> Bool {
        do throws(StorageError) { return try repository.store.byteCount(of: name.key) == nil } catch { return false }
    }
}
