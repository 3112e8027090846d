import NexaDocumentModel
import NexaWire

/// Turns the plain result of one request into the map that upstream's clients expect: `database`,
/// `collection`, and the result under their names for it (docs/reference/protocol.md, "Two
/// dialects"). It edits the payload in place, which moves its bytes once.
struct Envelope {
    /// The plain result, and the fields that it becomes after the two names.
    enum Layout {
        /// A document: `document`.
        case document
        /// An id: `document_id`, `message`.
        case id(message: StaticString)
        /// An array, or the page `{documents, next}`: `documents`, `count`, `next?`.
        case rows
        /// An array with nil for each missing document: `documents`, `count` of the others.
        case found
        /// An array: `results`, `count`.
        case results
        /// As `results`, and each `{id, score, document}` becomes `{document_id, similarity, document}`.
        case neighbors
        /// `{ids, count, errors?}`: `document_ids`, `count`, `message`, `errors?`.
        case batch
        /// A map: its own fields.
        case map
    }

    /// The most that the fields around an array take: the header, its key, and `count`.
    static let listByteCountMax: Int = 1 + 10 + 6 + 9

    let layout: Layout
    let names: CollectionNames
    /// The handler turns a result that exceeds `max-frame` into a stream.
    let streamsWhenLarge: Bool

    /// What `database` and `collection` take.
    var nameByteCount: Int {
        func encoded(_ count: Int) -> Int { count + (count < 32 ? 1 : count < 256 ? 2 : 3) }
        return 9 + encoded(names.database.utf8.count) + 11 + encoded(names.collection.utf8.count)
    }

    /// Whether `max-frame` bounds the wrapped result.
    var isList: Bool {
        switch layout {
        case .rows, .found, .results, .neighbors: true
        case .document, .id, .batch, .map: false
        }
    }

    /// Wraps the payload from `start` to the end of `output`. Rows that are empty get
    /// `unreturnedCount` as their `count`.
    func wrap(from start: Int, unreturnedCount: Int, in output: OutputBytes) {
        // It does not survive the first edit.
        var plain = MessagePackReader(Bytes(rebasing: output.bytes[start...]))
        do throws(MessagePackError) {
            switch layout {
            case .document: begin(fieldCount: 1, "document", replacing: start..<start, output)
            case .id(let message):
                begin(fieldCount: 2, "document_id", replacing: start..<start, output)
                output.writeString("message")
                output.writeString(message)
            case .rows where plain.nextKind == .map: try wrapPage(&plain, at: start, unreturnedCount, output)
            case .rows:
                let count: Int = try plain.readArrayHeader()
                wrapList("documents", count: count == 0 ? unreturnedCount : count, at: start, output)
            case .found: wrapList("documents", count: try Self.presentCount(&plain), at: start, output)
            case .results: wrapList("results", count: try plain.readArrayHeader(), at: start, output)
            case .neighbors: try wrapNeighbors(&plain, at: start, output)
            case .batch: try wrapBatch(&plain, at: start, output)
            case .map:
                let count: Int = try plain.readMapHeader()
                output.replace(start..<start + plain.position) { writeHead(fieldCount: count, output) }
            }
        } catch {
            preconditionFailure("a handler's response has the layout of its request: \(error)")
        }
    }

    private func wrapList(_ key: StaticString, count: Int, at start: Int, _ output: OutputBytes) {
        begin(fieldCount: 2, key, replacing: start..<start, output)
        output.writeString("count")
        output.writeInt(count)
    }

    private func wrapPage(
        _ plain: inout MessagePackReader, at start: Int, _ unreturnedCount: Int, _ output: OutputBytes
    ) throws(MessagePackError) {
        _ = try plain.readMapHeader()
        try plain.skipValue()
        let head: Range<Int> = start..<start + plain.position
        let count: Int = try plain.readArrayHeader()
        for _ in 0..<count { try plain.skipValue() }
        let end: Int = start + plain.position
        output.replace(end..<end) {
            output.writeString("count")
            output.writeInt(count == 0 ? unreturnedCount : count)
        }
        begin(fieldCount: 3, "documents", replacing: head, output)
    }

    private func wrapBatch(_ plain: inout MessagePackReader, at start: Int, _ output: OutputBytes) throws(MessagePackError) {
        let fieldCount: Int = try plain.readMapHeader()
        try plain.skipValue()
        let head: Range<Int> = start..<start + plain.position
        // The ids, and the name `count`.
        for _ in 0..<2 { try plain.skipValue() }
        let count: UInt64 = try plain.readUInt64()
        let end: Int = start + plain.position
        output.replace(end..<end) {
            output.writeString("message")
            output.writeString("Inserted \(count) documents")
        }
        begin(fieldCount: fieldCount + 1, "document_ids", replacing: head, output)
    }

    /// Copies the results, because an edit of each would move all that follow it.
    private func wrapNeighbors(_ plain: inout MessagePackReader, at start: Int, _ output: OutputBytes) throws(MessagePackError) {
        let count: Int = try plain.readArrayHeader()
        let copy: [UInt8] = Array(output.bytes[start...])
        output.truncate(to: start)
        try copy.span.withUnsafeBytes { bytes throws(MessagePackError) in
            var reader = MessagePackReader(bytes)
            try Self.copyNeighbors(&reader, to: output)
        }
        wrapList("results", count: count, at: start, output)
    }

    /// Copies an array of results, or of such arrays for a search with several vectors.
    private static func copyNeighbors(_ plain: inout MessagePackReader, to output: OutputBytes) throws(MessagePackError) {
        func copyField(as name: StaticString, _ plain: inout MessagePackReader) throws(MessagePackError) {
            try plain.skipValue()
            output.writeString(name)
            output.append(try plain.readRawValue())
        }
        let count: Int = try plain.readArrayHeader()
        output.writeArrayHeader(count)
        for _ in 0..<count {
            guard plain.nextKind == .map else {
                try copyNeighbors(&plain, to: output)
                continue
            }
            output.writeMapHeader(try plain.readMapHeader())
            try copyField(as: "document_id", &plain)
            try copyField(as: "similarity", &plain)
            try copyField(as: "document", &plain)
        }
    }

    /// The elements of an array that are not nil.
    private static func presentCount(_ plain: inout MessagePackReader) throws(MessagePackError) -> Int {
        var count: Int = 0
        for _ in 0..<(try plain.readArrayHeader()) {
            if plain.nextKind == .map { count += 1 }
            try plain.skipValue()
        }
        return count
    }

    /// Puts the names and the key of the first of `fieldCount` more fields in place of `range`.
    private func begin(fieldCount: Int, _ key: StaticString, replacing range: Range<Int>, _ output: OutputBytes) {
        output.replace(range) {
            writeHead(fieldCount: fieldCount, output)
            output.writeString(key)
        }
    }

    private func writeHead(fieldCount: Int, _ output: OutputBytes) {
        output.writeMapHeader(2 + fieldCount)
        output.writeString("database")
        output.writeString(names.database)
        output.writeString("collection")
        output.writeString(names.collection)
    }
}
