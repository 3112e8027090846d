import NexaDocumentModel
import NexaWire

/// The TOON text of an array of documents, written in batches: a decoded value takes many times its MessagePack, and the work has
/// to pause. The text equals that of the whole array.
///
/// An array is a table if all its elements have the fields of the first. So each batch is written after the first document, and
/// a batch that is no table starts everything again as a list. Then each batch follows a null, which rules out a table.
struct ToonDocuments: ~Copyable {
    private static let batchByteCount: Int = 32 << 10
    /// A decoded value with its place in an array and in a table.
    private static let valueByteCount: Int = 64

    /// What follows `documents[N]` on its line.
    private(set) var header: [UInt8] = Array(":".utf8)
    /// The lines of the documents, each after a newline.
    let lines = OutputBytes()
    /// Unicode scalars of `lines`.
    private(set) var characterCount: Int = 0
    /// Characters of the documents as JSON, without separators.
    private(set) var jsonCharacterCount: Int = 0
    private var position: Int = 0
    private var isTable: Bool = true

    /// Writes the next batch of `documents`, which are concatenated maps. True: all are written.
    mutating func writeBatch(of documents: Bytes, limit: Int, _ context: WorkContext) throws(DocumentError) -> Bool {
        guard position < documents.count else { return true }
        var memory = MemoryReservation(context, for: "The TOON text")
        var reader = MessagePackReader(documents)
        var values: [MessagePackValue] = []
        var byteCount = 0
        if isTable {
            values.append(try Self.decode(&reader, &byteCount, &memory))
        } else {
            values.append(.null)
        }
        // A batch is no smaller than the first document, so repeating that at most doubles the work.
        let end = position + max(Self.batchByteCount, reader.position)
        if isTable, position == 0 {
            values.append(values[0])
        } else {
            reader = MessagePackReader(documents, position: position)
        }
        while !reader.isAtEnd, reader.position < end { values.append(try Self.decode(&reader, &byteCount, &memory)) }
        try context.check()
        guard var text = TOONText.write(["documents": .array(values)], byteCountMax: 2 * limit) else {
            throw DocumentError.resultTooLarge(limit)
        }
        let isAppended = text.withUTF8 { append($0) }
        guard isAppended else {
            (isTable, position, characterCount, jsonCharacterCount) = (false, 0, 0, 0)
            lines.removeAll()
            return false
        }
        if lines.byteCount > limit { throw DocumentError.resultTooLarge(limit) }
        for value in values.dropFirst() { jsonCharacterCount += PythonJSON.characterCount(value) }
        position = reader.position
        return reader.isAtEnd
    }

    /// Appends a batch's text without its first element. False: it should have been a table.
    private mutating func append(_ text: UnsafeBufferPointer<UInt8>) -> Bool {
        let newline = UInt8(ascii: "\n")
        let first = text.prefix { $0 != newline }
        header = Array(first.drop { $0 != UInt8(ascii: "]") }.dropFirst())
        if isTable, header.count == 1 { return false }
        let rest = text[(first.endIndex + 1)...].drop { $0 != newline }
        lines.append(Bytes(UnsafeBufferPointer(rebasing: rest)))
        characterCount += Self.characterCount(rest)
        return true
    }

    static func characterCount(_ utf8: some Sequence<UInt8>) -> Int { utf8.reduce(0) { $0 + ($1 & 0xC0 == 0x80 ? 0 : 1) } }

    /// Reserves for the next document and its text, and decodes it.
    private static func decode(
        _ reader: inout MessagePackReader, _ byteCount: inout Int, _ memory: inout MemoryReservation
    ) throws(DocumentError) -> MessagePackValue {
        guard let bytes = try? reader.readRawValue(), let count = try? valueCount(bytes) else { throw invalid }
        byteCount += 3 * bytes.count + valueByteCount * count
        try memory.grow(to: byteCount)
        guard let value = try? MessagePackValue(decoding: bytes) else { throw invalid }
        return value
    }

    private static func valueCount(_ bytes: Bytes) throws(MessagePackError) -> Int {
        var (reader, count) = (MessagePackReader(bytes), 0)
        while !reader.isAtEnd {
            switch reader.nextKind {
            case .map: _ = try reader.readMapHeader()
            case .array: _ = try reader.readArrayHeader()
            default: _ = try reader.readRawValue()
            }
            count += 1
        }
        return count
    }

    private static var invalid: DocumentError { DocumentError(.internal, "A document cannot be decoded for TOON") }
}
