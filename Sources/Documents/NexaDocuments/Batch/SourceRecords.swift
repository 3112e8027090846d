import NexaDocumentModel
import NexaWire

/// Divides the items of a channel's batch into the records of its source. The items of a record
/// are written or rejected together.
struct SourceRecords {
    /// Where each record ends, ascending. Empty: every item is a record.
    private var ends: [Int] = []

    init() {}

    /// `sizes` is the array `record_sizes`, or has no bytes.
    init(sizes: UnsafeRawBufferPointer, itemCount: Int) throws(DocumentError) {
        guard !sizes.isEmpty else { return }
        var reader = MessagePackReader(sizes)
        let count: Int? = try? reader.readArrayHeader()
        while let size = try? reader.readUInt64(), size > 0, size <= itemCount - (ends.last ?? 0) {
            ends.append((ends.last ?? 0) + Int(size))
        }
        guard ends.count == count, ends.last ?? 0 == itemCount else {
            throw BatchOperation.bad("record_sizes", "'record_sizes' must be positive numbers whose sum is the number of items")
        }
    }

    /// The items of the record that has this one.
    func record(of index: Int) -> Range<Int> {
        guard !ends.isEmpty else { return index..<index + 1 }
        var (low, high): (Int, Int) = (0, ends.count - 1)
        while low < high {
            let middle: Int = (low + high) / 2
            if ends[middle] <= index { low = middle + 1 } else { high = middle }
        }
        return (low == 0 ? 0 : ends[low - 1])..<ends[low]
    }
}
