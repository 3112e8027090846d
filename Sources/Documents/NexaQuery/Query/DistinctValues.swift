import CSupport
import Glibc
import NexaDocumentModel
import NexaWire

/// The distinct values at a path, in the order of `sort`. Values that compare equal, such as 1 and 1.0, count as one, and the
/// first of them is kept.
///
///     arena    bytes of the values
///     sorted   ascending, no two equal         one binary search tells whether a value is new
///     fresh    the newest, as they came        merged into `sorted` when there are as many again
///
/// The values have to fit into one response, so they do not spill; with a limit only the lowest are kept.
final class DistinctValues {
    private struct Place {
        var offset: UInt32
        var byteCount: UInt32
    }

    private struct Fresh {
        var place: Place
        /// Where it belongs in `sorted`.
        var index: Int
    }

    private static let freshCountMin: Int = 64
    /// Limit the time of one merge, and the memory of duplicates.
    private static let freshCountMax: Int = 16 << 10
    private static let freshByteCountMax: Int = 1 << 20

    private let collation: Collation
    private let limit: Int
    private let byteCountMax: Int
    private var memory: MemoryReservation
    private var clock = StepClock(StepBudget(nanoseconds: .max), deadline: nil)
    private var arena = ByteArena()
    private var sorted: ContiguousArray<Place> = []
    private var fresh: ContiguousArray<Fresh> = []
    private var sortedByteCount: Int = 0
    private var freshByteCount: Int = 0
    /// Carries an error out of the C function that walks a document.
    private var failure: DocumentError?

    init(limit: Int, byteCountMax: Int, _ collation: Collation, _ context: WorkContext) {
        self.collation = collation
        self.limit = limit
        self.byteCountMax = byteCountMax
        memory = MemoryReservation(context, for: "The set of distinct values")
    }

    var count: Int { sorted.count }

    /// Adds the values that a document has at `path`. RESULT_TOO_LARGE when they are more than may be kept.
    func add(_ path: FieldPath, of document: UnsafeRawBufferPointer) throws(DocumentError) {
        path.eachValue(in: document, expandsIndexed: true, Unmanaged.passUnretained(self).toOpaque()) {
            context, value, byteCount in
            let values = Unmanaged<DistinctValues>.fromOpaque(context!).takeUnretainedValue()
            return !values.tryAdd(UnsafeRawBufferPointer(start: value, count: byteCount))
        }
        if let failure { throw failure }
    }

    private func tryAdd(_ value: UnsafeRawBufferPointer) -> Bool {
        do throws(DocumentError) { try add(value) } catch { failure = error }
        return failure == nil
    }

    private func add(_ value: UnsafeRawBufferPointer) throws(DocumentError) {
        // One array may have millions of values.
        _ = try clock.isTimeUp(after: value.count, memory.context)
        let (index, isKnown) = search(value)
        // `limit` lower values are known, so this one cannot be among the results.
        if isKnown || index >= limit { return }
        try reserve(adding: value.count)
        fresh.append(Fresh(place: Place(offset: UInt32(arena.append(value)), byteCount: UInt32(value.count)), index: index))
        freshByteCount += value.count
        let isFull = fresh.count >= min(max(sorted.count, Self.freshCountMin), Self.freshCountMax)
        if isFull || freshByteCount > Self.freshByteCountMax { try merge() }
    }

    /// The larger of the arena and `sorted` counts twice: it is copied when it grows, and the arena also into the response.
    private func reserve(adding byteCount: Int) throws(DocumentError) {
        let (values, places) = (arena.byteCount + byteCount, (sorted.count + fresh.count) * MemoryLayout<Place>.stride)
        try memory.grow(to: values + places + max(values, places) + 2 * fresh.capacity * MemoryLayout<Fresh>.stride)
    }

    /// Ends the collecting: from now on the values can be read.
    func finish() throws(DocumentError) { try merge() }

    /// Appends the values, without a list header.
    func append(to output: OutputBytes) throws(DocumentError) {
        output.reserve(sortedByteCount + 64)
        for place in sorted {
            _ = try clock.isTimeUp(after: Int(place.byteCount), memory.context)
            output.append(bytes(place))
        }
    }

    // MARK: Order

    /// The place of `value` among the sorted ones, or the place where it would be inserted.
    private func search(_ value: UnsafeRawBufferPointer) -> (index: Int, isKnown: Bool) {
        var (low, high) = (0, sorted.count)
        while low < high {
            let middle = (low + high) / 2
            let order = collation.compare(value, bytes(sorted[middle]))
            if order == 0 { return (middle, true) }
            if order < 0 { high = middle } else { low = middle + 1 }
        }
        return (low, false)
    }

    private func bytes(_ place: Place) -> UnsafeRawBufferPointer {
        arena.bytes(at: Int(place.offset), count: Int(place.byteCount))
    }

    private func merge() throws(DocumentError) {
        let added = takeFresh()
        // In place, from the end.
        var end = sorted.count
        sorted.append(contentsOf: added.lazy.map { $0.place })
        sorted.withUnsafeMutableBufferPointer { places in
            for (rank, value) in added.enumerated().reversed() {
                let first = places.baseAddress! + value.index
                memmove(first + rank + 1, first, (end - value.index) * MemoryLayout<Place>.stride)
                first[rank] = value.place
                end = value.index
            }
        }
        for value in added { sortedByteCount += Int(value.place.byteCount) }
        while sorted.count > limit { sortedByteCount -= Int(sorted.removeLast().byteCount) }
        guard sortedByteCount <= byteCountMax else {
            throw DocumentError(
                .resultTooLarge,
                "The distinct values have more than \(byteCountMax) bytes (response limit): set a limit or a narrower filter",
                details: [.init("limit", .int(Int64(byteCountMax)))])
        }
        if arena.byteCount > sortedByteCount + sortedByteCount / 2 + 1 << 16 { try compact() }
    }

    /// Empties `fresh`, and returns its values in order, of equal ones the first.
    private func takeFresh() -> ContiguousArray<Fresh> {
        var all: ContiguousArray<Fresh> = []
        swap(&all, &fresh)
        freshByteCount = 0
        all.sort { left, right in
            if left.index != right.index { return left.index < right.index }
            let order = collation.compare(bytes(left.place), bytes(right.place))
            return order != 0 ? order < 0 : left.place.offset < right.place.offset
        }
        var count = 0
        for place in all.indices {
            let isRepeated =
                count > 0 && all[count - 1].index == all[place].index
                && collation.compare(bytes(all[count - 1].place), bytes(all[place].place)) == 0
            if isRepeated { continue }
            all[count] = all[place]
            count += 1
        }
        all.removeLast(all.count - count)
        return all
    }

    /// Copies the values that are left into a new arena.
    private func compact() throws(DocumentError) {
        var packed = ByteArena(capacity: max(1024, sortedByteCount))
        for index in sorted.indices {
            _ = try clock.isTimeUp(after: Int(sorted[index].byteCount), memory.context)
            sorted[index].offset = UInt32(packed.append(bytes(sorted[index])))
        }
        arena = packed
    }
}
