import NexaWire

/// A query without its values, as `pg_stat_statements` normalizes a statement: field names,
/// operators and sort directions remain. Queries that differ only in values, in the length of an
/// array or in the order of a filter's conditions have the same shape.
///
///     {"filter": {"age": {"$gt": ?}, "city": {"$in": ?}}, "sort": {"name": 1}, "limit": ?}
///
/// Whatever is not known to be a name becomes `?`. The size of a shape is bounded whatever that of
/// the query.
package struct NormalizedQuery: Equatable, Sendable {
    package static var byteCountMax: Int { 1_024 }

    /// An object in which null stands for a value.
    private let tree: MessagePackValue

    /// Nil if the request has no filter, sort, pipeline or field. The parts are valid MessagePack,
    /// but need not be a valid query.
    package init?(_ parts: QueryParts) {
        guard parts.filter != nil || parts.sort != nil || parts.pipeline != nil || parts.field != nil else { return nil }
        var walk = ShapeWalk()
        var members: [MessagePackValue.Entry] = []
        func add(_ name: String, _ bytes: UnsafeRawBufferPointer?, as role: ShapeWalk.Role) {
            if let bytes { members.append(.init(name, walk.shape(of: bytes, as: role))) }
        }
        add("field", parts.field, as: .names)
        add("filter", parts.filter, as: .filter)
        add("sort", parts.sort, as: .names)
        add("pipeline", parts.pipeline, as: .pipeline)
        add("hint", parts.hint, as: .names)
        add("skip", parts.skip, as: .value)
        add("limit", parts.limit, as: .value)
        tree = .map(members)
    }

    package var text: String { Self.text(of: tree).truncated(to: Self.byteCountMax) }

    /// The index for its filter and sort, or for the leading `$match` and `$sort` of a pipeline.
    package var advice: IndexAdvice? {
        guard let stages = tree["pipeline"]?.arrayValue else { return IndexAdvice(filter: tree["filter"], sort: tree["sort"]) }
        let matches: [MessagePackValue] = stages.prefix { $0["$match"] != nil }.compactMap { $0["$match"] }
        return IndexAdvice(filter: ["$and": .array(matches)], sort: stages.dropFirst(matches.count).first?["$sort"])
    }

    private static func text(of value: MessagePackValue) -> String {
        switch value {
        case .null: "?"
        case .array(let elements): "[" + elements.map(text).joined(separator: ", ") + "]"
        case .map(let entries):
            "{" + entries.map { JSONText.write($0.key) + ": " + text(of: $0.value) }.joined(separator: ", ") + "}"
        default: JSONText.write(value)
        }
    }
}

/// Reads a query's bytes in place and builds at most `nodeCountMax` nodes of its shape.
private struct ShapeWalk {
    /// What a value means where it stands.
    enum Role {
        /// User data.
        case value
        /// Field names and directions, which are kept.
        case names
        case filter
        /// The branches of `$and`, `$or` or `$nor`.
        case filters
        /// What a filter says about one field: operators, or a value.
        case condition
        case pipeline
        case stage
        /// The argument of `$facet`: pipelines by name.
        case facets
        /// The argument of `$lookup`.
        case lookup
        /// An aggregation expression, in which `"$a.b"` is a field path.
        case expression
    }

    private static let nameByteCountMax: Int = 256
    private var nodeCountLeft: Int = 256

    mutating func shape(of bytes: UnsafeRawBufferPointer, as role: Role) -> MessagePackValue {
        nodeCountLeft -= 1
        guard role != .value, nodeCountLeft >= 0 else { return .null }
        var reader = MessagePackReader(bytes)
        switch (reader.nextKind, role) {
        case (.map, _): return (try? object(&reader, role)) ?? .null
        case (.array, .filters): return (try? array(&reader, of: .filter)) ?? .null
        case (.array, .pipeline): return (try? array(&reader, of: .stage)) ?? .null
        case (.array, .names), (.array, .expression): return (try? array(&reader, of: role)) ?? .null
        case (.int, .names): return (try? reader.readInt64()).map { .int($0) } ?? .null
        case (.string, .names), (.string, .expression):
            guard let text = try? reader.readStringBytes(), role == .names || text.first == UInt8(ascii: "$") else {
                return .null
            }
            return .string(Self.name(text))
        default: return .null
        }
    }

    private static func name(_ bytes: UnsafeRawBufferPointer) -> String {
        String(decoding: bytes.prefix(nameByteCountMax), as: UTF8.self)
    }

    private mutating func array(_ reader: inout MessagePackReader, of role: Role) throws(MessagePackError) -> MessagePackValue {
        var elements: [MessagePackValue] = []
        for _ in 0..<(try reader.readArrayHeader()) where nodeCountLeft > 0 {
            let nodeCountBefore: Int = nodeCountLeft
            let element: MessagePackValue = shape(of: try reader.readRawValue(), as: role)
            let isRepeated: Bool = role == .filter ? elements.contains(element) : element == .null && elements.last == .null
            if isRepeated { nodeCountLeft = nodeCountBefore } else { elements.append(element) }
        }
        return .array(elements)
    }

    private mutating func object(_ reader: inout MessagePackReader, _ role: Role) throws(MessagePackError) -> MessagePackValue {
        var entries: [(name: String, value: MessagePackValue)] = []
        for _ in 0..<(try reader.readMapHeader()) where nodeCountLeft > 0 {
            let name: String = Self.name(try reader.readStringBytes())
            guard let inner = Self.role(of: name, in: role) else { return .null }
            entries.append((name, shape(of: try reader.readRawValue(), as: inner)))
        }
        if role == .filter || role == .condition { entries.sort { $0.name < $1.name } }
        return .map(entries.map { .init($0.name, $0.value) })
    }

    /// The role of an object's member; nil if the member shows that the object is user data.
    private static func role(of name: String, in outer: Role) -> Role? {
        let isOperator: Bool = name.utf8.first == UInt8(ascii: "$")
        return switch (outer, name) {
        case (.filter, "$and"), (.filter, "$or"), (.filter, "$nor"): .filters
        case (.filter, "$expr"): .expression
        case (.filter, _): .condition
        case (.condition, "$elemMatch"): .filter
        case (.condition, "$not"): .condition
        case (.condition, _): isOperator ? .value : nil
        case (.stage, "$match"): .filter
        case (.stage, "$sort"), (.stage, "$unset"), (.stage, "$count"), (.names, _): .names
        case (.stage, "$facet"): .facets
        case (.stage, "$lookup"): .lookup
        case (.stage, "$geoNear"), (.stage, "$textSearch"), (.stage, "$vectorSearch"), (.stage, "$hybridSearch"): .value
        case (.facets, _), (.lookup, "pipeline"): .pipeline
        case (.lookup, "from"), (.lookup, "localField"), (.lookup, "foreignField"), (.lookup, "as"): .names
        case (.expression, "$literal"), (.expression, "$const"), (.lookup, _): .value
        case (.stage, _), (.expression, _): .expression
        case (.value, _), (.filters, _), (.pipeline, _): nil
        }
    }
}
