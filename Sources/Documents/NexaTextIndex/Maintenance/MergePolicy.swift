import NexaDocuments

/// Chooses the segments to merge: size-tiered while writes arrive, and geometric when they pause.
///
/// Under writes, `fanIn` segments of similar size are merged, so a document is rewritten O(log n)
/// times. An idle index merges until each segment is more than `idleRatio` times as large as all
/// smaller ones together. A segment with many deleted documents is rewritten alone.
package enum MergePolicy {
    private static let fanIn: Int = 8
    private static let idleRatio: Int = 8
    private static let inputCountMax: Int = 32
    /// Bounds the directories of a segment, and the time for which a merge doubles its space.
    private static let byteCountMax: Int = 256 << 20

    /// The ids of the segments to merge into one; empty if there is nothing to do.
    package static func pick(_ segments: [TextManifest.Segment], documentCountMax: Int, isIdle: Bool) -> [UInt64] {
        if let empty = segments.first(where: { $0.liveCount == 0 }) { return [empty.id] }
        func size(_ segment: TextManifest.Segment) -> Int { segment.byteCount * segment.liveCount / segment.documentCount }
        /// The longest prefix that fits one segment.
        func fitting(_ run: ArraySlice<TextManifest.Segment>) -> ArraySlice<TextManifest.Segment> {
            var (documentCount, byteCount): (Int, Int) = (0, 0)
            return run.prefix(inputCountMax).prefix {
                (documentCount, byteCount) = (documentCount + $0.liveCount, byteCount + size($0))
                return documentCount <= documentCountMax && byteCount <= byteCountMax
            }
        }
        let sorted: [TextManifest.Segment] = segments.sorted { (size($0), $0.id) < (size($1), $1.id) }
        if isIdle {
            var (count, smaller): (Int, Int) = (0, 0)
            for (place, segment) in fitting(sorted[...]).enumerated() {
                if size(segment) <= idleRatio * smaller { count = place + 1 }
                smaller += size(segment)
            }
            if count > 1 { return sorted[..<count].map(\.id) }
        }
        for first: Int in sorted.indices.dropLast(fanIn - 1) {
            let tier = sorted[first...].prefix { size($0) <= fanIn * max(1, size(sorted[first])) }
            if tier.count >= fanIn, fitting(tier).count > 1 { return fitting(tier).map(\.id) }
        }
        return sorted.first { $0.deletedCount * (isIdle ? 10 : 3) > $0.documentCount }.map { [$0.id] } ?? []
    }
}
