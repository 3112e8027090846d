/// The query parameters and body fields that a route accepts. The rows are generated from the request
/// table, and the gateway refuses every other name.

import HTTPTypes

/// The names that one part of a request may have.
struct FieldNames: Sendable {
    /// The documented names of those that take effect.
    let applied: [String]
    private let canonicalNames: [String: String]
    /// The names that have synonyms, each with those.
    private let synonyms: [[String]]
    private let tolerated: Set<String>

    /// Spaces separate names, and `|` a name from its synonyms.
    init(_ applied: String, tolerated: String) {
        let groups: [[String]] = applied.split(separator: " ").map { $0.split(separator: "|").map(String.init) }
        self.applied = groups.map { $0[0] }
        canonicalNames = Dictionary(uniqueKeysWithValues: groups.flatMap { group in group.map { ($0, group[0]) } })
        synonyms = groups.filter { $0.count > 1 }
        self.tolerated = Set(tolerated.split(separator: " ").map(String.init))
    }

    /// The documented name of a field that takes effect; otherwise nil.
    func canonical(_ name: String) -> String? { canonicalNames[name] }

    /// All names of a field that has more than one.
    func synonyms(of canonical: String) -> [String]? { synonyms.first { $0[0] == canonical } }

    func tolerates(_ name: String) -> Bool { tolerated.contains(name) }

    /// The name that `name` is a misspelling of.
    func intended(by name: String) -> String? {
        Misspelling.intended(by: name, among: applied + canonicalNames.keys.filter { !applied.contains($0) }.sorted())
    }
}

final class RouteFields: Sendable {
    let parameters: FieldNames
    /// Nil: the body is a document.
    let body: FieldNames?
    /// Monitors add parameters of their own, and a refusal would take the node out of service.
    let isProbe: Bool
    private let method: HTTPRequest.Method
    private let routeName: StaticString

    init(_ method: HTTPRequest.Method, _ path: String, isProbe: Bool = false, parameters: FieldNames, body: FieldNames? = nil) {
        guard let route = try? Route(path: path, method: method) else { preconditionFailure("\(path) has no Route") }
        self.parameters = parameters
        self.body = body
        self.isProbe = isProbe
        self.method = method
        routeName = route.name
    }

    /// A route that the table lacks accepts nothing.
    static func of(_ route: Route, _ method: HTTPRequest.Method) -> RouteFields {
        let name: StaticString = route.name
        let bytes = UnsafeRawBufferPointer(start: name.utf8Start, count: name.utf8CodeUnitCount)
        let method: HTTPRequest.Method = method == .head ? .get : method
        return all.first { $0.routeName.utf8CodeUnitCount == bytes.count && bytes.equals($0.routeName) && $0.method == method }
            ?? unlisted
    }

    private static let unlisted = RouteFields(
        .get, "/stats", parameters: FieldNames("", tolerated: ""), body: FieldNames("", tolerated: ""))
}
