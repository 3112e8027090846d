/// UPDATE_BY_FILTER and DELETE_BY_FILTER. A filter that pins `_id` runs on the event loop; any
/// other runs in slices in the work pool.

import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaWire

struct WriteByFilterCommands: RequestHandler {
    let executor: Executor

    func changeByFilter(_ call: inout Call, _ payload: Bytes, _ session: Session, _ output: OutputBytes) throws(DocumentError)
        -> Outcome
    {
        try checkPressure()
        if !mayBlock, try !namesItsDocument() { throw .mustOffload }
        try call.applyWriteConcern(fields, policy)
        let spec = try filterChangeSpec(call, payload, session)
        let missing: StaticString = "Missing 'collection' field"
        if let collection = try collection(call, session, create: false, for: spec.operation, missing: missing) {
            try fields.checkHint(collection)
            let change = try FilterWriter(worker).begin(collection, spec)
            if try change.changeNamed(worker) {
                respond(change, isDone: true, call, session, output)
                return .responded(hold: change.lsn, commitCount: change.commitCount)
            }
            if !mayBlock { throw .mustOffload }
            return .continuing(change)
        }
        // Checked before a collection is made for it.
        let nothing = try FilterWriter(worker).begin(.dropped(database: "", name: ""), spec)
        if spec.options.upserts, let collection = try collection(call, session, create: true, missing: missing) {
            return .continuing(try FilterWriter(worker).begin(collection, spec))
        }
        respond(nothing, isDone: true, call, session, output)
        return .responded(hold: engine.appliedLSN, commitCount: 0)
    }

    /// Whether the filter is an `_id` and at most a few scalar conditions. The change then costs no
    /// more than an UPDATE and may run on an event loop.
    private func namesItsDocument() throws(DocumentError) -> Bool {
        guard let filter = try fields.mapBytes(.filters),
            let id = findValue("_id", in: filter), DocumentKey.withKey(of: id, { $0 != nil })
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

    private func filterChangeSpec(_ call: Call, _ payload: Bytes, _ session: Session) throws(DocumentError) -> FilterChangeSpec {
        var spec = FilterChangeSpec(.delete)
        guard let filter = try fields.mapBytes(.filters) else {
            throw DocumentError(
                .badRequest, "Missing 'collection' or 'filters' field: {} matches every document",
                details: [.init("field", "filters")])
        }
        spec.filter = filter
        spec.collation = try fields.collation()
        spec.isMany = try fields.flag(.many) ?? false
        spec.answer = try returnOption(call.type)
        spec.options = try writeOptions(call, session)
        if call.type == .updateByFilter {
            switch (try fields.updates(), try fields.mapBytes(.data)) {
            case (let updates?, nil): (spec.action, spec.body) = (.update, updates)
            case (nil, let data?): (spec.action, spec.body) = (.replace, data)
            case (nil, nil): throw DocumentError.badField(.updates, "Missing 'updates' or 'data' field")
            default: throw DocumentError.badField(.data, "'updates' changes a document and 'data' replaces it: send one of them")
            }
        }
        if spec.isMany {
            if spec.action == .replace {
                throw DocumentError.badField(.data, "'data' replaces one document, not many: send 'updates'")
            }
            if fields.raw(.sort) != nil {
                throw DocumentError.badField(.sort, "'many' does not support 'sort': it applies in key order")
            }
            if spec.answer != .none { throw DocumentError.badField(.returning, "'many' returns counts only") }
        }
        if let limit = try fields.count(.limit), spec.isMany || limit != 1 {
            throw DocumentError.badField(
                .limit, "\(call.type.name) takes no 'limit': it changes one document, or all with 'many'")
        }
        spec.anyOrder = try fields.anyOrder(payload, of: call.type)
        if spec.anyOrder, let field = fields.orderingField {
            let cause: String = field == .sort ? "asks for an order" : "follows key order"
            throw DocumentError(
                .badRequest, "'any_order' does not apply with '\(field.name)', which \(cause)",
                details: [.init("field", "any_order")])
        }
        if let sort = fields.raw(.sort) { spec.sort = sort }
        spec.hint = try fields.text(.hint).map { String(decoding: $0, as: UTF8.self) }
        if let projection = fields.raw(.projection) { spec.projection = projection }
        if let key = try fields.key(.startAfter) { spec.startAfter = key }
        if let id: Bytes = fields.other("default_key", in: payload, of: call.type) {
            guard let key = DocumentKey(id: id), try fields.flag(.upsert) == true else {
                throw DocumentError(
                    .badRequest, "'default_key' must be an id, and needs 'upsert'", details: [.init("field", "default_key")])
            }
            spec.defaultKey = key.bytes
        }
        spec.shape = try fields.shape(session)
        spec.deadline = try fields.deadline(of: call, policy)
        spec.operation = try fields.idempotencyKey()
        return spec
    }

    private func returnOption(_ type: MessageType) throws(DocumentError) -> FilterChangeSpec.Answer {
        guard let text = try fields.text(.returning) else { return .none }
        if text.isEqual(to: "count") { return .none }
        if text.isEqual(to: "before") { return .before }
        if text.isEqual(to: "after"), type == .updateByFilter { return .after }
        throw DocumentError.badField(
            .returning, "'return' must be \"count\"\(type == .updateByFilter ? ", \"before\" or \"after\"" : " or \"before\"")")
    }

    // MARK: Steps

    /// Responds for a change that has completed or was interrupted.
    fileprivate func end(_ change: FilterChange, _ call: Call, _ session: Session, _ output: OutputBytes) -> OperationStep {
        if !change.progress.isDone, worker.context.isKilled || change.hasLostName {
            // Clients continue after `done: false`, by the collection's name; only an error stops their loop.
            executor.fail(stopped(change.progress, call.type), session, requestID: call.requestID, into: output)
        } else {
            respond(change, isDone: change.progress.isDone, call, session, output)
        }
        return .responded(hold: change.lsn, commitCount: change.commitCount)
    }

    private func stopped(_ progress: FilterChangeProgress, _ type: MessageType) -> DocumentError {
        let verb: String = type == .updateByFilter ? "modified" : "deleted"
        var details: [MessagePackValue.Entry] = [
            .init(verb, .int(Int64(progress.modifiedCount))),
            .init("next", DocumentKey(bytes: progress.lastKey).value),
        ]
        if type == .updateByFilter { details.append(.init("matched", .int(Int64(progress.matchedCount)))) }
        let cause: String = worker.context.isKilled ? "was killed (KILL_OPERATION)" : "ended in a renamed or dropped collection"
        return DocumentError(
            .cancelled, "The request \(cause) after it had \(verb) \(progress.modifiedCount) documents", details: details)
    }

    private func respond(_ change: FilterChange, isDone: Bool, _ call: Call, _ session: Session, _ output: OutputBytes) {
        let progress = change.progress
        let isUpdate = call.type == .updateByFilter
        let hasDocument = change.answersDocument
        let mark = begin(.success, call, lsn: change.lsn > 0 ? change.lsn : engine.appliedLSN, output)
        let fieldCount = (isUpdate ? 3 : 2) + (progress.upsertedKey == nil ? 0 : 1) + (isDone ? 0 : 1) + (hasDocument ? 1 : 0)
        output.writeMapHeader(fieldCount)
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
            key.withUnsafeBytes { output.writeID(key: $0) }
        }
        if !isDone {
            output.writeString("next")
            progress.lastKey.withUnsafeBytes { output.writeID(key: $0) }
        }
        if hasDocument {
            output.writeString("document")
            change.appendDocument(to: output, isInTransaction: call.transaction != nil)
            if isTooLarge(mark, output) { return withholdDocument(mark, call, session, output) }
        }
        end(mark, session, output)
    }
}

/// Once documents have been processed, an interruption such as a shutdown is not an error: the
/// response reports the progress.
extension FilterChange: LongOperation {
    var hasPartialResult: Bool { mayEnd }

    func step(_ slice: inout OperationSlice) throws(DocumentError) -> OperationStep {
        let (executor, budget) = (slice.executor, slice.budget)
        do throws(DocumentError) {
            let isDone = try slice.admitting { () throws(DocumentError) in
                try step(executor.worker, budget: budget)
            }
            guard isDone || (executor.membership.isDraining && mayEnd) else { return .paused }
        } catch {
            guard !error.isDeferral, endsWell(with: error) else { throw error }
        }
        return respondToCancellation(slice)
    }

    func respondToCancellation(_ slice: OperationSlice) -> OperationStep {
        WriteByFilterCommands(executor: slice.executor).end(self, slice.call, slice.session, slice.output)
    }

    func report(to status: inout RunningOperation.Status) {
        (status.resultCount, status.neededCount) = (progress.modifiedCount, progress.matchedCount)
        if let scan { (status.plan, status.examinedCount, status.entryCount) = scan }
    }

    func releaseIterators() { park() }
}
