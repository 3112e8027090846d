import NexaDocumentModel
import NexaWire

/// The rest of a result in a temporary file, as chunks that are read back in the order in which they were appended.
///
///     chunk = [rows][u32 row count]
package final class RowSpool {
    private let file: SpillFile
    private var reader: SpillReader?

    package init(_ context: WorkContext) throws(DocumentError) { file = try SpillFile(context) }

    /// Appends the rows that `fill` writes; it returns their number.
    package func append(_ fill: (OutputBytes) throws(DocumentError) -> Int) throws(DocumentError) {
        let chunk = OutputBytes()
        let count = try fill(chunk)
        guard count > 0 else { return }
        chunk.appendBE(UInt32(count))
        try file.append(chunk.bytes)
    }

    /// Ends the writing.
    package func finish() throws(DocumentError) {
        try file.endRun()
        reader = file.makeReaders().first
    }

    /// Appends the next chunk's rows to `output` and returns their number; nil after the last chunk.
    package func next(into output: OutputBytes) throws(DocumentError) -> Int? {
        try reader?.next()
        guard let record = reader?.record else { return nil }
        output.append(UnsafeRawBufferPointer(rebasing: record.dropLast(4)))
        return Int(UInt32(bigEndian: record.loadUnaligned(fromByteOffset: record.count - 4, as: UInt32.self)))
    }
}
