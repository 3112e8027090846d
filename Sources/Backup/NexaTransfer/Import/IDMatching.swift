import NexaBlockingClient
import NexaWire

/// Types of `_id`. The raw values are stored in state files.
struct IDTypes: OptionSet, Equatable, Sendable {
    let rawValue: UInt8

    static let integer = IDTypes(rawValue: 1)
    static let string = IDTypes(rawValue: 2)
    static let uuid = IDTypes(rawValue: 4)
    static let objectID = IDTypes(rawValue: 8)
    /// Any of the types of `DocumentKey.hasFormat2`.
    static let format2 = IDTypes(rawValue: 16)

    static func of(_ id: DocumentKey) -> IDTypes {
        switch id.value {
        case .string: .string
        // A fraction may hide an integer from `storedTypes`.
        case .double, .ext(ExtensionType.decimal, _): [.integer, .format2]
        case _ where id.hasFormat2: .format2
        case .ext(let type, _): type == ExtensionType.uuid ? .uuid : .objectID
        default: .integer
        }
    }
}

/// Finds the stored document of a record whose file format cannot show the type of its id.
///
/// The counterpart of an integer, a UUID or an ObjectId is its text, and the reverse. A record
/// takes the counterpart of its id if no document has the id and one has the counterpart. Only the
/// types that the collection had before the import count, so an export with both `7` and `"7"` is
/// restored into an empty collection as two documents.
struct IDMatching {
    typealias Candidate = (index: Int, id: DocumentKey, counterpart: DocumentKey)

    private static let lookupCountMax = 1_000
    /// In sort order. No counterpart is a string that sorts before "-".
    private static let smallestIDs: [MessagePackValue] = [
        .double(-.infinity), "-", [:], TypedValue.uuid(Array(repeating: 0, count: 16)).value,
        TypedValue.objectID(Array(repeating: 0, count: 12)).value, .ext(ExtensionType.binary, [0]),
    ]

    let plan: ImportPlan

    /// The types of stored ids that a record's id may stand for.
    var lostTypes: IDTypes {
        if plan.hasExactIDs { return [] }
        switch plan.input.kind {
        case .csv, .tsv, .npy, .fvecs: return [.integer, .string, .uuid, .objectID, .format2]
        // A cell shows whether it is a number or a string.
        case .xlsx: return [.uuid, .objectID, .format2]
        case .jsonl, .json, .geojson, .msgpack, .bson: return []
        }
    }

    /// The record `index` as a candidate, if the id of its document has a counterpart of one of these
    /// types. Does not allocate if all ids, stored and imported, have the same type.
    static func candidate(_ index: Int, document: UnsafeRawBufferPointer, among types: IDTypes) -> Candidate? {
        guard !types.isEmpty, let id = RecordEncoder.find("_id", in: document),
            MessagePackReader(id).nextKind == .string ? types != .string : types.contains(.string), let key = DocumentKey(id: id)
        else { return nil }
        return counterpart(of: key, among: types).map { (index, key, $0) }
    }

    private static func counterpart(of key: DocumentKey, among types: IDTypes) -> DocumentKey? {
        guard case .string(let text) = key.value else { return key.hasFormat2 ? nil : DocumentKey(bytes: key.description.utf8) }
        if types.contains(.integer), let number = Int128(text), String(number) == text {
            if let signed = Int64(exactly: number) { return DocumentKey(.int(signed)) }
            if let unsigned = UInt64(exactly: number) { return DocumentKey(.uint(unsigned)) }
        }
        if types.contains(.integer), text.utf8.contains(UInt8(ascii: ".")),
            let fraction = Double(text).flatMap({ DocumentKey(.double($0)) }), fraction.description == text
        {
            return fraction
        }
        if types.contains(.objectID), let id = TypedValue(objectID: text) { return DocumentKey(id.value) }
        if types.contains(.uuid), let id = TypedValue(uuid: text), id.text == text.lowercased() { return DocumentKey(id.value) }
        return nil
    }

    // MARK: Requests

    /// The `lostTypes` that the collection's ids have. Reads at most one key for each: it
    /// asks for the next id of any type, because a range within one type may scan the other types.
    func storedTypes(_ connection: ClientConnection) throws(ClientError) -> IDTypes {
        var (stored, reached): (IDTypes, [UInt8]) = ([], [])
        for bound in Self.smallestIDs.compactMap({ DocumentKey($0) }) where reached.lexicographicallyPrecedes(bound.bytes) {
            guard let next = try ids(bound.filter("$gte"), limit: 1, connection).first else { break }
            stored.insert(.of(next))
            reached = next.bytes
        }
        return stored.intersection(lostTypes)
    }

    /// The counterparts to use in place of the ids, by the index of the record.
    func matches(_ candidates: [Candidate], _ connection: ClientConnection) throws(ClientError) -> [Int: DocumentKey] {
        var matches: [Int: DocumentKey] = [:]
        for start in stride(from: 0, to: candidates.count, by: Self.lookupCountMax) {
            let some = candidates[start...].prefix(Self.lookupCountMax)
            let wanted = some.flatMap { [$0.id.value, $0.counterpart.value] }
            let stored = try ids(["_id": ["$in": .array(wanted)]], limit: wanted.count, connection)
            for each in some where stored.contains(each.counterpart) && !stored.contains(each.id) {
                matches[each.index] = each.counterpart
            }
        }
        return matches
    }

    private func ids(_ filter: MessagePackValue, limit: Int, _ connection: ClientConnection) throws(ClientError)
        -> Set<DocumentKey>
    {
        let query: MessagePackValue = [
            "database": .string(plan.database), "collection": .string(plan.collection), "filters": filter,
            "projection": ["_id"], "limit": .int(Int64(limit)),
        ]
        let documents = try connection.request(.query, query).payload.arrayValue ?? []
        return Set(documents.compactMap { $0["_id"].flatMap { DocumentKey($0) } })
    }
}
