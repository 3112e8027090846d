/// `If-Match` and `If-None-Match` (RFC 9110, 13.1): the node compares the revision as part of the write.

import HTTPTypes
import NexaWire

extension Exchange {
    func condition(_ name: RequestHeader) throws(Problem) -> EntityTag.Condition? {
        guard let text = request.headers[name] else { return nil }
        guard let condition = EntityTag.Condition(text) else {
            throw Problem(.badRequest, "The header \(name.rawName) must be * or a list of entity tags in double quotes")
        }
        return condition
    }

    /// `If-Match` of a write that only changes an existing document.
    func writeCondition() throws(Problem) -> EntityTag.Condition? {
        if request.headers.contains(.ifNoneMatch) { throw Self.badNoneMatch("is not supported with \(method.rawValue)") }
        return try condition(.ifMatch)
    }

    /// Refuses to change a collection, a database or a user if `If-Match` names a tag: these have no tags, so the condition
    /// cannot hold.
    func checkTagless() throws(Problem) {
        if case .tags = try condition(.ifMatch) { throw Self.preconditionFailed("Only documents have entity tags") }
        if isDestructive { _ = try writeCondition() }
    }

    /// The revision that the document must have; nil: any. The node compares with one revision only: if the client allows
    /// several, this is the allowed one that the document has now.
    func revision(_ condition: EntityTag.Condition?, _ target: Target, _ id: DocumentKey) async throws(Problem) -> UInt64? {
        guard let allowed = condition?.revisions else { return nil }
        // All tags are weak, or this node cannot have created them.
        guard let first = allowed.first else { throw Self.otherRevision }
        if allowed.count == 1 { return first }
        let revision: UInt64?
        do throws(Problem) {
            revision = try await document(target, id: id, status: 200).revision
        } catch {
            let isApplied: Bool = try await isAppliedHere(despite: error, target)
            guard isApplied || error.status == 404 else { throw error }
            revision = nil
        }
        if let revision, allowed.contains(revision) { return revision }
        // This may be a repeated request whose write was done: then the node answers as it did then, otherwise it refuses.
        if request.headers.contains(.idempotencyKey) { return first }
        throw revision == nil ? Self.noSuchDocument : Self.otherRevision
    }

    static var otherRevision: Problem { preconditionFailed("The document is at another revision") }
    static var noSuchDocument: Problem { preconditionFailed("There is no such document") }

    static func badNoneMatch(_ what: String) -> Problem { Problem(.badRequest, "The header If-None-Match \(what)") }

    static func asPrecondition(_ problem: Problem, _ isConditional: Bool) -> Problem {
        guard isConditional, problem.code == ErrorCode.conflict.rawValue else { return problem }
        return preconditionFailed(problem.detail)
    }

    static func preconditionFailed(_ detail: String) -> Problem { Problem(.preconditionFailed, detail) }
}
