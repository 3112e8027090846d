/// Refuses the parts of a request that its route would ignore, where that makes the request wider than
/// the client meant: `DELETE /collections/c?fliter=...` must not drop the collection.
///
/// A request that changes or deletes existing data accepts only the parameters that it knows. Every
/// other request ignores unknown parameters, but not a condition that another route would apply.

import HTTPTypes
import NIOCore
import NexaWire

extension Exchange {
    /// Parameters that select the database or shape the response.
    private static let commonParameters = ["database", "bigints", "keep_types", "include_vector", "bare", "rev"]
    private static let filterParameters = ["filter", "filters", "query"]

    /// Whether the request may change or delete existing documents, indexes or users.
    var isDestructive: Bool {
        switch route {
        case .action(_, .update), .action(_, .delete), .action(_, .alter), .action(_, .rename), .action(_, .materialize), .index,
            .batch:
            true
        case .document, .user: method != .get && method != .head
        default: method == .delete
        }
    }

    /// `isNamedByParameters`: the request is for `/document`.
    func checkParameters(isNamedByParameters: Bool) throws(Problem) {
        guard !parameters.isEmpty else { return }
        guard isDestructive else {
            guard let name = unappliedConditions.first(where: { parameters.text($0) != nil }) else { return }
            throw QueryParameters.bad(name, "does not apply to this request")
        }
        var known = Self.commonParameters
        if isNamedByParameters { known += ["collection", "id"] }
        if case .document = route { known += method == .delete ? ["id_type"] : ["id_type", "upsert", "merge"] }
        if let name = parameters.firstName(notIn: known) {
            throw QueryParameters.bad(name, "does not apply to this request, which takes \(known.joined(separator: ", "))")
        }
        // `rev=7` is how other databases spell a condition.
        if let text = parameters.text("rev"), !["true", "false", ""].contains(text) {
            throw QueryParameters.bad("rev", "must be true or false: send a revision in the If-Match header")
        }
    }

    private var unappliedConditions: [String] {
        switch (route, method) {
        case (.collection, .get), (.collection, .head), (.documents, .get), (.documents, .head), (.action(_, .query), _),
            (.action(_, .count), _), (.action(_, .explain), _):
            []
        case (.collection, _), (.documents, _), (.action(_, .bulk), _): Self.filterParameters + ["upsert", "if_match"]
        case (.document, _), (.action, _): Self.filterParameters
        default: []
        }
    }

    /// Refuses a DELETE whose body has a member: the path alone says what is deleted.
    func checkBodyIsEmpty() async throws(Problem) {
        let length = request.headers[.contentLength]
        guard length.map({ $0 != "0" }) ?? request.headers.contains(.transferEncoding) else { return }
        try await admitSender()
        let text = try await BodyReader(self).all()
        guard text.readableBytes > 0 else { return }
        let name = try await work(on: text.readableBytes) { () throws(Problem) in try RequestMap(try json.parse(text)).firstName }
        guard let name else { return }
        throw Problem(
            .badRequest,
            "DELETE removes all that its path names and would ignore '\(name)': to delete by a filter, POST to /collections/C/delete",
            details: [.init("field", .string(name))])
    }
}
