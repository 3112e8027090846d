import NexaDocumentModel
import NexaQuery
import NexaWire

/// A temporary file of unframed bytes, which are appended and then read at any offset.
///
/// Its pages stay in the page cache, where they are clean and can be reclaimed. Most reads are small, and from the disk they
/// would take longer than all other work of the stage.
final class SpillStore {
    private static let bufferByteCount: Int = 64 << 10

    private let file: SpillFile
    private let buffer: RowBuffer
    /// Appended so far.
    private(set) var byteCount: Int = 0

    init(_ context: WorkContext) throws(DocumentError) {
        file = try SpillFile(context, isCached: true)
        buffer = RowBuffer(context, for: "A temporary file's buffer")
        try buffer.reserve(Self.bufferByteCount)
    }

    func append(_ bytes: UnsafeRawBufferPointer) throws(DocumentError) {
        var rest = bytes
        while buffer.byteCount + rest.count > Self.bufferByteCount {
            let count = Self.bufferByteCount - buffer.byteCount
            buffer.output.append(UnsafeRawBufferPointer(rebasing: rest[..<count]))
            rest = UnsafeRawBufferPointer(rebasing: rest[count...])
            try file.write(buffer.bytes)
            buffer.removeAll()
            try file.context.check()
        }
        buffer.output.append(rest)
        byteCount += bytes.count
    }

    /// Call between the last `append` and the first `read`.
    func finish() throws(DocumentError) {
        if buffer.byteCount > 0 { try file.write(buffer.bytes) }
        buffer.free()
    }

    func read(into target: UnsafeMutableRawBufferPointer, at offset: Int) throws(DocumentError) {
        if !target.isEmpty { try file.read(into: target, at: UInt64(offset)) }
    }

    /// Replaces the bytes of `target`.
    func read(_ range: Range<Int>, into target: RowBuffer) throws(DocumentError) {
        target.removeAll()
        try target.reserve(range.count)
        target.output.append(count: range.count) { _ in }
        try read(into: UnsafeMutableRawBufferPointer(mutating: target.bytes), at: range.lowerBound)
    }
}
