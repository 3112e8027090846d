import NexaWire

/// Holds the documents of an export in a temporary file until all their field names are known. A
/// second query would read another snapshot. Memory is one chunk and the names. Used by one thread.
///
/// The file is a sequence of chunks, each preceded by its length as a native `Int`.
package final class DocumentSpool {
    private var found = FoundFields()
    private let file: TemporaryFile
    private var offset = 0
    private let chunk = OutputBytes()

    package init() throws(TransferError) { file = try TemporaryFile() }

    var fields: [String] { found.columns }

    func noteFields(of document: UnsafeRawBufferPointer) throws(MessagePackError) { try found.add(document) }

    /// Stores a chunk. Only documents that were passed to `noteFields` count for `fields`.
    package func append(_ documents: UnsafeRawBufferPointer) throws(TransferError) {
        try found.check()
        chunk.removeAll()
        withUnsafeBytes(of: documents.count) { chunk.append($0) }
        chunk.append(documents)
        try file.append(chunk.bytes)
    }

    /// The next stored chunk, which is valid until the next call; nil after the last one.
    package func next() throws(TransferError) -> UnsafeRawBufferPointer? {
        guard offset < file.byteCount else { return nil }
        return try read(try read(MemoryLayout<Int>.size).loadUnaligned(as: Int.self))
    }

    private func read(_ byteCount: Int) throws(TransferError) -> UnsafeRawBufferPointer {
        var result: Result<Void, TransferError> = .success(())
        chunk.removeAll()
        chunk.append(count: byteCount) { room in
            result = Result { () throws(TransferError) in try file.read(at: offset, into: room) }
        }
        try result.get()
        offset += byteCount
        return chunk.bytes
    }
}
