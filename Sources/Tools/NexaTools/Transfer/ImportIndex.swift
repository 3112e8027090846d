import ArgumentParser
import NexaBlockingClient
import NexaDocumentModel
import NexaDocuments
import NexaTextIndex
import NexaTransfer
import NexaVectorIndex
import NexaWire

/// An index that is created after all documents are imported: `email`, or several fields, `a,-b`.
struct ImportIndex: ExpressibleByArgument {
    /// The interval at which the node reports its progress.
    private static let waitMilliseconds: Int64 = 1_000

    /// Names the index in messages.
    let text: String
    /// The fields of CREATE_INDEX that define it.
    private let definition: [MessagePackValue.Entry]

    init?(argument: String) {
        let fields = argument.split(separator: ",", omittingEmptySubsequences: false)
        let keys = fields.map { field -> (name: Substring, isDescending: Bool) in
            field.first == "-" ? (field.dropFirst(), true) : (field, false)
        }
        guard keys.allSatisfy({ !$0.name.isEmpty }) else { return nil }
        text = argument
        definition = [.init("keys", .array(keys.map { .array([.string(String($0.name)), .int($0.isDescending ? -1 : 1)]) }))]
    }

    init(_ name: String, request: [MessagePackValue.Entry]) {
        text = printable(name, characterCountMax: 100)
        definition = request
    }

    /// The index of an option, on the names that the columns have in the file.
    func resolved(among columns: [String]) throws -> ImportIndex {
        func resolve(_ keys: MessagePackValue) throws -> MessagePackValue {
            if let name = keys.stringValue { return .string(try columnName(name, among: columns, option: "index '\(text)'")) }
            return try keys.arrayValue.map { .array(try $0.map(resolve)) } ?? keys
        }
        return ImportIndex(text, request: try definition.map { $0.key == "keys" ? .init("keys", try resolve($0.value)) : $0 })
    }

    /// The filter of a partial index, or null.
    var filter: MessagePackValue { MessagePackValue.map(definition)["filters"] ?? .null }

    var isGeospatial: Bool {
        MessagePackValue.map(definition)["keys"]?.arrayValue?.contains { $0.arrayValue?.last == .string(GeoKey.kind) } ?? false
    }

    var isTTL: Bool { MessagePackValue.map(definition)["expire_after"] != nil }

    /// Why a TTL index of a dump is not restored; nil if it is. MongoDB expires only dates, and
    /// NexaDB also ISO 8601 strings. Costs a scan of the collection.
    func expiryObjection(_ database: String, _ collection: String, over connection: FailoverConnection) throws(ClientError)
        -> String?
    {
        guard let field = MessagePackValue.map(definition)["keys"]?.arrayValue?.first?.arrayValue?.first else { return nil }
        // Every such string begins with its year.
        let hasText: MessagePackValue = .map([.init(key: field, value: ["$regex": #"^\s*[-+]?[0-9]{4}"#])])
        let request: MessagePackValue = [
            "database": .string(database), "collection": .string(collection), "read_concern": "local",
            "filters": filter == .null ? hasText : ["$and": [hasText, filter]],
        ]
        let count: Int64 = try connection.request(.count, request).payload["count"]?.intValue ?? 0
        guard count > 0 else { return nil }
        return "it would expire \(Console.counted(count, "document")) that MongoDB keeps, because their time is a string"
    }

    /// The fields of the index that none of a table's columns fills.
    func fields(missingFrom columns: [String]) -> [String] {
        let keys: MessagePackValue? = MessagePackValue.map(definition)["keys"]
        let fields: [String] =
            keys?.stringValue.map { [$0] } ?? keys?.arrayValue?.compactMap { $0.arrayValue?.first?.stringValue } ?? []
        return fields.filter { field in
            !(columns + ["_id", "_created_at", "_updated_at"]).contains { column in
                let (own, other): ([Substring], [Substring]) = (Self.names(field), Self.names(column))
                return !other.isEmpty && (own.starts(with: other) || other.starts(with: own))
            }
        }
    }

    /// The parts of a path without array indexes, which an index may leave out.
    private static func names(_ path: String) -> [Substring] {
        path.split(separator: ".").enumerated().filter { $0.offset == 0 || Int($0.element) == nil }.map(\.element)
    }

    /// Why the node will refuse the definition; nil if it is valid.
    var objection: String? {
        let fields = MessagePackValue.map(definition)
        let keys = OutputBytes()
        let more = OutputBytes()
        fields["keys"]?.encode(into: keys)
        (fields["vector"] ?? fields["filters"])?.encode(into: more)
        defer { withExtendedLifetime((keys, more)) {} }
        do throws(DocumentError) {
            if let text: MessagePackValue = fields["text"] {
                _ = try TextIndexDefinition(keys: fields["keys"] ?? .null, text: text, name: fields["name"]?.stringValue)
            } else if fields["vector"] == nil {
                _ = try IndexDefinition(
                    keys: keys.bytes, name: fields["name"]?.stringValue, filter: more.bytes,
                    expireAfter: fields["expire_after"]?.intValue,
                    collation: try Collation(fields["collation"] ?? ["locale": "simple"]))
            } else {
                let request = try VectorIndexRequest(keys: keys.bytes, options: more.bytes)
                // The documents declare the dimensions of the field `vector`.
                if request.dimensions != nil || text != "vector" { _ = try request.definition(name: nil, for: nil) }
            }
        } catch {
            return error.message
        }
        return nil
    }

    /// Waits until the index is built, and shows the progress in `line`.
    func build(
        _ database: String, _ collection: String, over connection: FailoverConnection, _ line: ProgressLine
    ) throws(ClientError) {
        let begin = ContinuousClock.now
        let request: [MessagePackValue.Entry] = [
            .init("database", .string(database)), .init("collection", .string(collection)),
            .init("timeout_ms", .int(Self.waitMilliseconds)),
        ]
        while true {
            let reply = try connection.request(.createIndex, .map(request + definition))
            // DUPLICATE, for a unique index, is a response and not an error.
            guard reply.type == .success else { throw .refused(Refusal(payload: reply.payload)) }
            let index = reply.payload
            guard index["state"] == "building" else { return }
            let count = UInt64(index["documents_done"]?.intValue ?? 0)
            line.show(
                at: (.now - begin) / .seconds(1), share: nil, text: "index \(text): \(Console.counted(count, "document"))")
        }
    }
}

/// A vector index that is created after all documents are imported: `embedding`, `embedding:l2` or `embedding:l2:768`.
struct ImportVectorIndex: ExpressibleByArgument {
    let field: String
    private let metric: String?
    private let dimensions: Int?

    init?(argument: String) {
        let parts = argument.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
        guard !parts[0].isEmpty, parts.count <= 3, !parts.dropFirst().contains("") else { return nil }
        field = parts[0]
        metric = parts.count > 1 ? parts[1] : nil
        dimensions = parts.count > 2 ? Int(parts[2]) : nil
        if parts.count > 2 && dimensions == nil { return nil }
    }

    /// - Parameter dimensions: Those of the vectors in the file, if they are known.
    func index(dimensions known: Int?) -> ImportIndex {
        var options: [MessagePackValue.Entry] = []
        if let metric { options.append(.init("metric", .string(metric))) }
        if let dimensions = dimensions ?? known { options.append(.init("dimensions", .int(Int64(dimensions)))) }
        return ImportIndex(field, request: [.init("keys", .string(field)), .init("vector", .map(options))])
    }
}
