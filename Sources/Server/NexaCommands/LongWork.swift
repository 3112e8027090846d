/// Work that continues in slices on the pool: a scan, a search, a stream. Between two slices it
/// holds no thread, and a stream that waits for credit holds one page of memory at most.
///
///     step ─► paused     the time slice is used up: step again, on any thread
///          ├► chunk      whole frames are in the output; more follow when the client has credit
///          └► responded  the last frame is in the output
///
/// Confined to one thread at a time.

import NexaAggregation
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaSystem
import NexaTelemetry
import NexaVectorIndex
import NexaWire

/// When a QUERY becomes a stream.
package enum StreamMode: Equatable, Sendable {
    case never
    /// When its result exceeds one batch.
    case whenLarge
    case always
}

package final class LongWork {
    package enum Kind {
        case query(any RowCursor, StreamMode, batchSize: Int, collection: Collection)
        case count(QueryCursor, collection: Collection)
        case distinct(DistinctQuery, collection: Collection)
        /// `begin` in `MonotonicClock`.
        case explain(any ExplainedCursor, collection: Collection, begin: UInt64, IndexAdvice?)
        case search(VectorSearch, collection: Collection)
        case explainSearch(ExplainedSearch)
        case textSearch(SearchResponse, collection: Collection)
        case explainTextSearch(ExplainedTextSearch)
        case statistics(StatisticsScan, database: String, collection: Collection?)
        case toon(ToonQuery)
        case vectors(VectorKeyScan)
        case vectorIndex(QueryCursor, collection: Collection)
        case change(FilterChange)
        case materialize(Materialization)
        case index(AwaitedIndex)
        case hash(SnapshotHash)
    }

    package enum Step: Equatable {
        case paused
        case chunk
        case responded(hold: LSN, commitCount: Int = 0)
    }

    /// Bytes of documents in one chunk of a stream.
    static let chunkByteCount = 256 << 10
    /// One slice on a pool thread.
    package static let sliceNanoseconds: UInt64 = 5_000_000

    private var kind: Kind
    /// Documents that were found and not yet framed.
    private let page = OutputBytes(capacity: 4 << 10)
    private var pageCount = 0
    /// The cursor's progress at the last `releaseIterator`.
    private var releasedAtCount: Int = 0
    private(set) var isStreaming = false
    /// Covers the page, its copy in the response, and the cursor's own buffers. Made by the first step.
    private var buffers: MemoryReservation?
    /// Iterators, compiled filters and the like, which every paused request holds.
    private static let baseByteCount = 48 << 10
    /// When the current chunk was begun, in `MonotonicClock`; 0: it was not.
    private var chunkBegin: UInt64 = 0
    /// A chunk that is not full is sent after so long, so that a stream with few matches does not time out; nil: never.
    var flushNanoseconds: UInt64?

    /// For work that searches documents: the cursor, and the filter and sort of the request, whose bytes live as long as this
    /// object.
    private var search: Search?

    private struct Search {
        let cursor: QueryCursor
        let collection: Collection
        let filter: Bytes
        let sort: Bytes
    }

    package init(_ kind: Kind) {
        self.kind = kind
        search = nil
    }

    /// A search that may have to look at very many documents.
    init(_ kind: Kind, _ cursor: QueryCursor, _ spec: QuerySpec, _ collection: Collection) {
        self.kind = kind
        search = Search(cursor: cursor, collection: collection, filter: spec.filter, sort: spec.sort)
    }

    /// After a selective full scan, `IndexAdvisor` may log which index would help.
    private func advise(_ executor: Executor, found: Int) {
        guard let search, search.cursor.scannedCount >= IndexAdvisor.documentCountMin,
            case .collection = search.cursor.plan.access
        else { return }
        executor.node.indexAdvisor.consider(
            search.collection, examined: search.cursor.scannedCount, found: found, filter: search.filter, sort: search.sort)
    }

    /// Between two steps: releases the cursor's iterator, which the next step opens again. That may
    /// take a whole slice, so the iterator is kept until it has yielded a document.
    func releaseIterator() {
        func hasAdvanced(to count: Int) -> Bool {
            defer { releasedAtCount = count }
            return count != releasedAtCount
        }
        switch kind {
        case .query(let cursor, _, _, _): if hasAdvanced(to: cursor.scannedCount + cursor.entryCount) { cursor.park() }
        case .explain(let cursor, _, _, _): if hasAdvanced(to: cursor.scannedCount + cursor.filteredCount) { cursor.park() }
        case .count(let cursor, _), .vectorIndex(let cursor, _):
            if hasAdvanced(to: cursor.scannedCount + cursor.matchedCount) { cursor.park() }
        case .distinct(let query, _): if hasAdvanced(to: query.scannedCount + query.entryCount) { query.park() }
        case .change(let change): if hasAdvanced(to: change.scan?.scannedCount ?? 0) { change.park() }
        case .materialize(let work): if hasAdvanced(to: work.rows.scannedCount) { work.rows.park() }
        default: if let cursor = search?.cursor, hasAdvanced(to: cursor.scannedCount + cursor.entryCount) { cursor.park() }
        }
    }

    /// The client is slow: give back what need not be held meanwhile.
    func park() {
        if case .query(let cursor, _, _, _) = kind { cursor.park() }
        page.removeAll(keepingCapacity: false)
        buffers?.shrink(to: Self.baseByteCount)
    }

    /// Runs the rest of a stream into a temporary file, for one slice. Returns whether that is complete.
    func spool() throws(DocumentError) -> Bool {
        guard case .query(let cursor, let mode, let batchSize, let collection) = kind, let context = buffers?.context else {
            return true
        }
        if let spooled = cursor as? SpooledCursor { return try spooled.fill() }
        kind = .query(
            try SpooledCursor(cursor, batchSize: batchSize, context), mode, batchSize: batchSize, collection: collection)
        search = nil
        return false
    }

    /// Fills in the plan and the progress.
    func report(to status: inout RunningOperation.Status) {
        switch kind {
        case .query(let cursor, _, _, _):
            (status.examinedCount, status.resultCount) = (cursor.scannedCount, cursor.returnedCount)
            (status.neededCount, status.entryCount) = (cursor.neededCount, cursor.entryCount)
            status.plan = cursor.searchPlan
        case .explain(let cursor, _, _, _):
            (status.examinedCount, status.resultCount) = (cursor.scannedCount, cursor.filteredCount)
            (status.neededCount, status.entryCount) = (cursor.neededCount, cursor.entryCount)
            status.plan = cursor.searchPlan
        case .count(let cursor, _), .vectorIndex(let cursor, _):
            (status.examinedCount, status.resultCount) = (cursor.scannedCount, cursor.matchedCount)
            (status.neededCount, status.entryCount) = (cursor.neededCount, cursor.entryCount)
            status.plan = cursor.plan
        case .distinct(let query, _):
            (status.examinedCount, status.resultCount) = (query.scannedCount, query.valueCount)
            (status.neededCount, status.entryCount) = (query.matchedCount, query.entryCount)
            status.plan = query.plan
        case .change(let change):
            (status.resultCount, status.neededCount) = (change.progress.modifiedCount, change.progress.matchedCount)
            if let scan = change.scan { (status.plan, status.examinedCount, status.entryCount) = scan }
        case .materialize(let work):
            (status.examinedCount, status.resultCount) = (work.rows.scannedCount, work.count)
            status.neededCount = work.rows.neededCount
            if status.plan == nil { status.plan = work.rows.searchPlan }
        case .search(let search, _): status.examinedCount = search.scoredCount
        case .explainSearch(let explained): status.examinedCount = explained.search.scoredCount
        case .textSearch(let response, _): status.examinedCount = response.results.search.examinedCount
        case .explainTextSearch(let explained): status.examinedCount = explained.search.examinedCount
        case .statistics(let scan, _, _): status.examinedCount = scan.statistics.reduce(0) { $0 + $1.documentCount }
        case .hash(let work): status.examinedCount = work.entryCount
        case .toon, .vectors, .index: break
        }
    }

    /// `trial`: the length of the slice on an event loop, in nanoseconds.
    func step(
        _ executor: Executor, _ call: inout Call, _ session: Session, streamID: UInt64, _ output: OutputBytes,
        trial: UInt64? = nil
    ) throws(DocumentError) -> Step {
        if buffers == nil {
            buffers = MemoryReservation(executor.worker.context, for: "The result")
            try buffers!.grow(to: Self.baseByteCount)
        }
        let budget = StepBudget(nanoseconds: trial ?? Self.sliceNanoseconds)
        switch kind {
        case .query(let cursor, let mode, let batchSize, let collection):
            let context = ResponseContext(executor: executor, call: call, session: session, output: output)
            return try stepQuery(cursor, mode, batchSize, collection, streamID, context, trial: trial)
        case .count(let cursor, let collection):
            guard try cursor.next(into: page, budget: budget).outcome == .done else { return .paused }
            advise(executor, found: cursor.matchedCount)
            executor.respondToCount(cursor.matchedCount, at: cursor.lsn, collection, call, session, output)
            return .responded(hold: cursor.lsn)
        case .distinct(let query, let collection):
            guard try query.step(budget: budget) == .done else { return .paused }
            try executor.respondToDistinct(query, collection, call, session, output)
            return .responded(hold: query.lsn)
        case .explain(let cursor, let collection, let begin, let advice):
            let outcome = try cursor.next(into: page, budget: budget).outcome
            page.removeAll()
            guard outcome == .done else { return .paused }
            executor.respondToExplain(cursor, collection, begin: begin, advice, call, session, output)
            return .responded(hold: cursor.lsn)
        case .search(let search, let collection):
            guard try search.step(budget: budget) == .done else { return .paused }
            try executor.respondToSearch(search, collection, call, session, output)
            return .responded(hold: search.lsn)
        case .explainSearch(let explained):
            guard try explained.step(budget: budget) == .done else { return .paused }
            executor.respondToExplain(explained, call, session, output)
            return .responded(hold: explained.search.lsn)
        case .textSearch(let response, let collection):
            guard try response.step(budget: budget) == .done else { return .paused }
            let search: any RankedSearch = response.results.search
            try executor.respond(with: search, collection, call, session, output) { output.append(response.encoded.bytes) }
            return .responded(hold: search.lsn)
        case .explainTextSearch(let explained):
            guard try explained.search.step(budget: budget) == .done else { return .paused }
            executor.respondToExplain(explained, call, session, output)
            return .responded(hold: explained.search.lsn)
        case .statistics(let scan, let database, let collection):
            guard try scan.step(budget: budget) == .done else { return .paused }
            executor.respondToStatistics(scan, database, collection, call, session, output)
            return .responded(hold: scan.lsn)
        case .toon(let query):
            guard try query.step(budget: budget, limit: executor.node.limits.frameByteCountMax) == .done else { return .paused }
            try executor.respondWithToon(query, call, session, output)
            return .responded(hold: query.lsn)
        case .vectors(let scan):
            let limit = executor.node.limits.frameByteCountMax
            guard try scan.step(executor.worker, budget: budget, limit: limit) == .done else { return .paused }
            try executor.respondWithVectors(scan, call, session, output)
            return .responded(hold: scan.lsn)
        case .vectorIndex(let cursor, let collection):
            guard try cursor.next(into: page, budget: budget).outcome == .done else { return .paused }
            try executor.respondToBuildIndex(cursor, collection, call, session, output)
            return .responded(hold: cursor.lsn)
        case .change(let change):
            return try executor.step(change, budget, &call, session, output)
        case .materialize(let work): return try executor.step(work, budget, &call, session, output)
        case .index(let awaited):
            return try executor.awaitBuild(awaited, &call, session, output)
        case .hash(let work): return try work.step(executor, call, session, output)
        }
    }

    /// Whether a write has done nothing yet, and must start again after a shortage of memory.
    var isRestartedWrite: Bool {
        if case .materialize(let work) = kind { !work.hasBegun } else { false }
    }

    /// The request has failed. Returns the error to respond with.
    func fail(with error: DocumentError) -> DocumentError {
        if case .materialize(let work) = kind { work.fail(with: error) } else { error }
    }

    /// Whether `cancelled` has a response.
    var respondsToCancellation: Bool {
        if case .change(let change) = kind { change.mayEnd } else { false }
    }

    /// Writes the final response of cancelled work that has modified documents; otherwise returns
    /// nil.
    func cancelled(
        _ executor: Executor, _ call: Call, _ session: Session, _ output: OutputBytes
    ) -> Step? {
        guard case .change(let change) = kind, change.mayEnd else { return nil }
        return executor.end(change, call, session, output)
    }

    // MARK: QUERY

    private struct ResponseContext {
        let executor: Executor
        let call: Call
        let session: Session
        let output: OutputBytes
    }

    private func stepQuery(
        _ cursor: any RowCursor, _ mode: StreamMode, _ batchSize: Int, _ collection: Collection, _ streamID: UInt64,
        _ context: ResponseContext, trial: UInt64?
    ) throws(DocumentError) -> Step {
        let limit = context.executor.node.limits.frameByteCountMax
        var budget =
            mode == .never
            ? StepBudget(
                byteCountMax: min(limit + 1 - min(page.byteCount, limit), Self.chunkByteCount), nanoseconds: Self.sliceNanoseconds
            )
            : StepBudget(
                // Until streaming begins, read one document more than a batch, so that a result of
                // exactly one batch is returned as an array.
                documentCountMax: batchSize - pageCount + (mode == .whenLarge && !isStreaming ? 1 : 0),
                byteCountMax: max(1, Self.chunkByteCount - page.byteCount),
                nanoseconds: Self.sliceNanoseconds)
        if let trial {
            budget.nanoseconds = trial
            budget.byteCountMax = max(1, min(budget.byteCountMax, Self.chunkByteCount - page.byteCount))
        }
        let (count, outcome) = try cursor.next(into: page, budget: budget)
        pageCount += count
        if page.byteCount > limit { throw DocumentError.resultTooLarge(limit) }
        // A step adds a chunk and one document at most, so the page is never far ahead of its reservation.
        try buffers!.grow(to: Self.baseByteCount + 2 * page.byteCount)
        switch outcome {
        case .paused, .full:
            if mode == .never || (outcome == .paused && !isChunkDue()) { return .paused }
            chunkBegin = 0
            writeStart(streamID, collection, cursor.lsn, context)
            writeChunk(streamID, cursor.lsn, context)
            return .chunk
        case .done:
            advise(context.executor, found: cursor.returnedCount)
            if !isStreaming && mode != .always {
                try writeList(cursor, collection, context)
            } else {
                writeStart(streamID, collection, cursor.lsn, context)
                if pageCount > 0 { writeChunk(streamID, cursor.lsn, context) }
                writeEnd(streamID, cursor, context)
            }
            return .responded(hold: cursor.lsn)
        }
    }

    private func isChunkDue() -> Bool {
        guard let flushNanoseconds else { return false }
        let now = MonotonicClock.nanoseconds()
        if chunkBegin == 0 { chunkBegin = now }
        return pageCount > 0 && now - chunkBegin >= flushNanoseconds
    }

    private func writeList(_ cursor: any RowCursor, _ collection: Collection, _ context: ResponseContext) throws(DocumentError) {
        let output = context.output
        let mark = context.executor.begin(.success, context.call, lsn: cursor.lsn, output)
        let writer = context.session.writer
        writer.beginArray("documents", isPage: cursor.isPage, collection.names, output)
        takePage(output)
        writer.endArray(count: cursor.returnedCount == 0 ? cursor.matchedCount : cursor.returnedCount, output)
        if cursor.isPage { Executor.writeNext(cursor.nextPage, output) }
        try context.executor.checkSize(mark, output)
        context.executor.end(mark, context.session, output)
    }

    private func writeStart(_ streamID: UInt64, _ collection: Collection, _ lsn: LSN, _ context: ResponseContext) {
        guard !isStreaming else { return }
        isStreaming = true
        let output = context.output
        let mark = context.executor.begin(.streamStart, context.call, lsn: lsn, output)
        output.writeMapHeader(3)
        output.writeString("stream")
        output.writeUInt(streamID)
        output.writeString("database")
        output.writeString(collection.database)
        output.writeString("collection")
        output.writeString(collection.name)
        output.endFrame(mark)
    }

    private func writeChunk(_ streamID: UInt64, _ lsn: LSN, _ context: ResponseContext) {
        let output = context.output
        let mark = context.executor.begin(.streamChunk, context.call, lsn: lsn, output)
        output.writeMapHeader(2)
        output.writeString("stream")
        output.writeUInt(streamID)
        output.writeString("documents")
        takePage(output)
        context.executor.end(mark, context.session, output)
    }

    private func writeEnd(_ streamID: UInt64, _ cursor: any RowCursor, _ context: ResponseContext) {
        let output = context.output
        let mark = context.executor.begin(.streamEnd, context.call, lsn: cursor.lsn, output)
        output.writeMapHeader(cursor.isPage ? 3 : 2)
        output.writeString("stream")
        output.writeUInt(streamID)
        output.writeString("count")
        output.writeInt(cursor.returnedCount)
        if cursor.isPage { Executor.writeNext(cursor.nextPage, output) }
        output.endFrame(mark)
    }

    /// Appends the page as a list and empties it.
    private func takePage(_ output: OutputBytes) {
        output.writeArrayHeader(pageCount)
        output.append(page.bytes)
        page.removeAll()
        pageCount = 0
    }
}
