import Glibc
import NexaWire

/// The indexes and options of a collection, which `mongodump` writes to NAME.metadata.json beside NAME.bson.
package struct DumpMetadata {
    package struct Index {
        package let name: String
        /// The fields of its CREATE_INDEX request.
        package let request: [MessagePackValue.Entry]
    }

    private static let byteCountMax = 16 << 20
    /// Options of an index that do not change what it contains or enforces.
    private static let ignoredOptions: Set<String> = [
        "v", "ns", "name", "key", "background", "dropDups", "storageEngine", "safe", "2dsphereIndexVersion",
        "coarsestIndexedLevel",
        "finestIndexedLevel",
    ]

    package private(set) var indexes: [Index] = []
    /// The fields of the ALTER_COLLECTION that sets the validator; nil if the collection has none.
    package private(set) var validation: MessagePackValue?
    /// What has no counterpart here, each with the reason.
    package private(set) var omissions: [String] = []

    /// The names that the metadata of a dump may have.
    package static func paths(beside dump: String) -> [String] {
        let name = ImportFormat.uncompressedName(dump)
        guard name.lowercased().hasSuffix(".bson") else { return [] }
        return ["", ".gz", ".zst"].map { name.dropLast(5) + ".metadata.json" + $0 }
    }

    /// Reads the metadata of a dump; nil if there is no such file.
    package static func read(beside dump: String) throws(TransferError) -> DumpMetadata? {
        guard let path = paths(beside: dump).first(where: { access($0, F_OK) == 0 }) else { return nil }
        let window = try InputWindow(path: path)
        try window.fill(to: byteCountMax)
        let bytes = OutputBytes()
        guard window.isAtEnd, (try? JSONParser.parse(window.bytes, into: bytes)) != nil,
            let metadata = (try? MessagePackValue(decoding: bytes.bytes)).flatMap({ DumpMetadata($0) })
        else { throw .unusable("\(path) is not the metadata of mongodump; --no-index-restore imports the documents without it") }
        return metadata
    }

    private init?(_ metadata: MessagePackValue) {
        guard metadata["indexes"] != nil || metadata["options"] != nil,
            let specifications = (metadata["indexes"] ?? .array([])).arrayValue
        else { return nil }
        let options: MessagePackValue = metadata["options"] ?? [:]
        if let validator = options["validator"], validator != [:] {
            let level: MessagePackValue = options["validationLevel"] ?? "strict"
            if level == "off" || options["validationAction"] == "warn" {
                omissions.append("validator: it rejects nothing (validationLevel 'off' or validationAction 'warn')")
            } else {
                validation = ["validator": validator, "validation_level": level]
            }
        }
        // The last two only tune MongoDB's storage.
        let handled: [MessagePackValue] = [
            "validator", "validationLevel", "validationAction", "storageEngine", "indexOptionDefaults",
        ]
        for option in options.mapValue ?? [] where option.value != false && !handled.contains(option.key) {
            omissions.append("collection option '\(Self.shown(option.key))': not supported")
        }
        for specification in specifications {
            guard let name = specification["name"]?.stringValue, let keys = specification["key"]?.mapValue else { return nil }
            // Documents are stored in the order of `_id`.
            if keys.count == 1, keys[0].key == "_id", Self.number(keys[0].value) != nil { continue }
            do throws(RecordProblem) {
                let request: [MessagePackValue.Entry] =
                    keys.contains { $0.value == "text" }
                    ? try Self.textIndex(specification, keys)
                    : [.init("keys", try Self.keys(keys))] + (try Self.options(specification))
                indexes.append(Index(name: name, request: [.init("name", .string(name))] + request))
            } catch {
                omissions.append("index '\(Self.shown(.string(name)))': \(error.reason)")
            }
        }
    }

    private static func keys(_ keys: [MessagePackValue.Entry]) throws(RecordProblem) -> MessagePackValue {
        var pairs: [MessagePackValue] = []
        for key in keys {
            if key.key.stringValue?.hasSuffix("$**") ?? false { throw RecordProblem("wildcard indexes are not supported") }
            if key.value == "2dsphere" {
                pairs.append(.array([key.key, key.value]))
                continue
            }
            guard let direction = number(key.value) else { throw RecordProblem("\(shown(key.value)) indexes are not supported") }
            pairs.append(.array([key.key, .int(direction < 0 ? -1 : 1)]))
        }
        return .array(pairs)
    }

    /// MongoDB lists a text index with the key `{_fts: "text", _ftsx: 1}` and its fields in
    /// `weights`.
    private static func textIndex(
        _ specification: MessagePackValue, _ keys: [MessagePackValue.Entry]
    ) throws(RecordProblem) -> [MessagePackValue.Entry] {
        guard keys.allSatisfy({ $0.key == "_fts" || $0.key == "_ftsx" }) else {
            throw RecordProblem("compound text indexes are not supported")
        }
        var weights: [MessagePackValue.Entry] = []
        for field in specification["weights"]?.mapValue ?? [] {
            if field.key.stringValue?.hasSuffix("$**") ?? false { throw RecordProblem("wildcard indexes are not supported") }
            guard let weight = number(field.value).flatMap({ Int64(exactly: $0.rounded(.towardZero)) }) else {
                throw RecordProblem("the weight of '\(shown(field.key))' is not a number")
            }
            weights.append(.init(key: field.key, value: .int(weight)))
        }
        guard !weights.isEmpty else { throw RecordProblem("the text index lists no fields in its weights") }
        // Every text index is sparse. The language of single documents (`language_override`) is
        // ignored.
        let handled: [MessagePackValue] = ["weights", "default_language", "language_override", "textIndexVersion", "sparse"]
        let others = try options(.map((specification.mapValue ?? []).filter { !handled.contains($0.key) }))
        if others.contains(where: { $0.value != false }) {
            throw RecordProblem("partial and unique text indexes are not supported")
        }
        return [
            .init("keys", .map(weights.map { .init(key: $0.key, value: "text") })),
            .init("text", ["language": specification["default_language"] ?? "english", "weights": .map(weights)]),
        ]
    }

    private static func options(_ specification: MessagePackValue) throws(RecordProblem) -> [MessagePackValue.Entry] {
        var options: [MessagePackValue.Entry] = []
        for option in specification.mapValue ?? [] {
            // Old versions of MongoDB store flags as they were given, also as numbers.
            let isSet = option.value != false && option.value != .null && number(option.value) != 0
            switch option.key.stringValue ?? "" {
            case let name where ignoredOptions.contains(name): break
            case "unique": options.append(.init("unique", .bool(isSet)))
            case "sparse": options.append(.init("sparse", .bool(isSet)))
            case "partialFilterExpression": options.append(.init("filters", option.value))
            case "expireAfterSeconds":
                guard let seconds = number(option.value).flatMap({ Int64(exactly: $0.rounded(.towardZero)) }) else {
                    throw RecordProblem("its expireAfterSeconds is not a number")
                }
                options.append(.init("expire_after", .int(seconds)))
            // A hidden index still enforces `unique` and expires documents.
            case "hidden": break
            case "collation" where option.value["locale"] == "simple": break
            // A TTL index takes none here. Unless it is unique or partial, that changes no result.
            case "collation"
            where specification["expireAfterSeconds"] != nil && (specification["unique"] ?? false) == false
                && specification["partialFilterExpression"] == nil:
                break
            // `version` is that of MongoDB's ICU.
            case "collation":
                options.append(.init("collation", .map((option.value.mapValue ?? []).filter { $0.key != "version" })))
            default: if isSet { throw RecordProblem("the option '\(shown(option.key))' is not supported") }
            }
        }
        return options
    }

    private static func number(_ value: MessagePackValue) -> Double? {
        guard case .ext(ExtensionType.decimal, let body) = value else { return value.doubleValue }
        return body.withUnsafeBytes { Decimal128(body: $0) }.flatMap { Double($0.text) }
    }

    private static func shown(_ value: MessagePackValue) -> String {
        printable(value.stringValue ?? JSONText.write(value), characterCountMax: 100)
    }
}
