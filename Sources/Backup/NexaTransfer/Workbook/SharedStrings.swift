import NexaWire

/// The table of strings to which the cells of a workbook refer by number. Its first megabytes are in memory, the rest is in
/// temporary files. Strings are numbered in the order of their first use, so frequent ones are mostly in memory.
final class SharedStrings {
    private let text = SpillBuffer()
    /// The offset in `text` of each string, and of the end of the last one.
    private let offsets = SpillBuffer()
    private let scratch = OutputBytes()
    private var count = 0

    /// Reads the table from the open entry.
    func load(_ archive: ZipArchive) throws(TransferError) {
        let xml = XMLReader(archive)
        guard try xml.nextChild(of: 0) else { return }
        try appendOffset()
        while try xml.nextChild(of: 1) {
            guard xml.isNamed("si") else { continue }
            scratch.removeAll()
            try SheetText.appendRichText(xml, to: scratch)
            try text.append(scratch.bytes)
            try appendOffset()
            count += 1
        }
    }

    private func appendOffset() throws(TransferError) {
        scratch.removeAll()
        scratch.appendBE(text.byteCount)
        try offsets.append(scratch.bytes)
    }

    /// Appends a string; false if the table has none with this number.
    func append(_ index: Int, to output: OutputBytes) throws(TransferError) -> Bool {
        guard (0..<count).contains(index) else { return false }
        scratch.removeAll()
        try offsets.read(index * 8..<index * 8 + 16, into: scratch)
        let start = Int(bigEndian: scratch.bytes.loadUnaligned(as: Int.self))
        let end = Int(bigEndian: scratch.bytes.loadUnaligned(fromByteOffset: 8, as: Int.self))
        try text.read(start..<end, into: output)
        return true
    }
}

/// Append-only bytes in three consecutive parts: `head` in memory, `file`, and `tail`, which is not written yet.
private final class SpillBuffer {
    private static let headByteCount = 4 << 20
    private static let tailByteCount = 256 << 10

    private let head = OutputBytes()
    private var file: TemporaryFile?
    private let tail = OutputBytes()
    private(set) var byteCount = 0

    func append(_ bytes: UnsafeRawBufferPointer) throws(TransferError) {
        byteCount += bytes.count
        (byteCount <= Self.headByteCount ? head : tail).append(bytes)
        guard tail.byteCount >= Self.tailByteCount else { return }
        if file == nil { file = try TemporaryFile() }
        try file?.append(tail.bytes)
        tail.removeAll()
    }

    func read(_ range: Range<Int>, into output: OutputBytes) throws(TransferError) {
        let tailStart = byteCount - tail.byteCount
        output.append(UnsafeRawBufferPointer(rebasing: head.bytes[range.clamped(to: 0..<head.byteCount)]))
        let stored = range.clamped(to: head.byteCount..<tailStart)
        if let file, !stored.isEmpty {
            var room = UnsafeMutableRawBufferPointer(start: nil, count: 0)
            output.append(count: stored.count) { room = $0 }
            try file.read(at: stored.lowerBound - head.byteCount, into: room)
        }
        let rest = range.clamped(to: tailStart..<byteCount)
        output.append(UnsafeRawBufferPointer(rebasing: tail.bytes[(rest.lowerBound - tailStart)..<(rest.upperBound - tailStart)]))
    }
}
