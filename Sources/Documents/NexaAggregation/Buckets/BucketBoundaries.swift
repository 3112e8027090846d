import NexaDocumentModel
import NexaQuery
import NexaWire

/// The boundaries of an equi-depth histogram, found from its values in ascending order.
///
/// A bucket takes its share of the values and all that equal its last one, or with a granularity
/// all below the next preferred number. It ends where the next one begins.
final class BucketBoundaries {
    private let countMax: Int
    private let depth: Int
    private let collation: Collation
    private let granularity: Granularity?
    /// Values, one behind the other. Bucket i lies between values i and i + 1.
    private let bytes: RowBuffer
    private var ends: ReservedList<(offset: Int, key: AbbreviatedKey)>
    private let previous: RowBuffer
    /// The values in the open bucket.
    private var filled: Int = 0
    /// With a granularity, where the open bucket ends once it has its share.
    private var limit: UpdateNumber?

    init(countMax: Int, valueCount: Int, _ granularity: Granularity?, _ collation: Collation, _ context: WorkContext) {
        (self.countMax, self.granularity, self.collation) = (countMax, granularity, collation)
        depth = max(1, Int((Double(valueCount) / Double(countMax)).rounded()))
        (bytes, previous) = (RowBuffer(context, for: "$bucketAuto"), RowBuffer(context, for: "$bucketAuto"))
        ends = ReservedList(context, for: "$bucketAuto")
    }

    subscript(_ index: Int) -> ValueBytes {
        ValueBytes(rebasing: bytes.bytes[(index == 0 ? 0 : ends.elements[index - 1].offset)..<ends.elements[index].offset])
    }

    func add(_ value: ValueBytes) throws(DocumentError) {
        if ends.count == 0 {
            if let first = rounded(value, isAbove: false) { try append(first) } else { try append(value) }
        } else if filled >= depth, ends.count < countMax {
            try close(before: value)
        }
        filled += 1
        previous.removeAll()
        try previous.append(value)
    }

    /// Begins the next bucket, unless `value` belongs to the open one.
    private func close(before value: ValueBytes) throws(DocumentError) {
        if let limit = limit ?? rounded(previous.bytes, isAbove: true) {
            self.limit = limit
            let number: Double = UpdateNumber(value)!.asDouble
            guard number >= limit.asDouble, number > UpdateNumber(previous.bytes)!.asDouble else { return }
            // A bucket of zeros would have no width.
            try append(limit.isZero ? rounded(value, isAbove: false)! : limit)
        } else {
            guard collation.compare(value, previous.bytes) != 0 else { return }
            try append(value)
        }
        (filled, limit) = (0, nil)
    }

    func finish() throws(DocumentError) {
        guard ends.count > 0 else { return }
        if let last = limit ?? rounded(previous.bytes, isAbove: true) { try append(last) } else { try append(previous.bytes) }
    }

    /// The bucket of one of the values, by binary search.
    func bucket(of value: ValueBytes) -> Int {
        let key = AbbreviatedKey(value)
        var (low, high): (Int, Int) = (0, ends.count - 2)
        while low < high {
            let middle: Int = (low + high + 1) / 2
            let isBelow: Bool = key.isBefore(ends.elements[middle].key) ?? (collation.compare(self[middle], value) > 0)
            (low, high) = isBelow ? (low, middle - 1) : (middle, high)
        }
        return low
    }

    private func rounded(_ value: ValueBytes, isAbove: Bool) -> UpdateNumber? {
        granularity?.neighbour(of: UpdateNumber(value)!.asDouble, isAbove: isAbove)
    }

    private func append(_ value: ValueBytes) throws(DocumentError) {
        try bytes.append(value)
        try ends.append((bytes.byteCount, AbbreviatedKey(value)))
    }

    private func append(_ number: UpdateNumber) throws(DocumentError) {
        try bytes.reserve()
        bytes.output.append(atMost: UpdateNumber.byteCountMax) { $0 + number.write(to: $0) }
        try ends.append((bytes.byteCount, AbbreviatedKey()))
    }
}
