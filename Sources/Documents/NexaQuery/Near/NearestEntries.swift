import NexaDocumentModel
import NexaDocuments
import NexaGeometry
import NexaStorage
import NexaSystem
import NexaWire

/// The entries of a `2dsphere` index by distance: the best-first search of Hjaltason and Samet, over
/// the quadtree that the keys imply.
///
/// One priority queue holds entries and unread ranges of keys. A range ranks before everything in
/// it, so an entry at the top is the nearest that is left. A cell at the top is replaced by its
/// entries if they are few, and else by its quarters. The queue therefore holds only the cells that
/// the current circle crosses: about the square root of the number of entries returned.
final class NearestEntries: NearOrder {
    private enum Content {
        case entry
        /// With the position of its prefix in `prefixes`.
        case cell(Cell, prefix: Int)
        /// Part of a leaf. `isOnePoint`: its entries are of one point, and in the order of their documents.
        case range(lower: [UInt8], upper: [UInt8], prefix: Int, isOnePoint: Bool)
    }

    private struct Item {
        /// In radians; of a range, a lower bound.
        let distance: Double
        /// The document's key; of a range, a lower bound.
        var key: [UInt8] = []
        let content: Content

        var byteCount: Int {
            // The queue doubles, and an array has a header.
            let own: Int = 2 * MemoryLayout<Item>.stride + 48 + key.count
            if case .range(let lower, let upper, _, _) = content { return own + 96 + lower.count + upper.count }
            return own
        }

        static func isBefore(_ left: Item, _ right: Item) -> Bool {
            left.distance != right.distance ? left.distance < right.distance : left.key.lexicographicallyPrecedes(right.key)
        }
    }

    /// A cell with more entries is divided.
    private static let cellEntryCountMax: Int = 24
    /// Covered by the reservation that every request has for its cursor.
    private static let unreservedByteCount: Int = 64 << 10

    private let index: Index
    private let near: NearCondition
    private let reader: Reader
    private let lsn: LSN
    /// What the keys begin with: the index's id and the values of the fields before the point.
    private let prefixes: [[UInt8]]
    private let isPointLast: Bool
    /// Entries closer than this are not wanted.
    private let distanceMin: Double
    /// The last entry that was returned, by this scan or on the previous page.
    private var last: Item?
    private var queue: ContiguousArray<Item> = []
    private var byteCount: Int = 0
    private var memory: MemoryReservation
    private let copied = ShortRange()
    private(set) var entryCount: Int = 0
    var scannedCount: Int { 0 }

    /// `values`: each wanted combination of the fields before the point, encoded.
    init(
        _ index: Index, values: [[UInt8]], _ near: NearCondition, behind start: (distance: Double, key: [UInt8])?,
        _ reader: Reader, at lsn: LSN, _ context: WorkContext
    ) {
        (self.index, self.near, self.reader, self.lsn) = (index, near, reader, lsn)
        prefixes = values.map { CatalogRecord.bytes(of: index.id) + $0 }
        isPointLast = index.definition.keys.last?.isSpherical ?? false
        distanceMin = max(near.distanceMin, start?.distance ?? 0)
        last = start.map { Item(distance: $0.distance, key: $0.key, content: .entry) }
        memory = MemoryReservation(context, for: "The search of $near")
        for prefix: Int in prefixes.indices { push(.world, prefix) }
    }

    func park() {}

    func next() throws(DocumentError) -> NearStep {
        if byteCount > Self.unreservedByteCount { try memory.grow(to: byteCount) }
        guard let item: Item = queue.first else { return .end }
        let before: Int = entryCount
        // An item stays in the queue until its range is read, so a step that fails can be repeated.
        switch item.content {
        case .entry:
            pop()
            // The entries of one document at one distance follow each other.
            guard last.map({ Item.isBefore($0, item) }) ?? true else { return .working(0) }
            last = item
            current.removeAll()
            current.append(item.key)
            return .document(key: current.bytes, distance: item.distance)
        case .cell(let cell, let prefix):
            let (lower, upper): ([UInt8], [UInt8]) = (key(prefix, cell.leaves.lowerBound), key(prefix, cell.leaves.upperBound))
            let entries: [Item]? = try readAll(lower, upper, prefix)
            pop()
            if let entries {
                for entry: Item in entries { push(entry) }
            } else if cell.isLeaf {
                push(
                    Item(distance: item.distance, content: .range(lower: lower, upper: upper, prefix: prefix, isOnePoint: false)))
            } else {
                for number: UInt32 in 0..<4 { push(cell.child(number), prefix) }
            }
        case .range(let lower, let upper, let prefix, let isOnePoint):
            try expand(item, lower, upper, prefix, isOnePoint: isOnePoint)
        }
        return .working(4096 + 256 * (entryCount - before))
    }

    /// The key of the entry that was returned last.
    private let current = OutputBytes(capacity: 64)

    private func key(_ prefix: Int, _ leaf: UInt64) -> [UInt8] { prefixes[prefix] + GeoKey.prefix(ofLeaf: leaf) }

    // MARK: The queue

    private func pop() { byteCount -= queue.popTop(isAbove: Item.isBefore)?.byteCount ?? 0 }

    private func push(_ item: Item) {
        queue.append(item)
        queue.siftLastUp(isAbove: Item.isBefore)
        byteCount += item.byteCount
    }

    private func push(_ cell: Cell, _ prefix: Int) {
        let distance: Double = cell.distance(from: near.cap.centre)
        guard distance <= near.cap.radius, distanceMin == 0 || cell.greatestDistance(from: near.cap.centre) >= distanceMin
        else { return }
        push(Item(distance: distance, content: .cell(cell, prefix: prefix)))
    }

    // MARK: Reading

    /// The wanted entries of a range; nil if it has too many.
    private func readAll(_ lower: [UInt8], _ upper: [UInt8], _ prefix: Int) throws(DocumentError) -> [Item]? {
        var entries: [Item] = []
        let isRead: Bool = try copy(lower, upper)
        if isRead, copied.count > Self.cellEntryCountMax {
            entryCount += copied.count
            return nil
        }
        let rest: [UInt8]? = try read(lower, upper, prefix, isCopied: isRead && copied.rest == nil) { distance, key, _ in
            if isWanted(distance) { entries.append(Item(distance: distance, key: Array(key), content: .entry)) }
        }
        return rest == nil ? entries : nil
    }

    /// Replaces a range of a crowded leaf by its first entries and the rest. The remaining entries of
    /// the last point become a range of their own, so that any number of documents can share a point.
    private func expand(_ item: Item, _ lower: [UInt8], _ upper: [UInt8], _ prefix: Int, isOnePoint: Bool) throws(DocumentError) {
        var entries: [Item] = []
        var point: [UInt8] = []
        let rest: [UInt8]? = try read(lower, upper, prefix, isCopied: false) { distance, key, entryKey in
            entries.append(Item(distance: distance, key: Array(key), content: .entry))
            point = Array(entryKey.prefix(prefixes[prefix].count + GeoKey.byteCount))
        }
        pop()
        for entry: Item in entries where isWanted(entry.distance) { push(entry) }
        guard var rest, let final: Item = entries.last else { return }
        if isPointLast {
            let end: [UInt8] = KeySpace.upperBound(ofPrefix: point)
            // An earlier page has returned the documents up to its last key.
            if let last, last.distance == final.distance, final.key.lexicographicallyPrecedes(last.key) {
                rest = point + last.key
            }
            if isWanted(final.distance), rest.lexicographicallyPrecedes(end) {
                let content: Content = .range(lower: rest, upper: end, prefix: prefix, isOnePoint: true)
                push(Item(distance: final.distance, key: final.key, content: content))
            }
            if isOnePoint { return }
            rest = end
        }
        guard rest.lexicographicallyPrecedes(upper) else { return }
        push(Item(distance: item.distance, content: .range(lower: rest, upper: upper, prefix: prefix, isOnePoint: false)))
    }

    private func isWanted(_ distance: Double) -> Bool { distance >= distanceMin && distance <= near.cap.radius }

    /// Reads the start of a range without an iterator, if the engine can.
    private func copy(_ lower: [UInt8], _ upper: [UInt8]) throws(DocumentError) -> Bool {
        do throws(StorageError) {
            return try lower.span.withUnsafeBytes { lower throws(StorageError) in
                try upper.span.withUnsafeBytes { upper throws(StorageError) in
                    try reader.copy(from: lower, below: upper, countMax: Self.cellEntryCountMax + 2, at: lsn, to: copied)
                }
            }
        } catch { throw DocumentError(error) }
    }

    /// Passes the distance, the document's key and the key of up to `cellEntryCountMax` entries, and
    /// returns the key of the next one. `isCopied`: `copied` holds the whole range.
    private func read(
        _ lower: [UInt8], _ upper: [UInt8], _ prefix: Int, isCopied: Bool,
        _ body: (Double, UnsafeRawBufferPointer, UnsafeRawBufferPointer) -> Void
    ) throws(DocumentError) -> [UInt8]? {
        var isDamaged: Bool = false
        var rest: [UInt8]?
        func visit(_ key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) {
            entryCount += 1
            guard let document = IndexEntry.documentKey(key, value),
                let position = GeoKey.position(UnsafeRawBufferPointer(rebasing: key.dropFirst(prefixes[prefix].count)))
            else {
                isDamaged = true
                return
            }
            body(near.cap.distance(to: position), document, key)
        }
        if isCopied {
            for place: Int in 0..<copied.count { visit(copied.key(place), copied.value(place)) }
        } else {
            do throws(StorageError) {
                let entries: EngineIterator = reader.makeIterator(lowerBound: lower, upperBound: upper, at: lsn)
                try entries.seekToFirst()
                for _ in 0..<Self.cellEntryCountMax where entries.isValid {
                    visit(entries.key, entries.value)
                    try entries.next()
                }
                if entries.isValid { rest = Array(entries.key) }
            } catch { throw DocumentError(error) }
        }
        guard isDamaged else { return rest }
        throw DocumentError(.corruption, "An entry of index '\(index.definition.name)' is damaged; run `nexadb check`")
    }
}
