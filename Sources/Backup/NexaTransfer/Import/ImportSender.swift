import NexaBlockingClient
import NexaWire

/// Parses the batches of one lane and writes them to its channel, with two requests in flight, so
/// that it can parse while the node works.
///
/// Invariant: it sends its batches in order and ends at the first that it cannot finish, so the
/// channel's offset passes no record that is neither written nor rejected. A batch waits for earlier
/// ones with the same ids (`BatchOrder`). Used by one thread.
final class ImportSender {
    private struct Sent {
        let batch: RecordBatch
        /// The index in the batch of each document's record.
        var records: ContiguousArray<UInt32>
        var isLast: Bool = false
    }

    private static let inFlightCountMax: Int = 2
    /// The part of a frame that is reserved for the fields around the documents.
    private static let frameReserve: Int = 4096

    private let plan: ImportPlan
    private let lane: Lane
    /// What earlier runs have left.
    private let start: ImportState
    private let exchange: ImportExchange
    private let checkpoint: ImportCheckpoint
    private let request: BatchRequest
    private let matching: IDMatching
    private let writer: BlockingChannelWriter
    private var storedIDTypes: IDTypes?
    private var sent: [Sent] = []
    /// The numbers of the batches that were taken and are not settled.
    private var unsettled: [UInt64] = []
    private var hasNotedID: Bool = false
    private var pace = SendPace()

    init(
        _ plan: ImportPlan, columns: [String], lane: Lane, from start: ImportState, _ exchange: ImportExchange,
        _ checkpoint: ImportCheckpoint, _ topology: Topology, leader endpoint: Endpoint
    ) {
        self.plan = plan
        self.lane = lane
        self.start = start
        self.exchange = exchange
        self.checkpoint = checkpoint
        matching = IDMatching(plan: plan)
        request = BatchRequest(plan, columns: columns, importID: start.id)
        let leader = LeaderConnection(topology, leader: endpoint, limit: .seconds(plan.retrySeconds)) { delay in
            exchange.pause(nanoseconds: UInt64(delay / .nanoseconds(1)))
            return !exchange.isStopping
        }
        writer = BlockingChannelWriter(
            leader, name: lane.channelName(of: start.id), target: plan.writeFields,
            kind: plan.mode == .insert ? .documents : .operations)
    }

    /// Runs until there are no more batches, or the import stops.
    func run() {
        do throws(TransferError) {
            while try step() {}
        } catch {
            stop(because: error)
            do throws(TransferError) { try drain() } catch { stop(because: error) }
        }
        if writer.mayHaveWritten { exchange.noteWriting() }
        exchange.leave(abandoning: unsettled.min())
    }

    private func stop(because error: TransferError) {
        switch error {
        case .interrupted: return
        // A stop cuts retries short.
        case .client where exchange.isStopping: return
        default: exchange.stop(error)
        }
    }

    /// Sends a batch or receives a response; false when there is nothing left to do.
    private func step() throws(TransferError) -> Bool {
        if sent.count < Self.inFlightCountMax, let batch = exchange.take(for: lane, waits: sent.isEmpty) {
            unsettled.append(batch.number)
            try send(batch)
            return true
        }
        guard !sent.isEmpty else { return false }
        try receive()
        return true
    }

    // MARK: Sending

    private func send(_ batch: RecordBatch) throws(TransferError) {
        if pace.nanoseconds > 0 { exchange.pause(nanoseconds: pace.nanoseconds) }
        batch.committedEnd = start.channels.committedEnd(in: batch.number)
        for run in start.refusals {
            for record in run.records.clamped(to: batch.firstRecord..<batch.firstRecord + UInt64(batch.records.count)) {
                batch.notes[Int(record - batch.firstRecord)] = .refused(run.reason)
            }
        }
        var (part, ids) = try prepareFirst(batch)
        if part.records.isEmpty { return try settle(batch) }
        exchange.declare(batch, ids: ids)
        while true {
            guard let isTurn = exchange.awaitTurn(batch, isIdle: sent.isEmpty) else { throw .interrupted }
            if isTurn { break }
            try receive()
        }
        if !writer.isOpen {
            try client { () throws(ClientError) in try writer.open() }
            exchange.note(offset: writer.offset ?? 0, of: lane)
        }
        repeat {
            while sent.count >= Self.inFlightCountMax { try receive() }
            let end: UInt64 = batch.firstRecord + UInt64(part.next)
            try client { () throws(ClientError) in try writer.send(request.items, count: part.records.count, offset: end) }
            sent.append(Sent(batch: batch, records: part.records))
            guard part.next < batch.records.count else { break }
            part = try prepare(batch, after: part)
        } while !part.records.isEmpty
        sent[sent.count - 1].isLast = true
    }

    /// The first part of a batch, and the hashes of its ids. A batch costs a query only if it has
    /// candidates for `IDMatching`, and is parsed again only if one of them matches.
    private func prepareFirst(_ batch: RecordBatch) throws(TransferError) -> (BatchRequest.Part, [UInt64]) {
        if storedIDTypes == nil { storedIDTypes = try findStoredIDTypes() }
        var types: IDTypes = storedIDTypes ?? []
        while true {
            batch.outcome = BatchOutcome()
            let part = try prepare(batch, after: nil, matching: types)
            let (ids, candidates) = request.ids(of: batch, first: part, matching: types)
            if candidates.isEmpty { return (part, ids) }
            try drain()
            batch.matchedIDs = try ask { connection throws(ClientError) in try matching.matches(candidates, connection) }
            if batch.matchedIDs.isEmpty { return (part, ids) }
            types = []
        }
    }

    private func findStoredIDTypes() throws(TransferError) -> IDTypes {
        if matching.lostTypes.isEmpty { return [] }
        if let known = checkpoint.idTypes { return known }
        return try checkpoint.agree(on: try ask { connection throws(ClientError) in try matching.storedTypes(connection) })
    }

    private func prepare(_ batch: RecordBatch, after last: BatchRequest.Part?, matching types: IDTypes = []) throws(TransferError)
        -> BatchRequest.Part
    {
        let frameByteCountMax: Int = try client { () throws(ClientError) in try writer.leader.frameByteCountMax() }
        let part = request.prepare(
            batch, after: last, documentByteCountMax: max(0, frameByteCountMax - Self.frameReserve), matching: types,
            checksIDs: storedIDTypes?.contains(.format2) == true)
        if plan.onError == .stop, let first = batch.outcome.rejects.first { throw .refused(first) }
        return part
    }

    // MARK: Responses

    private func drain() throws(TransferError) {
        while !sent.isEmpty { try receive() }
    }

    private func receive() throws(TransferError) {
        switch try client({ () throws(ClientError) in try writer.receive() }) {
        case .committed(let isSlowDown):
            pace.heard(isSlowDown: isSlowDown)
            try noteCommitted(sent.removeFirst())
        case .rejected(let rejections):
            do throws(TransferError) { try reject(rejections) } catch {
                // Another `receive` would commit the batch without these records.
                sent.removeAll()
                throw error
            }
        }
    }

    private func noteCommitted(_ part: Sent) throws(TransferError) {
        part.batch.outcome.written += part.records.count
        exchange.note(offset: writer.offset ?? 0, of: lane)
        if !hasNotedID, let first = part.records.first,
            let id = request.document(Int(first), of: part.batch)?["_id"].flatMap({ DocumentKey($0) })
        {
            exchange.noteWritten(id: id)
            hasNotedID = true
        }
        if part.isLast { try settle(part.batch) }
    }

    private func reject(_ rejections: [BlockingChannelWriter.Rejection]) throws(TransferError) {
        let (batch, records) = (sent[0].batch, sent[0].records)
        var refusals: [RefusedRun] = []
        let showsReasons: Bool = exchange.showsReasons
        for rejection in rejections {
            let index: Int = Int(records[rejection.index])
            batch.reject(index, rejection.reason.message)
            if plan.onError == .stop, let reject = batch.outcome.rejects.last { throw .refused(reject) }
            let reason: String = showsReasons ? rejection.reason.message : RefusedRun.unstatedReason
            refusals.append(record: batch.firstRecord + UInt64(index), reason: reason)
        }
        try checkpoint.save(refusals: refusals)
        sent[0].records.removeSubranges(RangeSet(rejections.lazy.map { $0.index..<$0.index + 1 }))
    }

    private func settle(_ batch: RecordBatch) throws(TransferError) {
        // Afterwards the batch belongs to the reader.
        let number = batch.number
        try exchange.settle(batch)
        unsettled.removeAll { $0 == number }
    }

    // MARK: Failures

    /// No batch may be in flight.
    private func ask<R>(_ body: (ClientConnection) throws(ClientError) -> R) throws(TransferError) -> R {
        try client { () throws(ClientError) in try writer.leader.perform(body) }
    }

    /// An error here has outlasted its retries, so the batches in flight are given up.
    private func client<R>(_ body: () throws(ClientError) -> R) throws(TransferError) -> R {
        do throws(ClientError) {
            return try body()
        } catch {
            sent.removeAll()
            guard error.code == "CHANNEL_FENCED" || error.code == "CHANNEL_GAP" else { throw .client(error) }
            throw .incomplete(
                "\(plan.collection) was dropped or renamed meanwhile, or a failover has rolled back acknowledged batches, which "
                    + "--write-concern majority prevents (\(error))")
        }
    }
}
