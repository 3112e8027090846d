import NexaDocumentModel
import NexaDocuments
import NexaSystem

/// Carries the schema, chunks and WAL records from the source of a move to its target, under one
/// ticket. Apart from the pages of the schema, no request grows with the number of collections.
final class MoveCopy {
    let source: MovePeer
    let target: MovePeer
    let ticket: UInt64
    let mergesUsers: Bool
    private(set) var progress: MoveProgress
    /// The target drops what it has with the next schema.
    private(set) var restarts: Bool
    private(set) var throttle: MoveThrottleControl
    /// Of the schema that the target has.
    private(set) var digest: String = ""
    /// The WAL after it is replayed for every collection of that schema. So the copy can skip what was
    /// written since, and does not chase the end of a collection that grows.
    private var replayStart: LSN = 0
    private var order = MoveOrder()
    /// The last receipt that was copied, and nil after all. The replay brings those of later writes.
    private(set) var receiptKey: [UInt8]? = []
    private var retainedAt: ContinuousClock.Instant?

    init(
        _ source: MovePeer, _ target: MovePeer, ticket: UInt64, from progress: MoveProgress, restarts: Bool, mergesUsers: Bool,
        throttle: MoveThrottleControl
    ) {
        (self.source, self.target, self.ticket, self.progress) = (source, target, ticket, progress)
        (self.restarts, self.mergesUsers, self.throttle) = (restarts, mergesUsers, throttle)
    }

    /// Makes the target's catalog equal to the source's.
    func sendSchema() throws(MoveError) -> MoveHeader {
        let byteCountMax = UInt64(target.frameByteCountMax / 4)
        var page: MoveOutSchema.Response = try source.run(MoveOutSchema(ticket: ticket, first: 0, maxBytes: byteCountMax))
        guard let header = page.header else { throw .refused("the source's schema has no header") }
        var count: Int = page.collections.count
        while count < header.collectionCount {
            try target.run(
                MoveInSchema(ticket: ticket, header: page.header, collections: page.collections, mergesUsers: mergesUsers))
            page = try source.run(
                MoveOutSchema(ticket: ticket, digest: page.digest, first: UInt64(count), maxBytes: byteCountMax))
            guard !page.collections.isEmpty else { throw .refused("the source's schema lacks collections") }
            count += page.collections.count
        }
        progress.consistentLSN = max(progress.consistentLSN, page.lsn)
        // The entries of a record depend on the schema.
        progress.part = 0
        let applied: MoveInSchema.Response = try target.run(
            MoveInSchema(
                ticket: ticket, header: page.header, collections: page.collections, progress: progress, restarts: restarts,
                mergesUsers: mergesUsers))
        guard let stored = applied.progress else { throw .refused("the target has stored no progress") }
        (progress, restarts, digest, order) = (stored, false, page.digest, MoveOrder(ids: applied.ids, end: stored.end))
        replayStart = progress.lsn
        return header
    }

    func copyChunk() throws(MoveError) {
        let chunk: MoveOutScan.Response = try source.run(scan(from: progress.copying))
        progress.copying = order.advancing(progress.copying, by: Int(chunk.finished), through: chunk.lastKey)
        progress.consistentLSN = max(progress.consistentLSN, chunk.lsn)
        progress.copiedCount += chunk.count
        try write(chunk.entries)
    }

    func copyReceipts(after key: [UInt8]) throws(MoveError) {
        let chunk: MoveOutScan.Response = try source.run(
            MoveOutScan(
                ticket: ticket, digest: digest, places: [UInt64(Receipt.place)], afterKey: key, through: replayStart,
                hashes: false))
        if !chunk.entries.isEmpty { try write(chunk.entries) }
        receiptKey = chunk.finished == 0 ? chunk.lastKey : nil
    }

    /// Compares the hashes of one chunk. `follow` takes the target to the LSN at which the source has read.
    func verifyChunk(follow: (LSN) throws(MoveError) -> Void) throws(MoveError) {
        let range: MoveOutScan = scan(from: progress.verifying, hashes: true)
        let original: MoveOutScan.Response = try source.run(range)
        try follow(original.lsn)
        guard try target.run(MoveInHash(ticket: ticket, places: range.places, afterKey: range.afterKey)).hash == original.hash
        else {
            let first: MoveOutSchema = MoveOutSchema(ticket: ticket, digest: digest, first: range.places[0] - 1, maxBytes: 1)
            let name: String = try source.run(first).collections.first?.name ?? ""
            let others: String = range.places.count > 1 && original.finished > 0 ? ", or of one that was copied after it," : ""
            throw .refused("the copy of the collection '\(name)'\(others) differs: abort the move and repeat it")
        }
        progress.verifying = order.advancing(progress.verifying, by: Int(original.finished), through: original.lastKey)
    }

    /// Applies one chunk of the WAL. Returns whether it has reached `lsn`, or else the end of the WAL, and
    /// has taken no longer than `duration`.
    @discardableResult
    func follow(through lsn: LSN? = nil, within duration: Duration? = nil) throws(MoveError) -> Bool {
        let (start, before): (ContinuousClock.Instant, MoveProgress) = (.now, progress)
        let retains: Bool = retainedAt.map { start - $0 >= .seconds(1) } ?? true
        if retains { retainedAt = start }
        let chunk: MoveOutLog.Response = try source.run(
            MoveOutLog(
                ticket: ticket, digest: digest, position: progress.position, part: progress.part, through: lsn, retains: retains,
                writeRate: throttle.bytesPerSecond))
        (progress.position, progress.part) = (chunk.position, chunk.part)
        if progress != before || lsn != nil { try write(chunk.entries) }
        let isDone: Bool = progress.lsn >= lsn ?? chunk.lsn && duration.map { .now - start <= $0 } ?? true
        throttle.note(
            MoveThrottleControl.Round(
                end: .now, sourceLSN: chunk.lsn, targetLSN: progress.lsn, byteCount: chunk.entries.count, hasCaughtUp: isDone))
        return isDone
    }

    private func scan(from cursor: MoveCursor, hashes: Bool = false) -> MoveOutScan {
        // A place takes up to 5 bytes.
        let countMax: Int = min(MoveChunk.collectionCountMax, min(source.frameByteCountMax, target.frameByteCountMax) / 20)
        return MoveOutScan(
            ticket: ticket, digest: digest, places: order.places(from: cursor, countMax: countMax), afterKey: cursor.key,
            through: hashes ? nil : replayStart, hashes: hashes)
    }

    /// Writes a chunk and then `progress`, in parts that fit the target's frames.
    private func write(_ entries: [UInt8]) throws(MoveError) {
        var rest: ArraySlice<UInt8> = entries[...]
        repeat {
            let part: ArraySlice<UInt8> = rest.prefix(target.frameByteCountMax / 2)
            rest = rest.dropFirst(part.count)
            try target.run(
                MoveInWrite(
                    ticket: ticket, entries: Array(part), staged: UInt64(part.startIndex), progress: rest.isEmpty ? progress : nil
                ))
        } while !rest.isEmpty
    }
}
