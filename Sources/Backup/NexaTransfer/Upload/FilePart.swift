import NexaWire

/// A part of a file that was uploaded in one request. The receiver keeps nothing between requests,
/// so each later part repeats the head of the file, from which its dialect is detected again:
///
///     first part:  [file from 0 …]
///     later part:  [file from 0 to headByteCount][file from the cursor's offset …]
package struct FilePart: Sendable {
    let bytes: [UInt8]
    /// Nil for the first part.
    let cursor: PartCursor?
    /// Whether the file continues after this part.
    let hasMore: Bool

    /// Nil if `bytes` is shorter than the head.
    package init?(_ bytes: [UInt8], cursor: PartCursor?, hasMore: Bool) {
        guard bytes.count >= cursor?.headByteCount ?? 0 else { return nil }
        self.bytes = bytes
        self.cursor = cursor
        self.hasMore = hasMore
    }

    /// Appends up to `wanted` bytes from `offset` in the file, and none only at the file's end. Throws
    /// `interrupted` if this part lacks them. `isPastHead`: the reader has moved to the cursor.
    func read(at offset: Int, isPastHead: Bool, wanted: Int, into target: OutputBytes) throws(TransferError) {
        var rest: ArraySlice<UInt8> = bytes[...]
        var skippedCount: Int = offset
        if let cursor {
            rest = isPastHead ? bytes[cursor.headByteCount...] : bytes[..<cursor.headByteCount]
            if isPastHead { skippedCount -= Int(cursor.offset) }
        }
        rest = rest.dropFirst(skippedCount).prefix(wanted)
        if rest.isEmpty, hasMore || (cursor != nil && !isPastHead) { throw .interrupted }
        rest.withUnsafeBytes { target.append($0) }
    }
}

/// Where the next part of a file begins.
package struct PartCursor: Equatable, Sendable {
    /// No file is so large, and sums of smaller numbers cannot overflow. None of the numbers is 0.
    private static let numberMax: UInt64 = 1 << 53

    /// How much of the file's beginning its reader needs.
    package let headByteCount: Int
    package let offset: UInt64
    package let line: UInt64
    let record: UInt64

    init(headByteCount: Int, _ position: ImportPosition) {
        self.headByteCount = headByteCount
        offset = position.offset
        line = position.line ?? 1
        record = position.record
    }

    package init?(text: String) {
        let parts: [Substring] = text.split(separator: "-", omittingEmptySubsequences: false)
        let numbers: [UInt64] = parts.compactMap { UInt64($0) }.filter { (1...Self.numberMax).contains($0) }
        guard parts.count == 4, numbers.count == 4 else { return nil }
        headByteCount = Int(numbers[0])
        offset = numbers[1]
        line = numbers[2]
        record = numbers[3]
    }

    package var text: String { "\(headByteCount)-\(offset)-\(line)-\(record)" }

    /// Any batch but the first, because nothing depends on the numbers of an upload's batches.
    var position: ImportPosition { ImportPosition(batch: 1, offset: offset, record: record, line: line) }
}
