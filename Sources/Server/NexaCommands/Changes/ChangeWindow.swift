/// The newest changes that concern any subscription, decoded once and kept in memory.
///
///     WAL      ... a b c d e f g h i        chunks:  [b c] [e] [h i]
///                                           route 1:  b         h
///                                           route 2:    c   e   h i
///
/// When the window is full its oldest chunks are evicted. That raises the floors of their routes
/// only, so an idle subscription never falls behind.

import NexaDocumentModel
import NexaDocuments
import NexaSystem

/// Copies of changes from consecutive records. `@unchecked Sendable`: written by one thread, then
/// read-only.
package final class ChangeChunk: @unchecked Sendable {
    package struct Entry {
        package let change: Change
        /// The position behind it.
        package let position: ChangePosition
    }

    package private(set) var entries: ContiguousArray<Entry> = []
    /// Including the lists of its routes.
    package private(set) var byteCount: Int = 256
    private var blocks: [UnsafeMutableRawPointer] = []
    private var free = UnsafeMutableRawBufferPointer(start: nil, count: 0)

    deinit { for block in blocks { block.deallocate() } }

    var lastLSN: LSN { entries[entries.count - 1].position.record.lsn }

    fileprivate func append(_ change: Change, _ position: ChangePosition) {
        var copied: Change = change.copied(by: copy)
        copied.microseconds = change.time
        entries.append(Entry(change: copied, position: position))
        byteCount += MemoryLayout<Entry>.stride
    }

    fileprivate func charge(_ count: Int) { byteCount += count }

    private func copy(_ bytes: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        if bytes.isEmpty { return .none }
        if bytes.count > free.count {
            free = .allocate(byteCount: max(bytes.count, min(2 * byteCount, 32 << 10)), alignment: 1)
            blocks.append(free.baseAddress!)
            byteCount += free.count
        }
        let target = UnsafeMutableRawBufferPointer(rebasing: free[..<bytes.count])
        target.copyMemory(from: bytes)
        free = UnsafeMutableRawBufferPointer(rebasing: free[bytes.count...])
        return UnsafeRawBufferPointer(target)
    }
}

/// Not thread-safe.
package struct ChangeWindow {
    /// What a route has in memory for a subscription.
    package struct Backlog {
        package var segments: [ChangeRoute.Segment] = []
        /// Nothing else concerns the route up to here; nil: there are more segments.
        package var end: ChangePosition?
    }

    /// Its size limit, not counting the newest chunk.
    package static let byteCountMax: Int = 8 << 20
    /// A larger change is too much for an event loop, and is read from the WAL in the pool.
    package static let changeByteCountMax: Int = 1 << 20
    private static let backlogCountMax: Int = 64

    /// All changes up to here were routed.
    package private(set) var end: ChangePosition?
    private var chunks: ArraySlice<(chunk: ChangeChunk, routes: [ChangeRoute])> = []
    private var byteCount: Int = 0
    /// The chunk that is being filled, and its routes.
    private var open = ChangeChunk()
    private var openRoutes: [ChangeRoute] = []
    private var lastStored: ChangePosition?
    /// Routes that have a change which was not stored.
    private var overflowed: Set<ChangeRoute> = []

    package init() {}

    package var openByteCount: Int { open.byteCount }

    /// Adds a change to a route. The calls for one change are consecutive.
    package mutating func add(_ change: Change, at position: ChangePosition, to route: ChangeRoute) {
        let lsn: LSN = position.record.lsn
        guard lsn >= route.floorLSN else { return }
        guard change.byteCount <= Self.changeByteCountMax, open.byteCount < Self.byteCountMax / 2 else {
            route.floorLSN = lsn + 1
            overflowed.insert(route)
            return
        }
        if exchange(&lastStored, with: position) != position { open.append(change, position) }
        let place = Int32(open.entries.count - 1)
        guard route.pending.last != place else { return }
        if route.pending.isEmpty { openRoutes.append(route) }
        open.charge(route.pending.isEmpty ? 96 : 8)
        route.pending.append(place)
    }

    /// Publishes what was added, which is all up to `end`. Returns the routes that have something
    /// new, some maybe twice.
    package mutating func seal(at end: ChangePosition) -> [ChangeRoute] {
        precondition(self.end.map { !end.precedes($0) } ?? true, "the window moves forward")
        self.end = end
        let routes: [ChangeRoute] = exchange(&openRoutes, with: [])
        if !routes.isEmpty {
            let chunk: ChangeChunk = exchange(&open, with: ChangeChunk())
            for route in routes { route.segments.append(.init(chunk: chunk, places: exchange(&route.pending, with: []))) }
            chunks.append((chunk, routes))
            byteCount += chunk.byteCount
        }
        while byteCount > Self.byteCountMax, chunks.count > 1 { evict() }
        return overflowed.isEmpty ? routes : routes + exchange(&overflowed, with: [])
    }

    private mutating func evict() {
        // A slice keeps the elements that it has dropped until it is reallocated.
        let (chunk, routes) = exchange(&chunks[chunks.startIndex], with: (ChangeChunk.none, []))
        chunks.removeFirst()
        byteCount -= chunk.byteCount
        for route in routes {
            precondition(route.segments.first?.chunk === chunk, "segments are evicted in order")
            route.segments[route.segments.startIndex] = .init(chunk: .none, places: [])
            route.segments.removeFirst()
            if route.segments.isEmpty { route.segments = [] }
            route.floorLSN = max(route.floorLSN, chunk.lastLSN + 1)
        }
    }

    /// The route's changes from the record `lsn` on; nil if some of them are not in memory.
    package func backlog(of route: ChangeRoute, from lsn: LSN) -> Backlog? {
        guard lsn >= route.floorLSN else { return nil }
        let start: Int = route.segments.lastIndex { $0.chunk.lastLSN < lsn }.map { $0 + 1 } ?? route.segments.startIndex
        let rest: ArraySlice<ChangeRoute.Segment> = route.segments[start...]
        guard rest.count <= Self.backlogCountMax else { return Backlog(segments: Array(rest.prefix(Self.backlogCountMax))) }
        return Backlog(segments: Array(rest), end: end ?? ChangePosition(LogPosition(epoch: 0, lsn: 0)))
    }
}

extension ChangeChunk {
    fileprivate static let none = ChangeChunk()
}
