import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaSystem
import NexaWire

/// When a result becomes a stream.
package enum StreamMode: Equatable, Sendable {
    case never
    /// When it exceeds one batch or `max-frame`.
    case whenLarge
    case always
}

/// The result of a QUERY or an AGGREGATE, as one array or as a stream of chunks. A stream that
/// waits for credit holds no rows, except those for which `max-frame` left no room in its last
/// chunk.
final class RowStream: LongOperation {
    /// Bytes of documents in one chunk.
    static let chunkByteCount = 256 << 10
    /// At least what a chunk's frame has besides its rows.
    private static let framingByteCount = 64

    /// A chunk that is not full is sent after this time, so that a stream with few matches does not
    /// time out; nil: never.
    var flushNanoseconds: UInt64?
    var advice: ScanAdvice?
    private var cursor: any RowCursor
    private let mode: StreamMode
    private let batchSize: Int
    private let collection: Collection
    /// Rows that were found and are not yet framed.
    private let page: OutputBytes
    private var pageCount = 0
    /// How the cursor's last step ended, while some of its rows wait for the next chunk.
    private var heldOutcome: StepOutcome?
    /// Covers the page and its copy in the response.
    private var memory: MemoryReservation
    private var isStreaming = false
    /// When the current chunk was begun, in `MonotonicClock`; 0: it was not.
    private var chunkBegin: UInt64 = 0

    init(_ cursor: any RowCursor, _ mode: StreamMode, batchSize: Int, of collection: Collection, _ executor: Executor) {
        page = executor.mayBlock ? OutputBytes() : executor.trialPage
        self.cursor = cursor
        self.mode = mode
        self.batchSize = batchSize
        self.collection = collection
        memory = MemoryReservation(executor.worker.context, for: "The result")
    }

    func report(to status: inout RunningOperation.Status) {
        cursor.report(to: &status, resultCount: cursor.returnedCount)
        status.snapshotLSN = isStreaming && (cursor as? SpooledCursor)?.isFilled != true ? cursor.lsn : nil
    }

    func releaseIterators() { cursor.park() }
    var rows: RowStream? { self }

    /// The client is slow: releases what need not be held meanwhile.
    func park() {
        cursor.park()
        if pageCount == 0 { page.removeAll(keepingCapacity: false) } else { page.shrinkToFit() }
        memory.shrink(to: page.byteCount)
    }

    /// Runs the cursor into a temporary file, for one slice. Returns whether that is complete. Rows
    /// that the page holds stay in memory.
    func spool() throws(DocumentError) -> Bool {
        if heldOutcome == .done { return true }
        if let spooled = cursor as? SpooledCursor { return try spooled.fill() }
        cursor = try SpooledCursor(cursor, batchSize: batchSize, memory.context)
        advice = nil
        return false
    }

    func step(_ slice: inout OperationSlice) throws(DocumentError) -> OperationStep {
        let outcome: StepOutcome = if let heldOutcome { heldOutcome } else { try fillPage(slice) }
        // A step adds at most a chunk and one document, so the page is never far ahead of this.
        try memory.grow(to: 2 * page.byteCount)
        if outcome != .done, mode == .never || (outcome == .paused && !isChunkDue()) { return .paused }
        let isArray = outcome == .done && !isStreaming && mode != .always ? try writeArray(slice) : false
        if !isArray {
            chunkBegin = 0
            writeStart(slice)
            if pageCount > 0 || outcome != .done { try writeChunk(slice) }
            heldOutcome = pageCount == 0 ? nil : outcome == .done ? .done : .full
            guard outcome == .done, pageCount == 0 else { return .chunk }
            writeEnd(slice)
        }
        advice?.log(found: cursor.returnedCount, slice.executor.telemetry.indexAdvisor)
        return .responded(hold: cursor.lsn)
    }

    private func fillPage(_ slice: borrowing OperationSlice) throws(DocumentError) -> StepOutcome {
        let limit = slice.executor.policy.frameByteCountMax
        var budget = slice.budget
        // On an event loop, the whole result is at most one chunk.
        budget.byteCountMax = max(1, Self.chunkByteCount - (mode == .never && slice.executor.mayBlock ? 0 : page.byteCount))
        if mode == .never {
            budget.byteCountMax = min(budget.byteCountMax, limit + 1 - min(page.byteCount, limit))
        } else {
            // Until streaming begins, one more than a batch is read, so that a result of exactly
            // one batch is returned as an array.
            budget.documentCountMax = batchSize - pageCount + (mode == .whenLarge && !isStreaming ? 1 : 0)
        }
        let (count, outcome) = try cursor.next(into: page, budget: budget)
        pageCount += count
        if mode == .never, page.byteCount > limit { throw DocumentError.resultTooLarge(limit) }
        return outcome
    }

    private func isChunkDue() -> Bool {
        guard let flushNanoseconds else { return false }
        let now = MonotonicClock.nanoseconds()
        if chunkBegin == 0 { chunkBegin = now }
        return pageCount > 0 && now - chunkBegin >= flushNanoseconds
    }

    /// Returns false, with nothing written, if the result has to be a stream because of its size.
    private func writeArray(_ slice: borrowing OperationSlice) throws(DocumentError) -> Bool {
        let output: OutputBytes = slice.output
        let mark = slice.executor.begin(.success, slice.call, lsn: cursor.lsn, output)
        if cursor.isPage { QueryCommand.beginPage(output) }
        output.writeArrayHeader(pageCount)
        output.append(page.bytes)
        if pageCount == 0 { slice.executor.unreturnedCount = cursor.matchedCount }
        if cursor.isPage { QueryCommand.writeNext(cursor.nextPage, output) }
        if mode == .whenLarge, slice.executor.isTooLarge(mark, output) {
            output.truncate(to: mark.offset)
            return false
        }
        try slice.executor.checkSize(mark, output)
        slice.executor.end(mark, slice.session, output)
        return true
    }

    private func beginFrame(_ type: MessageType, fieldCount: Int, _ slice: borrowing OperationSlice) -> FrameMark {
        let mark = slice.executor.begin(type, slice.call, lsn: cursor.lsn, slice.output)
        slice.output.writeMapHeader(1 + fieldCount)
        slice.output.writeString("stream")
        slice.output.writeUInt(slice.streamID)
        return mark
    }

    private func writeStart(_ slice: borrowing OperationSlice) {
        guard !isStreaming else { return }
        isStreaming = true
        let (mark, output) = (beginFrame(.streamStart, fieldCount: 2, slice), slice.output)
        output.writeString("database")
        output.writeString(collection.database)
        output.writeString("collection")
        output.writeString(collection.name)
        output.endFrame(mark)
    }

    /// Moves as many rows from the page into a chunk as `max-frame` allows. A row that exceeds it
    /// alone is treated as by READ.
    private func writeChunk(_ slice: borrowing OperationSlice) throws(DocumentError) {
        let limit = slice.executor.policy.frameByteCountMax
        let (count, byteCount) = leadingRows(within: limit - Self.framingByteCount)
        let (mark, output) = (beginFrame(.streamChunk, fieldCount: 1, slice), slice.output)
        output.writeString("documents")
        output.writeArrayHeader(count)
        output.append(UnsafeRawBufferPointer(rebasing: page.bytes[..<byteCount]))
        try slice.executor.checkDocumentSize(mark, slice.session, output)
        slice.executor.endFinal(mark, slice.session, output)
        page.removeFirst(byteCount)
        pageCount -= count
    }

    /// The first rows of the page that fit, and at least one. Only a page that does not fit is
    /// walked.
    private func leadingRows(within byteCountMax: Int) -> (count: Int, byteCount: Int) {
        guard page.byteCount > byteCountMax else { return (pageCount, page.byteCount) }
        var reader = MessagePackReader(page.bytes)
        var rows = (count: 0, byteCount: 0)
        while (try? reader.skipValue()) != nil, rows.count == 0 || reader.position <= byteCountMax {
            rows = (rows.count + 1, reader.position)
        }
        precondition(rows.count > 0, "a page consists of whole rows")
        return rows
    }

    private func writeEnd(_ slice: borrowing OperationSlice) {
        let (mark, output) = (beginFrame(.streamEnd, fieldCount: cursor.isPage ? 2 : 1, slice), slice.output)
        output.writeString("count")
        output.writeInt(cursor.returnedCount)
        if cursor.isPage { QueryCommand.writeNext(cursor.nextPage, output) }
        output.endFrame(mark)
    }
}
