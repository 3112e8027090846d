/// PUT /collections/{c}/{id}: creates the document or replaces the existing one.
///
/// A PUT may take several steps, each of which is one atomic write of the node. A repeated request with an `Idempotency-Key`
/// takes the same steps, and the node answers the one that succeeded before as it did then, whatever has happened to the
/// document since.

import HTTPTypes
import NIOCore
import NexaServer
import NexaWire

/// One of the writes that a PUT may consist of.
package struct PutStep: Equatable {
    /// Succeeds only if there is no such document.
    package var creates: Bool
    /// Replaces only a document with this revision; with `mustExist` one of any revision.
    package var ifMatch: UInt64?
    package var mustExist: Bool

    package init(creates: Bool = false, ifMatch: UInt64? = nil, mustExist: Bool = false) {
        self.creates = creates
        self.ifMatch = ifMatch
        self.mustExist = mustExist
    }

    /// The steps in their order. The first one that succeeds gives the answer.
    /// - Parameter isThere: whether the document existed shortly before.
    package static func plan(ifMatch: EntityTag.Condition?, onlyCreates: Bool, isThere: Bool) -> [PutStep] {
        let create = PutStep(creates: true)
        if onlyCreates { return [create] }
        switch ifMatch {
        case nil: return isThere ? [PutStep(), create] : [create, PutStep()]
        case .any: return [PutStep(mustExist: true)]
        case .tags: return ifMatch?.revisions?.map { PutStep(ifMatch: $0) } ?? []
        }
    }
}

extension Exchange {
    /// Limit of tags in a PUT with an `Idempotency-Key`: each of them may cost a write that fails.
    private static let repeatableTagCountMax = 16

    func replace(_ target: Target, id: DocumentKey, _ text: ByteBuffer) async throws(Problem) -> Answer {
        if try parameters.flag("merge") == true { return try await update(target, id: id, text) }
        // `upsert=false` asks for the same as `If-Match: *`.
        let mustExist = try parameters.flag("upsert") == false
        let ifMatch = try condition(.ifMatch) ?? (mustExist ? .any : nil)
        let ifNoneMatch = try condition(.ifNoneMatch)
        guard ifNoneMatch == nil || (ifNoneMatch == .any && ifMatch == nil) else {
            throw Self.badNoneMatch("must be * with PUT, and cannot be combined with If-Match")
        }
        let document = try await work(on: text.readableBytes) { () throws(Problem) in
            let document = OutputBytes(capacity: text.readableBytes + 16)
            try NodeRequest.write(document: text, into: document)
            return document
        }
        let steps = try await steps(ifMatch, onlyCreates: ifNoneMatch != nil, target, id)
        var failure = Self.otherRevision
        for step in steps {
            do throws(Problem) {
                let put = try putFrame(step, target, id, byteCount: document.byteCount) { $0.append(document.bytes) }
                let frame = try await ask(put, isWrite: true)
                return try written(
                    frame, target, id, step.creates ? "Document inserted" : "Document replaced", status: step.creates ? 201 : 200)
            } catch {
                // The document was created, deleted or changed meanwhile, or the operation id belongs to another step: try the
                // next one.
                guard error.isOfState || error.isOfOtherRequest else { throw error }
                failure = error
            }
        }
        guard ifMatch != nil || ifNoneMatch != nil, failure.isOfState else { throw failure }
        throw Self.preconditionFailed(ifNoneMatch == nil ? failure.detail : "The document exists")
    }

    private func steps(
        _ ifMatch: EntityTag.Condition?, onlyCreates: Bool, _ target: Target, _ id: DocumentKey
    ) async throws(Problem) -> [PutStep] {
        let isRepeatable = request.headers.contains(.idempotencyKey)
        var isThere = true
        if !onlyCreates, ifMatch == nil || (ifMatch == .any && !isRepeatable) {
            isThere = try await exists(target, id)
            if !isThere && ifMatch != nil { throw Self.noSuchDocument }
        }
        let steps = PutStep.plan(ifMatch: ifMatch, onlyCreates: onlyCreates, isThere: isThere)
        guard steps.count > 1, ifMatch != nil else { return steps }
        if !isRepeatable { return [PutStep(ifMatch: try await revision(ifMatch, target, id))] }
        guard steps.count <= Self.repeatableTagCountMax else {
            throw Problem(
                .badRequest, "If-Match has at most \(Self.repeatableTagCountMax) tags for a PUT with an Idempotency-Key")
        }
        return steps
    }

    /// A batch with one operation: the only write that replaces a whole document. `write` appends the document.
    private func putFrame(
        _ step: PutStep, _ target: Target, _ id: DocumentKey, byteCount: Int,
        _ write: (OutputBytes) throws(Problem) -> Void
    ) throws(Problem) -> OutputBytes {
        var batch = nodeRequest(.batchWrite, capacity: byteCount + 256)
        batch.add(target, self)
        try batch.add("operations") { output throws(Problem) in
            output.writeArrayHeader(1)
            output.writeMapHeader(3 + (step.ifMatch == nil ? 0 : 1) + (step.mustExist ? 1 : 0))
            output.writeString("op")
            output.writeString(step.creates ? "create" : "put")
            output.writeString("key")
            id.value.encode(into: output)
            if let revision = step.ifMatch {
                output.writeString("if_match")
                output.writeUInt(revision)
            }
            if step.mustExist {
                output.writeString("upsert")
                output.writeBool(false)
            }
            output.writeString("data")
            try write(output)
        }
        try batch.addWriteOptions(self)
        return batch.frame()
    }

    func exists(_ target: Target, _ id: DocumentKey) async throws(Problem) -> Bool {
        var read = nodeRequest(.read)
        read.add(target, self)
        read.add("key", id: id)
        do throws(Problem) { return try await ask(read.frame()).type == .success } catch {
            guard try await isAppliedHere(despite: error, target) else { throw error }
            return false
        }
    }
}

extension Problem {
    /// Whether the write failed because of the document's current state, and not because another document has the same value in a
    /// unique index.
    var isOfState: Bool {
        if code == ErrorCode.conflict.rawValue { return true }
        let namesIndex = details.contains { $0.key == "index_name" || ($0.key == "index" && $0.value.stringValue != nil) }
        return code == ErrorCode.duplicate.rawValue && !namesIndex
    }

    /// Whether the `Idempotency-Key` was used for another write before.
    var isOfOtherRequest: Bool {
        code == ErrorCode.badRequest.rawValue && details.contains { $0.key == "field" && $0.value == "op_id" }
    }
}
