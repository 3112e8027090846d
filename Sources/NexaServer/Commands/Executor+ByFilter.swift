/// UPDATE_BY_FILTER and DELETE_BY_FILTER: what they ask for, their steps in the work pool, their answers.

import NexaDocuments
import NexaStorage
import NexaWire

extension Executor {
    func changeByFilter(_ call: Call, _ session: Session, _ output: OutputBytes) throws(DocumentError) -> Outcome {
        try checkPressure()
        if !mayBlock, try !namesItsDocument() { throw .wouldBlock }
        try checkWriteConcern()
        let spec = try filterChangeSpec(call, session)
        let missing: StaticString = "Missing 'collection' field"
        if let collection = try collection(session, create: false, for: spec.operation, missing: missing) {
            let change = try worker.makeFilterChange(collection, spec)
            if try change.changeNamed(worker) {
                answer(change, collection, isDone: true, call, session, output)
                return .answered(hold: change.lsn, commitCount: change.commitCount)
            }
            if !mayBlock { throw .wouldBlock }
            return .work(LongWork(.change(change)))
        }
        // Checked before a collection is made for it.
        let nothing = try worker.makeFilterChange(.dropped(database: "", name: ""), spec)
        if spec.options.upserts, let collection = try collection(session, create: true, missing: missing) {
            return .work(LongWork(.change(try worker.makeFilterChange(collection, spec))))
        }
        answer(nothing, nil, isDone: true, call, session, output)
        return .answered(hold: engine.appliedLSN, commitCount: 0)
    }

    /// Whether the filter is the key of a document and at most a few plain values beside it: the change costs no more than an UPDATE then, and
    /// may run on an event loop.
    private func namesItsDocument() throws(DocumentError) -> Bool {
        guard let filter = try fields.mapBytes(.filters),
            findValue("_id", in: filter).map({ MessagePackReader($0).nextKind }) == .string
        else { return false }
        var reader = MessagePackReader(filter)
        guard let count = try? reader.readMapHeader(), count <= 8 else { return false }
        for _ in 0..<count {
            guard (try? reader.skipValue()) != nil, let kind = reader.nextKind, kind != .map, kind != .array,
                (try? reader.skipValue()) != nil
            else { return false }
        }
        return true
    }

    private func filterChangeSpec(_ call: Call, _ session: Session) throws(DocumentError) -> FilterChangeSpec {
        var spec = FilterChangeSpec(.delete)
        guard let filter = try fields.mapBytes(.filters) else {
            throw DocumentError(
                .badRequest, "Missing 'collection' or 'filters' field: an empty map matches every document",
                details: [.init("field", "filters")])
        }
        spec.filter = filter
        spec.isMany = try fields.flag(.many) ?? false
        spec.answer = try answerWanted(call.type)
        spec.options = try writeOptions(session)
        if call.type == .updateByFilter {
            switch (try fields.mapBytes(.updates), try fields.mapBytes(.data)) {
            case (let updates?, nil): (spec.action, spec.body) = (.update, updates)
            case (nil, let data?): (spec.action, spec.body) = (.replace, data)
            case (nil, nil): throw Self.refused(.updates, "Missing 'updates' or 'data' field")
            default: throw Self.refused(.data, "'updates' changes a document and 'data' replaces it: send one of them")
            }
        } else {
            for field in [RequestField.updates, .data, .upsert] where fields.raw(field) != nil {
                throw Self.refused(field, "DELETE_BY_FILTER takes no '\(field.name)'")
            }
        }
        if spec.isMany {
            if spec.action == .replace { throw Self.refused(.data, "'data' replaces one document, not many: send 'updates'") }
            if fields.raw(.sort) != nil { throw Self.refused(.sort, "'many' changes all that match, in the order of their keys") }
            if spec.answer != .none { throw Self.refused(.returning, "'many' answers counts only") }
        }
        try refuse([.key, .keys, .skip], in: call.type)
        if spec.isMany { try refuse([.atomic], in: call.type) }
        if let limit = try fields.count(.limit), spec.isMany || limit != 1 {
            throw Self.refused(.limit, "\(call.type.name) takes no 'limit': it changes one document, or all with 'many'")
        }
        if let sort = fields.raw(.sort) { spec.sort = sort }
        spec.hint = try fields.text(.hint).map { String(decoding: $0, as: UTF8.self) }
        if let projection = fields.raw(.projection) { spec.projection = projection }
        if let key = try fields.text(.startAfter) { spec.startAfter = key }
        spec.shape = try shape(session)
        spec.deadline = try deadline(call)
        spec.operation = try operation()
        return spec
    }

    private func answerWanted(_ type: MessageType) throws(DocumentError) -> FilterChangeSpec.Answer {
        guard let text = try fields.text(.returning) else { return .none }
        if text.isEqual(to: "count") { return .none }
        if text.isEqual(to: "before") { return .before }
        if text.isEqual(to: "after"), type == .updateByFilter { return .after }
        throw Self.refused(
            .returning, "'return' is \"count\"\(type == .updateByFilter ? ", \"before\" or \"after\"" : " or \"before\"")")
    }

    // MARK: Steps

    /// One slice. An end from outside, such as a stop of the node, is no error once documents were dealt with: the answer says
    /// how far the change came.
    func step(
        _ change: FilterChange, _ budget: StepBudget, _ call: Call, _ session: Session, _ output: OutputBytes
    ) throws(DocumentError) -> LongWork.Step {
        do throws(DocumentError) {
            if gate.isClosed { try admitWrite(call) }
            guard try change.step(worker, budget: budget) else {
                guard node.isDraining, change.mayEnd else { return .paused }
                return end(change, call, session, output)
            }
        } catch {
            let error = error.code == .readOnly ? refusedAsReadOnly(error, call) : error
            guard !error.isWouldBlock, change.endsWell(with: error) else { throw error }
        }
        return end(change, call, session, output)
    }

    /// The answer of a change that is done, or that ends where it is.
    func end(
        _ change: FilterChange, _ call: Call, _ session: Session, _ output: OutputBytes
    ) -> LongWork.Step {
        if worker.context.isKilled, !change.progress.isDone {
            // Clients continue after `done: false`; only an error stops their loop.
            fail(killed(change.progress, call.type), session, requestID: call.requestID, into: output)
        } else {
            answer(change, change.collection, isDone: change.progress.isDone, call, session, output)
        }
        return .answered(hold: change.lsn, commitCount: change.commitCount)
    }

    private func killed(_ progress: FilterChangeProgress, _ type: MessageType) -> DocumentError {
        let verb: String = type == .updateByFilter ? "modified" : "deleted"
        var details: [MessagePackValue.Entry] = [
            .init(verb, .int(Int64(progress.modifiedCount))),
            .init("next", .string(String(decoding: progress.lastKey, as: UTF8.self))),
        ]
        if type == .updateByFilter { details.append(.init("matched", .int(Int64(progress.matchedCount)))) }
        return DocumentError(
            .cancelled, "The request was killed (KILL_OPERATION) after it had \(verb) \(progress.modifiedCount) documents",
            details: details)
    }

    private func answer(
        _ change: FilterChange, _ collection: Collection?, isDone: Bool, _ call: Call, _ session: Session, _ output: OutputBytes
    ) {
        let progress = change.progress
        let isUpdate = call.type == .updateByFilter
        let hasDocument = change.answersDocument
        let mark = begin(.success, call, lsn: change.lsn > 0 ? change.lsn : engine.appliedLSN, output)
        output.writeMapHeader(
            (session.dialect == .plain ? 0 : 2) + (isUpdate ? 3 : 2) + (progress.upsertedKey == nil ? 0 : 1) + (isDone ? 0 : 1)
                + (hasDocument ? 1 : 0))
        if session.dialect == .envelope { writeNames(collection, session, output) }
        if isUpdate {
            output.writeString("matched")
            output.writeInt(progress.matchedCount)
        }
        output.writeString(isUpdate ? "modified" : "deleted")
        output.writeInt(progress.modifiedCount)
        output.writeString("done")
        output.writeBool(isDone)
        if let key = progress.upsertedKey {
            output.writeString("upserted_id")
            key.withUnsafeBytes { output.writeString(bytes: $0) }
        }
        if !isDone {
            output.writeString("next")
            progress.lastKey.withUnsafeBytes { output.writeString(bytes: $0) }
        }
        if hasDocument {
            output.writeString("document")
            let start = output.byteCount
            change.appendDocument(to: output)
            if isTooLarge(mark, output) {
                output.truncate(to: start)
                (progress.upsertedKey ?? progress.lastKey).withUnsafeBytes { writeID($0, output) }
            }
        }
        end(mark, session, output)
    }
}
