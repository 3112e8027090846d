import NexaWire

/// Decides from the first map of a file whether the maps are documents, or contain them, or are mixed with other data.
struct JSONOrigin {
    private struct Member {
        let name: String
        let value: UnsafeRawBufferPointer
    }

    /// The reason why the maps are not documents, with advice; nil: they are.
    private(set) var objection: String?
    /// The same if the file has only this map.
    private(set) var objectionToOne: String?
    /// A remark about another possible meaning of a file with only this map.
    private(set) var noteOnOne: String?

    /// Names of other fields that web services return with the list of results.
    private static let envelopeNames: Set<String> = [
        "count", "cursor", "has_more", "hasMore", "limit", "links", "_links", "meta", "metadata", "next", "next_page",
        "nextPageToken", "object", "offset", "ok", "page", "page_size", "pageSize", "pagination", "per_page", "prev", "previous",
        "skip", "status", "success", "total", "total_count", "total_pages", "totalCount", "Count", "ScannedCount",
        "LastEvaluatedKey", "@odata.context", "@odata.count", "@odata.nextLink",
    ]

    /// `value`: the first value, in MessagePack. `isLine`: by its format, each line of the file is a document.
    init(_ value: UnsafeRawBufferPointer, isLine: Bool) {
        let members = Self.members(value)
        let names = Set(members.map(\.name))
        if members.count == 1, let first = members.first, Self.isAction(first) {
            objection =
                "it is in Elasticsearch's bulk format, where lines like {\"\(first.name)\": ...} are actions, no documents. "
                + "Take them out first; where each has a document behind it: awk 'NR % 2 == 0'"
        } else if names.isSuperset(of: ["_index", "_source"]) {
            objection = Self.advice("its objects are Elasticsearch hits", "_source")
        } else if names == ["Item"], let first = members.first, Self.isTyped(first.value) {
            objection = Self.advice("it is an export of DynamoDB, with values in objects like {\"S\": \"text\"}", "Item")
        } else if names.contains("_id") {
            return
        } else if let (what, path) = Self.listHolder(members, names) {
            if let what, !isLine {
                objectionToOne = Self.advice(what, path)
            } else {
                noteOnOne =
                    "it is one document; --\(isLine ? "format json --" : "")records \(path) imports the objects in its array"
            }
        } else if members.count > 1 && members.allSatisfy({ MessagePackReader($0.value).nextKind == .map }) {
            noteOnOne = "it is one document whose fields are all objects; if those are the documents, write them as an array"
        }
    }

    private static func advice(_ what: String, _ path: String) -> String {
        "\(what): --records \(path) imports the documents in it, --records . the object itself"
    }

    /// The kind of file that consists of this one map, and the path to the documents in it. `what` nil: it may also be a
    /// document that has a list.
    private static func listHolder(_ members: [Member], _ names: Set<String>) -> (what: String?, path: String)? {
        if let hits = members.first(where: { $0.name == "hits" }),
            let inner = Self.members(hits.value).first(where: { $0.name == "hits" }), firstOfMaps(inner.value) != nil
        {
            return ("it is an Elasticsearch response", "hits.hits._source")
        }
        let lists = members.compactMap { member in firstOfMaps(member.value).map { (name: member.name, first: $0) } }
        guard lists.count == 1, let list = lists.first else { return nil }
        let others = names.subtracting([list.name])
        if list.name == "rows" && !others.isDisjoint(with: ["total_rows", "offset"]) {
            let holdsDocuments = Self.members(list.first).contains { $0.name == "doc" }
            let what = "it is a CouchDB response" + (holdsDocuments ? "" : ", which has documents with include_docs=true only")
            return (what, holdsDocuments ? "rows.doc" : "rows")
        }
        return (others.isSubset(of: envelopeNames) ? "it is one object around the array '\(list.name)'" : nil, list.name)
    }

    // MARK: Reading

    private static func members(_ map: UnsafeRawBufferPointer) -> [Member] {
        var reader = MessagePackReader(map)
        guard reader.nextKind == .map, let count = try? reader.readMapHeader() else { return [] }
        // No known format has more members.
        return (0..<min(count, 30)).compactMap { _ in
            guard let name = try? reader.readString(), let value = try? reader.readRawValue() else { return nil }
            return Member(name: name, value: value)
        }
    }

    /// The first element of a list of maps.
    private static func firstOfMaps(_ value: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        var reader = MessagePackReader(value)
        guard reader.nextKind == .array, let count = try? reader.readArrayHeader(), count > 0, reader.nextKind == .map else {
            return nil
        }
        return try? reader.readRawValue()
    }

    /// Whether each value in a map is itself a map from a type to a value.
    private static func isTyped(_ map: UnsafeRawBufferPointer) -> Bool {
        let types: Set<String> = ["S", "N", "B", "BOOL", "NULL", "M", "L", "SS", "NS", "BS"]
        let values = members(map)
        return !values.isEmpty
            && values.allSatisfy { value in
                let inner = members(value.value)
                return inner.count == 1 && types.contains(inner[0].name)
            }
    }

    /// Whether a member is an action of Elasticsearch's bulk format.
    private static func isAction(_ member: Member) -> Bool {
        let others: Set<String> = ["routing", "version", "version_type", "pipeline", "retry_on_conflict"]
        return ["index", "create", "update", "delete"].contains(member.name) && MessagePackReader(member.value).nextKind == .map
            && members(member.value).allSatisfy { $0.name.hasPrefix("_") || others.contains($0.name) }
    }
}
