/// The options of a query, from the URL or a body, and their translation into fields of the node's request.

import HTTPTypes
import NexaWire

struct QueryDescription {
    /// MessagePack values.
    var filter: [UInt8]?
    var sort: [UInt8]?
    var projection: [UInt8]?
    var collation: [UInt8]?
    var limit: Int?
    var skip = 0
    var cursor: PageCursor?
    private(set) var order = PageOrder.ascending
    var includesVector = true
    var showsRevision = false
    /// The name of the index to use, or `none`.
    var hint: String?

    /// Documents on a page if the request has no `limit`.
    static let limitDefault = 100

    /// `?filter=&sort=&fields=&limit=&skip=&cursor=`, with the names that other gateways use for the same.
    init(_ parameters: QueryParameters) throws(Problem) {
        if let text = parameters.first("filter", "query", "filters") {
            filter = try RequestJSON.parse(parameter: text)
        }
        if let text = parameters.first("sort") {
            // JSON, or the short form: field,-field
            sort =
                text.text.first == "{" || text.text.first == "["
                ? try RequestJSON.parse(parameter: text) : Self.sort(text.text)
        }
        if let text = parameters.first("fields", "projection") {
            projection =
                text.text.first == "{" || text.text.first == "["
                ? try RequestJSON.parse(parameter: text) : Self.list(text.text)
        }
        if let text = parameters.first("collation") { collation = try RequestJSON.parse(parameter: text) }
        limit = try parameters.count("limit")
        skip = try parameters.count(parameters.text("skip") == nil ? "offset" : "skip") ?? 0
        try take(cursor: parameters.text("cursor"))
        includesVector = try parameters.flag("include_vector") ?? true
        showsRevision = try parameters.flag("rev") ?? false
        hint = parameters.text("hint")
        try settle()
    }

    /// Reads the body of POST /collections/{c}/query. Parameters in the URL apply too, and must agree with it.
    init(_ map: RequestMap, _ parameters: QueryParameters) throws(Problem) {
        try self.init(parameters)
        let filters = [filter, map.value("filter")].compactMap(\.self)
        // An empty filter is one byte, and drops no condition.
        let conditions = Set(filters.filter { $0.count > 1 })
        guard conditions.count <= 1 else { throw RequestMap.conflict("filter", "filter") }
        filter = conditions.first ?? filters.last
        sort = try RequestMap.agreed("sort", Self.value(map.value("sort"), short: Self.sort), sort)
        projection = try RequestMap.agreed("fields", Self.value(map.value("fields"), short: Self.list), projection)
        collation = try RequestMap.agreed("collation", map.value("collation"), collation)
        limit = try RequestMap.agreed("limit", map.count("limit"), limit)
        skip = try RequestMap.agreed("skip", map.count("skip"), skip > 0 ? skip : nil) ?? 0
        hint = try RequestMap.agreed("hint", map.text("hint"), hint)
        includesVector =
            try RequestMap.agreed("include_vector", map.flag("include_vector"), parameters.flag("include_vector")) ?? true
        showsRevision = try RequestMap.agreed("rev", map.flag("rev"), parameters.flag("rev")) ?? false
        try take(cursor: RequestMap.agreed("cursor", map.text("cursor"), parameters.text("cursor")))
        try settle()
    }

    /// Checks that the cursor fits the sort: one with a key needs the order of keys, one with a token any other order.
    private mutating func settle() throws(Problem) {
        // With a collation, a condition on `_id` does not follow the order of keys.
        let cutsID: Bool = projection.flatMap { try? MessagePackValue(decoding: $0) }?.projectsPartOfID ?? false
        order = collation == nil && !cutsID ? PageOrder(sort, filter: filter) : .other
        switch cursor {
        case .behind where order == .other, .page where order != .other: throw Self.strangeCursor
        default: break
        }
    }

    private static var strangeCursor: Problem { QueryParameters.bad("cursor", "belongs to a query with another filter or sort") }

    /// An error of the node about the field `page`, which clients of this gateway know as `cursor`.
    static func renamed(_ problem: Problem) -> Problem {
        problem.code == ErrorCode.badRequest.rawValue && problem.details.contains { $0.key == "field" && $0.value == "page" }
            ? strangeCursor : problem
    }

    private mutating func take(cursor text: String?) throws(Problem) {
        guard let text else { return }
        guard let cursor = PageCursor(text) else { throw QueryParameters.bad("cursor", "must be the next_cursor of a response") }
        self.cursor = cursor
    }

    /// Adds the fields to a request. `limit` and `projection` are used instead of the query's own values.
    func add(to request: inout NodeRequest, limit: Int?, projection: [UInt8]?) {
        var skip = skip
        switch cursor {
        case .behind(let key):
            // The documents to skip lie before the first page.
            skip = 0
            request.add("filters") { writeFilter(behind: key, $0) }
        case .page(let token):
            skip = 0
            request.add("page", binary: token)
            addFilter(to: &request)
        case nil: addFilter(to: &request)
        }
        if let sort { sort.withUnsafeBytes { request.add("sort", raw: $0) } }
        if let projection { projection.withUnsafeBytes { request.add("projection", raw: $0) } }
        if let limit { request.add("limit", limit) }
        if skip > 0 { request.add("skip", skip) }
        if !includesVector { request.add("include_vector", false) }
        if showsRevision { request.add("rev", true) }
        request.add("hint", optional: hint)
        addCollation(to: &request)
    }

    func addCollation(to request: inout NodeRequest) {
        if let collation { collation.withUnsafeBytes { request.add("collation", raw: $0) } }
    }

    func add(to request: inout NodeRequest, limit: Int?) { add(to: &request, limit: limit, projection: projection) }

    private func addFilter(to request: inout NodeRequest) {
        if let filter { filter.withUnsafeBytes { request.add("filters", raw: $0) } }
    }

    /// Writes `{$and: [the documents after key, filter]}`.
    private func writeFilter(behind key: DocumentKey, _ output: OutputBytes) {
        output.writeMapHeader(1)
        output.writeString("$and")
        output.writeArrayHeader(filter == nil ? 1 : 2)
        key.filter(order == .descending ? "$lt" : "$gt").encode(into: output)
        if let filter { output.append(filter) }
    }

    /// A field of a body, which may be a string in the short form of the URL.
    private static func value(_ field: [UInt8]?, short: (String) -> [UInt8]) -> [UInt8]? {
        guard let field, field[0] & 0xE0 == 0xA0 || field[0] == 0xD9 else { return field }
        return (try? MessagePackValue(decoding: field))?.stringValue.map(short)
    }

    /// `a,-b` as `[[a, 1], [b, -1]]`.
    private static func sort(_ text: String) -> [UInt8] {
        MessagePackValue.array(
            names(text).map { name in
                name.first == "-" ? [.string(String(name.dropFirst())), -1] : [.string(String(name)), 1]
            }
        ).encoded()
    }

    private static func list(_ text: String) -> [UInt8] {
        MessagePackValue.array(names(text).map { .string(String($0)) }).encoded()
    }

    /// Splits `a, b`, without the spaces. Names that begin or end with a space can be given as JSON.
    private static func names(_ text: String) -> [Substring] {
        text.split(separator: ",").map(FieldList.trimmed).filter { !$0.isEmpty }
    }
}
