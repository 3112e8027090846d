/// Refuses the parameters and body fields that a route would ignore: `?fliter=...` must neither return
/// nor drop a whole collection. Besides those of its `RouteFields`, a route accepts what repeats its
/// path, and options without a value.

import HTTPTypes
import NIOCore
import NexaWire

extension Exchange {
    /// Whether the request may change or delete existing documents, indexes or users.
    var isDestructive: Bool {
        switch route {
        case .action(_, .update), .action(_, .delete), .action(_, .alter), .action(_, .rename), .action(_, .materialize), .index,
            .batch, .channel:
            true
        case .document, .user: method != .get && method != .head
        default: method == .delete
        }
    }

    // MARK: Parameters

    /// Checks the parameters against those of `route`.
    func checkParameters(of route: Route) throws(Problem) {
        guard !parameters.isEmpty else { return }
        // `rev=7` is how other databases spell a condition.
        if isDestructive, let text = parameters.text("rev"), !["true", "false", ""].contains(text) {
            throw QueryParameters.bad("rev", "must be true or false: send a revision in the If-Match header")
        }
        let fields: RouteFields = RouteFields.of(route, method)
        for (name, text) in parameters.sorted {
            if let canonical = fields.parameters.canonical(name) {
                guard let synonyms = fields.parameters.synonyms(of: canonical),
                    parameters.sorted.contains(where: { $0.key < name && $0.value != text && synonyms.contains($0.key) })
                else { continue }
                throw QueryParameters.bad(canonical, "has two different values under its synonyms")
            }
            let isCacheBuster: Bool = text.isEmpty && Double(name)?.isFinite == true
            let isAddress: Bool = isNamedDocument && (name == "collection" || name == "id")
            if fields.parameters.tolerates(name) || isCacheBuster || isAddress || text == pathValue(name) { continue }
            let intended: String? = fields.parameters.intended(by: name)
            if fields.isProbe, intended == nil { continue }
            throw Self.unknown("parameter", name, intended, among: fields.parameters)
        }
        if let named = parameters.text("database"), !named.isEmpty, let own = pathDatabase, named != own {
            throw QueryParameters.bad("database", "differs from the database in the path")
        }
    }

    /// Checks the parameters that shape the document in the response to a write, before that is
    /// applied. `option` is what asks for the document.
    func checkShape(isReturned: Bool, by option: String) throws(Problem) {
        for name in ["bare", "include_vector", "rev"] {
            guard try parameters.flag(name) != nil, !isReturned else { continue }
            throw QueryParameters.bad(name, "does not apply unless \(option) asks for the document")
        }
    }

    private var target: Target? {
        switch route {
        case .collection(let target), .documents(let target), .document(let target, _), .action(let target, _),
            .index(let target, _):
            target
        default: nil
        }
    }

    var pathDatabase: String? {
        switch route {
        case .collections(let database), .batch(let database): database
        case .database(let name), .databaseStatistics(let name): name
        default: target?.database
        }
    }

    /// The value with which a field only repeats what the request addresses.
    private func pathValue(_ name: String) -> String? {
        switch (name, route) {
        case ("database", .batch): pathDatabase ?? database ?? "default"
        case ("database", _): pathDatabase ?? target.map { _ in database ?? "default" }
        case ("collection", _): target?.collection
        case ("name", .collection(let target)) where method == .put, ("name", .documents(let target)) where method == .put:
            target.collection
        case ("username", .user(let user)): user
        default: nil
        }
    }

    // MARK: Bodies

    /// The fields of `map` that take effect on `route`, by default the request's, under their
    /// documented names.
    func applied(_ map: RequestMap, on route: Route? = nil) throws(Problem) -> RequestMap {
        guard let names: FieldNames = RouteFields.of(route ?? self.route, method).body else {
            preconditionFailure("a document is not a map of fields")
        }
        return try map.renamed(mayOmitEmptyFilter: !isDestructive) { (name, value) throws(Problem) in
            if let canonical = names.canonical(name) { return canonical }
            if names.tolerates(name) || Self.isNeutral(name, value) { return nil }
            if let own = pathValue(name), (try? MessagePackValue(decoding: Array(value))) == .string(own) { return nil }
            var problem: Problem = Self.unknown("field", name, names.intended(by: name), among: names)
            problem.detail += advice(for: name)
            throw problem
        }
    }

    /// Whether the field is an option of other routes that asks for nothing. Any other name may be a
    /// misplaced condition, even with null.
    private static func isNeutral(_ name: String, _ value: ArraySlice<UInt8>) -> Bool {
        switch name {
        case "filter", "filters", "query", "sort", "fields", "projection": value == [0xC0] || value == [0x80]
        case "skip", "offset": value == [0xC0] || value == [0]
        case "upsert": value == [0xC0] || value == [0xC2]
        case "limit", "cursor", "hint", "collation", "database", "if_match": value == [0xC0]
        default: false
        }
    }

    private func advice(for name: String) -> String {
        switch (route, method) {
        case (.action(_, .aggregate), _), (.action(_, .materialize), _): ". A condition belongs in a $match stage"
        case (.collection, .put), (.documents, .put): ". This path creates a collection: PUT a document at its own path"
        case (.collection, .delete): ". To delete by a filter, POST to /collections/C/delete"
        case (.collection, .get), (.documents, .get): ". To send a query as a body, POST to /collections/C/query"
        default: ""
        }
    }

    var announcesBody: Bool { request.headers[.contentLength].map { $0 != "0" } ?? request.headers.contains(.transferEncoding) }

    /// Refuses the fields of a body on a route that has none.
    func checkBodyIsEmpty() async throws(Problem) {
        guard !RouteFields.of(route, method).isProbe else { return }
        try await admitSender()
        let text = try await BodyReader(self).all()
        guard text.readableBytes > 0 else { return }
        try await work(on: text.readableBytes) { () throws(Problem) in
            _ = try applied(try RequestMap(try RequestJSON.parse(text)))
        }
    }

    /// `kind` is `field` or `parameter`.
    static func unknown(_ kind: String, _ name: String, _ intended: String?, among names: FieldNames) -> Problem {
        let name: String = printable(name, characterCountMax: 64)
        let known: String = names.applied.isEmpty ? "none" : names.applied.joined(separator: ", ")
        var problem = Problem(
            .badRequest, "The \(kind) '\(name)' does not apply to this request, which takes \(known)",
            details: [.init(kind, .string(name))])
        if let intended {
            problem.detail += " (did you mean '\(intended)'?)"
            problem.details.append(.init("suggestion", .string(intended)))
        }
        return problem
    }
}
