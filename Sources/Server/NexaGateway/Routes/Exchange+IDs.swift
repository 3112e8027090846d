/// Decides which document the id in a URL names, in the same way for every method.
///
/// The lookup and a write are separate requests to the node, so a document that another client
/// inserts between them with another type of id is not seen.

import HTTPTypes
import NIOCore
import NexaWire

extension Exchange {
    /// Any method on `/collections/{c}/{id}`.
    func document(_ target: Target, named text: String) async throws(Problem) -> Answer {
        let id = try parameters.typedKey(text) ?? session.key(text)
        guard method != .get, method != .head else { return try await read(target, named: text, id) }
        let body = method == .delete ? ByteBuffer() : try await self.body()
        guard let ambiguous = ambiguousID(text) else { return try await write(target, id, body) }
        let stored: DocumentKey? = try await storedID(among: ambiguous.candidates, target)
        // After a DELETE the id would name the next candidate, which a retry would delete too.
        if method == .delete, let stored, try await storedID(among: ambiguous.candidates(after: stored), target) != nil {
            throw Problem(
                .conflict, "The id in the URL matches documents with several types of _id: select one with id_type",
                details: [.init("parameter", "id_type")])
        }
        let resolved: DocumentKey = stored ?? ambiguous.fallback
        do throws(Problem) {
            return warned(try await write(target, resolved, body), of: resolved, ambiguous)
        } catch var problem {
            // The first attempt of a retry may have resolved the id otherwise, as a DELETE does. The
            // `Idempotency-Key` is in use, so these writes can only repeat its response.
            for other in ambiguous.candidates where other != resolved && problem.isOfOtherRequest {
                do throws(Problem) { return warned(try await write(target, other, body), of: other, ambiguous) } catch {
                    problem = error
                }
            }
            if problem.status == 400, let warning = Self.warning(of: resolved, ambiguous) { problem.detail += ". " + warning }
            if resolved == ambiguous.fallback, problem.isOfOtherID {
                let type: String = IDType(of: resolved).rawValue
                problem.detail += ". The id in the URL was taken as type \(type); id_type selects another type"
            }
            throw problem
        }
    }

    /// Reads the string first, so that a hit costs no lookup.
    @inline(__always)
    private func read(_ target: Target, named text: String, _ id: DocumentKey) async throws(Problem) -> Answer {
        do throws(Problem) { return try await read(target, id: id) } catch {
            guard error.status == 404, let ambiguous = ambiguousID(text),
                let stored = try await storedID(among: ambiguous.candidates, target)
            else { throw error }
            return warned(try await read(target, id: stored), of: stored, ambiguous)
        }
    }

    private func write(_ target: Target, _ id: DocumentKey, _ body: ByteBuffer) async throws(Problem) -> Answer {
        if method == .delete { return try await delete(target, id: id) }
        if method == .put { return try await replace(target, id: id, body) }
        let isMergePatch = request.headers[.contentType].map(MediaType.essence) == MediaType.mergePatch
        return isMergePatch ? try await mergePatch(target, id: id, body) : try await update(target, id: id, body)
    }

    private func ambiguousID(_ text: String) -> AmbiguousID? {
        parameters.text("id_type") == nil ? AmbiguousID(text) : nil
    }

    private func storedID(among candidates: [DocumentKey], _ target: Target) async throws(Problem) -> DocumentKey? {
        for id in candidates where try await exists(target, id) { return id }
        return nil
    }

    private func warned(_ answer: Answer, of id: DocumentKey, _ ambiguous: AmbiguousID) -> Answer {
        var answer = answer
        if let warning = Self.warning(of: id, ambiguous) { answer.fields[.nexaWarning] = warning }
        return answer
    }

    private static func warning(of id: DocumentKey, _ ambiguous: AmbiguousID) -> String? {
        guard id != ambiguous.fallback else { return nil }
        let type: String = id.hasFormat2 ? "that it spells in JSON" : "of type \(IDType(of: id).rawValue)"
        return "The id in the URL matched an _id \(type); id_type selects one type"
    }
}

extension Problem {
    /// The `_id` in the body is not the id in the URL.
    fileprivate var isOfOtherID: Bool {
        (code == ErrorCode.badRequest.rawValue || code == ErrorCode.badUpdate.rawValue)
            && details.contains { (entry: MessagePackValue.Entry) -> Bool in
                let (name, value): (String?, String?) = (entry.key.stringValue, entry.value.stringValue)
                return (name == "path" && value == "_id") || (name == "field" && value == "key")
            }
    }
}
