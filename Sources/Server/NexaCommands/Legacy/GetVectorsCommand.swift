/// GET_VECTORS for legacy clients: which documents have vectors, and how many.

import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaSystem
import NexaWire

/// A walk over the collections of a database that lists the keys of documents with a vector. What
/// it found is kept as bytes of the response, which are at most one frame.
package final class VectorKeyScan {
    static let filter = MessagePackValue.map([.init("vector", ["$exists": true])]).encoded()
    private static let projection = MessagePackValue.map([.init("_id", 1)]).encoded()
    /// What a document takes in the response beyond its bytes in `page`.
    private static let documentOverheadByteCount: Int = 17

    let database: String
    private let collections: [Collection]
    private let atLeast: LSN
    private let deadline: UInt64?
    private var index = 0
    private var cursor: QueryCursor?
    /// Covers the entries, the response and its copy. Made by the first step.
    private var memory: MemoryReservation?
    /// `{_id}` of each document that was found in this collection.
    private let page = OutputBytes()
    private var count = 0
    private(set) var lsn: LSN = 0
    /// Entries of a map from the name of a collection to its vectors, for each that has some.
    package let entries = OutputBytes()
    private(set) var entryCount = 0
    package private(set) var totalCount = 0

    package init(database: String, collections: [Collection], atLeast: LSN, deadline: UInt64?) {
        self.database = database
        self.collections = collections
        self.atLeast = atLeast
        self.deadline = deadline
    }

    /// RESULT_TOO_LARGE as soon as the response is known to have more than `limit` bytes.
    package func step(_ worker: DocumentWorker, budget: StepBudget, limit: Int) throws(DocumentError) -> StepOutcome {
        if memory == nil { memory = MemoryReservation(worker.context, for: "The list of vectors") }
        let begin: UInt64 = MonotonicClock.nanoseconds()
        while index < collections.count {
            if cursor == nil { cursor = try open(collections[index], worker) }
            guard let cursor else { break }
            let (found, outcome) = try cursor.next(into: page, budget: budget)
            count += found
            // In the response a document takes at least as many bytes as in `page`.
            if entries.byteCount + page.byteCount > limit { throw DocumentError.resultTooLarge(limit) }
            let byteCount: Int = min(entries.byteCount + page.byteCount + count * Self.documentOverheadByteCount, limit)
            try memory!.grow(to: 8 * collections.count + 3 * byteCount)
            guard outcome == .done else { return .paused }
            lsn = max(lsn, cursor.lsn)
            if count > 0 { try addEntry(collections[index], limit) }
            page.removeAll()
            count = 0
            self.cursor = nil
            index += 1
            if index < collections.count, MonotonicClock.nanoseconds() - begin > budget.nanoseconds { return .paused }
        }
        page.removeAll(keepingCapacity: false)
        return .done
    }

    private func open(_ collection: Collection, _ worker: DocumentWorker) throws(DocumentError) -> QueryCursor {
        try Self.filter.span.withUnsafeBytes { filter throws(DocumentError) in
            try Self.projection.span.withUnsafeBytes { projection throws(DocumentError) in
                var spec = QuerySpec()
                spec.filter = filter
                spec.projection = projection
                spec.atLeast = atLeast
                spec.deadline = deadline
                return try worker.makeQuery(collection, spec, transaction: nil)
            }
        }
    }

    private func addEntry(_ collection: Collection, _ limit: Int) throws(DocumentError) {
        let dimensions = collection.vectorDimensions ?? 0
        entries.writeString(collection.name)
        entries.writeMapHeader(3)
        entries.writeString("count")
        entries.writeInt(count)
        entries.writeString("dimensions")
        entries.writeInt(dimensions)
        entries.writeString("documents")
        entries.writeArrayHeader(count)
        var found = MessagePackReader(page.bytes)
        for _ in 0..<count {
            entries.writeMapHeader(2)
            entries.writeString("doc_id")
            entries.append(Self.key(&found))
            entries.writeString("dimensions")
            entries.writeInt(dimensions)
            if entries.byteCount > limit { throw DocumentError.resultTooLarge(limit) }
        }
        entryCount += 1
        totalCount += count
    }

    /// The value of `{_id}`, which this node made itself.
    private static func key(_ page: inout MessagePackReader) -> UnsafeRawBufferPointer {
        do {
            let fieldCount = try page.readMapHeader()
            let name = try page.readStringBytes()
            precondition(fieldCount == 1 && name.isEqual(to: "_id"), "the projection is {_id: 1}")
            return try page.readRawValue()
        } catch {
            preconditionFailure("the page is well-formed")
        }
    }
}

struct GetVectorsCommand: RequestHandler {
    let executor: Executor

    func getVectors(_ call: inout Call, _ session: Session) throws(DocumentError) -> Outcome {
        _ = try fields.text(.database)
        let database = fields.requestedDatabase(session)
        let position = try readPosition(&call)
        let collections = try catalog.view.collections(of: database, worker.context)
        let deadline = try fields.deadline(of: call, policy)
        return .continuing(VectorKeyScan(database: database, collections: collections, atLeast: position, deadline: deadline))
    }
}

extension VectorKeyScan: LongOperation {
    func step(_ slice: inout OperationSlice) throws(DocumentError) -> OperationStep {
        let (executor, output) = (slice.executor, slice.output)
        guard try step(executor.worker, budget: slice.budget, limit: executor.policy.frameByteCountMax) == .done else {
            return .paused
        }
        let mark = executor.begin(.success, slice.call, lsn: lsn, output)
        output.writeMapHeader(4)
        output.writeString("database")
        output.writeString(database)
        output.writeString("status")
        output.writeString("success")
        output.writeString("total_vectors")
        output.writeInt(totalCount)
        output.writeString("collections")
        output.writeMapHeader(entryCount)
        output.append(entries.bytes)
        try executor.checkSize(mark, output)
        executor.end(mark, slice.session, output)
        return .responded(hold: lsn)
    }
}
