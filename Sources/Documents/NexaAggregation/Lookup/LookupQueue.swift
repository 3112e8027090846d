import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaWire

/// Rows that wait for `$lookup` so that the blocks of their searches can be read in parallel. It
/// fills, then drains completely, in order. Confined to one thread at a time.
final class LookupQueue {
    private static let byteCountMax: Int = 64 << 10
    /// Rows wait no longer, so a stream with few rows still returns them as they are found.
    private static let waitNanosecondsMax: UInt64 = 20_000_000
    /// Documents that are read ahead for one value of an index.
    private static let entryCountMax: Int = 32

    private let engine: Engine
    private let collection: Collection
    /// Nil: the foreign field is `_id`.
    private let index: Index?
    private let rows: RowBuffer
    private var ends: [Int] = []
    /// A row that did not fit, behind the others. It is handed over without a second copy.
    private var last: RowBuffer
    private var place: Int = 0
    private var dueAt: UInt64 = 0
    private var isClosed: Bool = false
    private var isLoaded: Bool = false

    init(_ engine: Engine, _ collection: Collection, index: Index?, _ context: WorkContext) {
        self.engine = engine
        self.collection = collection
        self.index = index
        rows = RowBuffer(context)
        last = RowBuffer(context)
    }

    var isEmpty: Bool { ends.isEmpty && last.byteCount == 0 }
    /// Its rows are to be joined before more are appended.
    var isDue: Bool { !isEmpty && (isClosed || MonotonicClock.nanoseconds() >= dueAt) }

    /// Returns whether it takes another row.
    func append(_ row: ValueBytes) throws(DocumentError) -> Bool {
        if isEmpty { (dueAt, isClosed, isLoaded) = (MonotonicClock.nanoseconds() &+ Self.waitNanosecondsMax, false, false) }
        if rows.byteCount + row.count > Self.byteCountMax {
            try last.append(row)
            isClosed = true
        } else {
            try rows.append(row)
            ends.append(rows.byteCount)
            isClosed = ends.count == BlockBatch.countMax
        }
        return !isClosed
    }

    func close() { isClosed = true }

    /// Moves the first row to `held`, which is empty. The first call reads the blocks for all rows.
    func removeFirst(into held: inout RowBuffer, _ local: LocalValues) throws(DocumentError) {
        if !isLoaded {
            (isClosed, isLoaded) = (true, true)
            try load(local)
        }
        guard !ends.isEmpty else { return swap(&held, &last) }
        try held.append(row(place))
        place += 1
        guard place == ends.count else { return }
        place = 0
        ends.removeAll(keepingCapacity: true)
        rows.removeAll()
    }

    private func row(_ place: Int) -> ValueBytes {
        ValueBytes(rebasing: rows.bytes[(place == 0 ? 0 : ends[place - 1])..<ends[place]])
    }

    // MARK: Reading ahead

    private func load(_ local: LocalValues) throws(DocumentError) {
        var values: [ValueBytes] = []
        for place: Int in ends.indices where values.count < BlockBatch.countMax {
            try local.read(row(place))
            values += local.values.elements.prefix(BlockBatch.countMax - values.count)
        }
        if let index { return load(values, from: index) }
        var keys = DocumentKeys()
        for value: ValueBytes in values { if let key = value.textBytes { keys.append(key, in: collection.id) } }
        keys.load(into: engine)
    }

    /// One batch for the index entries, then up to four for their documents.
    private func load(_ values: [ValueBytes], from index: Index) {
        let starts: [[UInt8]] = values.compactMap { Self.firstEntryKey(of: $0, in: index) }
        engine.loadBlocks(at: .max) { batch in
            for start: [UInt8] in starts { start.withUnsafeBytes { batch.add(seeking: $0) } }
        }
        let reader: Reader = engine.makeReader()
        let entries = ShortRange()
        var keys = DocumentKeys()
        var batchCount: Int = 0
        for start: [UInt8] in starts where batchCount < 4 {
            let end: [UInt8] = KeySpace.upperBound(ofPrefix: start)
            // The search of the row reports an error.
            let isRead: Bool? = try? start.withUnsafeBytes { lower in
                try end.withUnsafeBytes { upper in
                    try reader.copy(from: lower, below: upper, countMax: Self.entryCountMax, at: .max, to: entries)
                }
            }
            guard isRead == true else { break }
            for place: Int in 0..<entries.count {
                guard let key = IndexEntry.documentKey(entries.key(place), entries.value(place)) else { continue }
                keys.append(key, in: collection.id)
                guard keys.isFull else { continue }
                keys.load(into: engine)
                keys.removeAll()
                batchCount += 1
            }
        }
        keys.load(into: engine)
    }

    /// Nil for a value that is too long to be whole in an entry.
    private static func firstEntryKey(of value: ValueBytes, in index: Index) -> [UInt8]? {
        withUnsafeTemporaryAllocation(of: UInt8.self, capacity: Int(NEXA_ORDER_BYTES_MAX)) { room -> [UInt8]? in
            var isCut: Bool = false
            let count: Int = nexa_order_collate(
                value.baseAddress, value.count, index.definition.keys[0].isDescending, index.definition.collation.code,
                room.baseAddress, &isCut)
            return isCut ? nil : withUnsafeBytes(of: index.id.bigEndian) { Array($0) } + room[..<count]
        }
    }
}
