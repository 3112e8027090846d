import NexaWire

/// Holds the documents of an export in a temporary file until all their field names are known. A
/// second query would read another snapshot. Memory is one chunk and the names. Used by one thread.
///
/// The file is a sequence of chunks, each preceded by its length as a native `Int`.
package final class DocumentSpool {
    /// The number of columns of a spreadsheet.
    private static let nameCountMax = 16_384

    /// The top-level field names, in the order of their first occurrence.
    private var names: [[UInt8]] = [Array("_id".utf8)]
    private var places: [[UInt8]: Int] = [Array("_id".utf8): 0]
    private var nameByteCount = 0
    private let file: TemporaryFile
    private var offset = 0
    private let chunk = OutputBytes()

    package init() throws(TransferError) { file = try TemporaryFile() }

    var fields: [String] { names.map { String(decoding: $0, as: UTF8.self) } }

    func noteFields(of document: UnsafeRawBufferPointer) throws(MessagePackError) {
        var reader = MessagePackReader(document)
        var place = -1
        for _ in 0..<(try reader.readMapHeader()) {
            let name = try reader.readStringBytes()
            try reader.skipValue()
            // Documents mostly have their fields in the same order.
            place += 1
            if place < names.count && names[place].elementsEqual(name) { continue }
            let key = [UInt8](name)
            place = places[key] ?? names.count
            guard place == names.count, !hasTooManyNames else { continue }
            names.append(key)
            places[key] = place
            nameByteCount += key.count
        }
    }

    private var hasTooManyNames: Bool { names.count > Self.nameCountMax || nameByteCount > HeaderRow.byteCountMax / 2 }

    /// Stores a chunk. Only documents that were passed to `noteFields` count for `fields`.
    package func append(_ documents: UnsafeRawBufferPointer) throws(TransferError) {
        guard !hasTooManyNames else {
            throw .unusable(
                "the documents have more than \(Self.nameCountMax) different fields, or \(HeaderRow.byteCountMax >> 21) MiB of "
                    + "field names: choose the columns with --fields, or export to JSON")
        }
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
