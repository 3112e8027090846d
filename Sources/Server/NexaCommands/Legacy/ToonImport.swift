/// The documents of an IMPORT_TOON as the list of a BATCH_WRITE, which checks each of them.
///
/// Texts that earlier versions wrote and took are read as those did, where that is not against the specification:
///
///     bare colons in the rows      an export of an earlier version: a string that holds the JSON text of a list or map stands for that
///     vector: "[0.5,1]"            the only form in which a vector could be imported

import NexaDocumentModel
import NexaDocuments
import NexaWire

struct ToonImport {
    let documentCount: Int
    let list = OutputBytes()

    /// Reads `text`. BAD_REQUEST or TOO_LARGE when it holds no documents that can be written together.
    ///
    /// The parsed text is reserved until this returns; `list` is reserved again by the batch that writes it.
    init(_ text: String, byteCountMax: Int, _ context: WorkContext) throws(DocumentError) {
        var memory = MemoryReservation(context, for: "The import", code: .tooLarge)
        let parsedByteCount: Int = Self.parsedByteCount(of: text)
        try memory.grow(to: parsedByteCount)
        let (documents, holdsJSON) = try Self.documents(from: text)
        try context.check()
        guard documents.count <= BatchRequest.itemCountMax else {
            throw DocumentError(.tooLarge, "An import has at most \(BatchRequest.itemCountMax) documents, not \(documents.count)")
        }
        documentCount = documents.count
        list.writeArrayHeader(documents.count)
        for (index, document) in documents.enumerated() {
            if index & 255 == 255 { try context.check() }
            // The list exists twice while it doubles.
            try memory.grow(to: parsedByteCount + 2 * list.byteCount)
            // A column's name stands once in the text and once in each document: the text does not bound them.
            Self.expanded(document, holdsJSON).encode(into: list)
            guard list.byteCount <= byteCountMax else {
                throw DocumentError(
                    .tooLarge, "The documents have more than \(byteCountMax) bytes (max-frame): import them in several parts",
                    details: [.init("limit", .int(Int64(byteCountMax)))])
            }
        }
        if let fault = validate(list.bytes).error {
            throw DocumentError(.badRequest, "Failed to import TOON data: \(fault.message)")
        }
    }

    /// An estimate of the memory of the text and its parsed values. Each value ends at a delimiter or at the end of a line.
    private static func parsedByteCount(of text: String) -> Int {
        // A value is a box of 48 bytes and an entry of 16. A line may also have a key, a map and a line record.
        var byteCount: Int = 2 * text.utf8.count
        for byte: UInt8 in text.utf8 {
            switch byte {
            case UInt8(ascii: ","), UInt8(ascii: "\t"), UInt8(ascii: "|"): byteCount += 64
            case UInt8(ascii: "\n"): byteCount += 208
            default: break
            }
        }
        return byteCount
    }

    /// Which strings may be the JSON text of a list or map.
    private enum JSONFields {
        case none, vector, all
    }

    /// The field `documents`, a list that is the whole text, or the whole map as one document.
    private static func documents(from text: String) throws(DocumentError) -> ([MessagePackValue], JSONFields) {
        let parsed: TOONParser.Result
        do throws(TOONError) {
            parsed = try TOONParser.parse(text, isTolerant: true)
        } catch {
            throw DocumentError(
                .badRequest, "Failed to import TOON data: \(error)", details: [.init("line", .int(Int64(error.line)))])
        }
        let value = parsed.value["documents"] ?? parsed.value
        let documents = value.arrayValue ?? [value]
        for document in documents where document.mapValue == nil {
            throw DocumentError(.badRequest, "Failed to import TOON data: 'documents' is not a list of documents")
        }
        let isExport = parsed.value["collection"] != nil && parsed.value["count"] != nil
        return (documents, parsed.hasBareColons ? .all : isExport ? .none : .vector)
    }

    private static func expanded(_ document: MessagePackValue, _ fields: JSONFields) -> MessagePackValue {
        if fields == .none { return document }
        return .map(
            (document.mapValue ?? []).map { entry in
                let isVector = entry.key.stringValue == "vector"
                guard fields == .all || isVector, let held = held(in: entry.value) else { return entry }
                return isVector && held.arrayValue == nil ? entry : .init(key: entry.key, value: held)
            })
    }

    /// The list or map whose JSON text a string is.
    private static func held(in value: MessagePackValue) -> MessagePackValue? {
        guard let text = value.stringValue, text.first == "[" || text.first == "{", let bytes = try? JSONParser.parse(text) else {
            return nil
        }
        return try? MessagePackValue(decoding: bytes)
    }
}
