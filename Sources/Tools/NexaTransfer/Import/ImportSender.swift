import NexaBlockingClient
import NexaWire

/// Parses batches and sends them over one connection, with two in flight, so that it can parse while the node works.
///
/// Invariant: a batch is finished when all its parts were answered. If an answer is lost, the batch is sent again with the same
/// `op_id`s and without other batches in flight, so that documents from the first attempt are recognised. A batch waits for
/// earlier ones with the same ids (`BatchOrder`). Used by one thread.
final class ImportSender {
    private struct Sent {
        let part: BatchRequest.Part
        let batch: RecordBatch
        let isLast: Bool
    }

    private static let batchesInFlightMax = 2
    /// The part of a frame that is reserved for the fields around the documents.
    private static let frameReserve = 4096

    private let plan: ImportPlan
    private let importID: ImportID
    private let exchange: ImportExchange
    private let request: BatchRequest
    private let matching: IDMatching
    /// Changes only with a MOVED to this sender: no other cluster knows the `op_id`s of its
    /// batches.
    private var topology: Topology
    /// The node of the last connection, and the failure that ended it.
    private var endpoint: Endpoint
    private var lastFailure: ClientError?
    private var connection: ClientConnection?
    private var documentByteCountMax = 0
    private var storesAllFields: Bool = true
    private var sent: [Sent] = []
    /// The numbers of the batches that were taken and are not settled.
    private var unsettled: [UInt64] = []
    /// Batches that have to be sent again.
    private var repeats: [RecordBatch] = []
    /// Records of the current batch whose ids exist already: from an earlier attempt to send it, or as documents of another
    /// source.
    private var doubts: [Int] = []
    private var hasNotedID: Bool = false
    private var pace = SendPace()
    private var backoff: Backoff
    private var redirects: Backoff

    init(
        _ plan: ImportPlan, columns: [String], importID: ImportID, _ exchange: ImportExchange, _ topology: Topology,
        leader: Endpoint
    ) {
        self.plan = plan
        self.importID = importID
        self.exchange = exchange
        self.topology = topology
        endpoint = leader
        backoff = Backoff(.bulkWrite, limit: .seconds(plan.retrySeconds))
        redirects = Redirect.backoff(limit: .seconds(plan.retrySeconds))
        matching = IDMatching(plan: plan)
        request = BatchRequest(plan, columns: columns, importID: importID)
    }

    /// Runs until there are no more batches, or the import stops.
    func run() {
        do throws(TransferError) {
            while try step() {}
        } catch {
            exchange.stop(error)
            takeOutstandingAnswers()
        }
        exchange.leave(abandoning: unsettled.min())
    }

    /// When the import ends because of a rejected record, receives the answers to the requests in flight.
    private func takeOutstandingAnswers() {
        do throws(TransferError) {
            while !sent.isEmpty { try receive() }
        } catch {
            exchange.noteWriting()
        }
    }

    /// Sends a batch or receives an answer; false when there is nothing left to do.
    private func step() throws(TransferError) -> Bool {
        let batch = nextBatch()
        if batch == nil && sent.isEmpty { return false }
        do throws(TransferError) {
            if let batch { try send(batch) } else { try receive() }
        } catch {
            guard case .client(let failure) = error else { throw error }
            try recover(from: failure, batch)
        }
        return true
    }

    /// The batch to send now: one to be repeated if no other is in flight, otherwise a new one if there are not too many in
    /// flight.
    private func nextBatch() -> RecordBatch? {
        if repeats.isEmpty, !(sent.first?.batch.isRepeat ?? false), sent.count(where: \.isLast) < Self.batchesInFlightMax,
            let batch = exchange.take(waits: sent.isEmpty)
        {
            unsettled.append(batch.number)
            if !batch.isRepeat { return batch }
            repeats.append(batch)
        }
        return sent.isEmpty && !repeats.isEmpty && !exchange.isStopping ? repeats.removeFirst() : nil
    }

    // MARK: Sending

    private func send(_ batch: RecordBatch) throws(TransferError) {
        if pace.nanoseconds > 0 { exchange.pause(nanoseconds: pace.nanoseconds) }
        let connection = try connected()
        doubts.removeAll()
        var (part, ids) = try prepareFirst(batch, connection)
        if part.records.isEmpty { return try settle(batch) }
        if ids.isEmpty { batch.rewrite = .none }
        exchange.declare(batch, ids: ids)
        while true {
            guard let isTurn = exchange.awaitTurn(batch, isIdle: sent.isEmpty) else { return }
            if isTurn { break }
            try receive()
        }
        while true {
            connection.enqueue(.batchWrite) { request.write(part, of: batch, into: $0) }
            let next = try following(part, of: batch)
            let isLast = next?.records.isEmpty ?? true
            sent.append(Sent(part: part, batch: batch, isLast: isLast))
            try client { () throws(ClientError) in try connection.flush() }
            guard !isLast, let next else { return }
            // The node may refuse a part and execute the next one, so parts that may share an id are not pipelined.
            if zip(ids, ids.dropFirst()).contains(where: { $0 == $1 }) {
                while !sent.isEmpty { try receive() }
            }
            part = next
        }
    }

    /// The first part of a batch, and the hashes of its ids. A batch costs a query only if it has
    /// candidates for `IDMatching`, and is parsed again only if one of them matches.
    private func prepareFirst(_ batch: RecordBatch, _ connection: ClientConnection) throws(TransferError) -> (
        BatchRequest.Part, [UInt64]
    ) {
        // The first sender to learn these types does so before any sender writes.
        if exchange.storedIDTypes == nil {
            exchange.noteStored(try client { () throws(ClientError) in try matching.storedTypes(connection) })
        }
        var types = exchange.storedIDTypes ?? []
        batch.matchedIDs.removeAll()
        while true {
            batch.outcome = BatchOutcome()
            let part = try prepare(batch, after: nil, matching: types)
            let (ids, candidates) = request.ids(of: batch, first: part, matching: types)
            if candidates.isEmpty { return (part, ids) }
            while !sent.isEmpty { try receive() }
            batch.matchedIDs = try client { () throws(ClientError) in try matching.matches(candidates, connection) }
            if batch.matchedIDs.isEmpty { return (part, ids) }
            types = []
        }
    }

    private func settle(_ batch: RecordBatch) throws(TransferError) {
        // Afterwards the batch belongs to the reader.
        let number = batch.number
        try exchange.settle(batch)
        unsettled.removeAll { $0 == number }
    }

    /// Prepares the next part after `part` was sent. If that fails, documents may have been written.
    private func following(_ part: BatchRequest.Part, of batch: RecordBatch) throws(TransferError) -> BatchRequest.Part? {
        guard part.next < batch.records.count else { return nil }
        do throws(TransferError) {
            return try prepare(batch, after: part)
        } catch {
            exchange.noteWriting()
            throw error
        }
    }

    private func prepare(_ batch: RecordBatch, after last: BatchRequest.Part?, matching types: IDTypes = []) throws(TransferError)
        -> BatchRequest.Part
    {
        let part = request.prepare(
            batch, after: last, documentByteCountMax: documentByteCountMax, matching: types,
            checksIDs: exchange.storedIDTypes?.contains(.format2) == true, storesAllFields: storesAllFields)
        if plan.onError == .stop, let first = batch.outcome.rejects.first { throw .refused(first) }
        return part
    }

    private func connected() throws(TransferError) -> ClientConnection {
        if let connection { return connection }
        let opened = try client { () throws(ClientError) in try connect() }
        opened.shouldStopWaiting = topology.failoverCheck(for: opened)
        endpoint = opened.endpoint
        documentByteCountMax = Self.documentByteCountMax(of: opened)
        storesAllFields = opened.serverInfo["features"]?.arrayValue?.contains("import") == true
        connection = opened
        return opened
    }

    private static func documentByteCountMax(of connection: ClientConnection) -> Int {
        max(0, Int(connection.serverInfo["max_frame"]?.intValue ?? 16 << 20) - frameReserve)
    }

    private func connect() throws(ClientError) -> ClientConnection {
        guard topology.isClustered else { return try topology.connectPreferringLeader() }
        guard let lastFailure else { return try topology.probe(endpoint) }
        guard let leader = try topology.findLeader(suspecting: endpoint) else { throw topology.mismatch ?? lastFailure }
        return leader
    }

    // MARK: Answers

    private func receive() throws(TransferError) {
        guard let connection else { preconditionFailure("what was sent went over a connection") }
        let reply = try client { () throws(ClientError) in try connection.receiveRaw() }
        pace.heard(isSlowDown: reply.isSlowDown)
        let answered = sent[0]
        switch reply.type {
        case .success: try read(reply.payload, answered)
        case .error:
            guard let payload = try? MessagePackValue(decoding: reply.payload) else { throw Self.unreadable }
            throw .client(.refused(Refusal(payload: payload)))
        default: throw .client(.protocolViolation("\(reply.type.name) in response to BATCH_WRITE"))
        }
        backoff.reset()
        redirects.reset()
        // Until this is done the batch counts as sent, so that it is sent again if the connection is lost.
        if answered.isLast && !doubts.isEmpty { try resolveDoubts(answered.batch, connection) }
        sent.removeFirst()
        guard answered.isLast else { return }
        guard answered.batch.rewrite == .due else { return try settle(answered.batch) }
        answered.batch.rewrite = .underway
        repeats.insert(answered.batch, at: 0)
    }

    private static var unreadable: TransferError { .client(.protocolViolation("malformed response")) }

    /// Counts the written documents and rejects the others. The answer has to account for every document of the part.
    private func read(_ payload: UnsafeRawBufferPointer, _ answered: Sent) throws(TransferError) {
        let records = answered.part.records
        guard
            let count = RecordEncoder.find("count", in: payload).flatMap({ bytes in
                var reader = MessagePackReader(bytes)
                return try? reader.readInt64()
            })
        else { throw Self.unreadable }
        let errors = try Self.errors(in: payload)
        let places = errors.compactMap { $0["index"]?.intValue.flatMap { Int(exactly: $0) } }.filter(records.indices.contains)
        let failed: Set<Int> = Set(places)
        guard (0...Int64(records.count)).contains(count), Int(count) + errors.count == records.count,
            failed.count == errors.count
        else {
            throw .client(.protocolViolation("the batch response does not account for each of its \(records.count) documents"))
        }
        let batch = answered.batch
        batch.outcome.written += Int(count)
        if count > 0 { exchange.noteWriting() }
        if !hasNotedID, let place = records.indices.first(where: { !failed.contains($0) }),
            let id = request.document(Int(records[place]), of: batch)?["_id"].flatMap({ DocumentKey($0) })
        {
            exchange.noteWritten(id: id)
            hasNotedID = true
        }
        for (place, error) in zip(places, errors) {
            let index = Int(records[place])
            if batch.isRepeat && plan.mode == .insert && error["code"]?.stringValue == "DUPLICATE" {
                doubts.append(index)
            } else {
                batch.reject(index, error["error"]?.stringValue ?? "the node gave no reason")
            }
        }
    }

    private static func errors(in payload: UnsafeRawBufferPointer) throws(TransferError) -> [MessagePackValue] {
        guard let list = RecordEncoder.find("errors", in: payload) else { return [] }
        guard let errors = try? MessagePackValue(decoding: list).arrayValue else { throw unreadable }
        return errors
    }

    // MARK: Doubts

    /// Decides about ids that existed when their batch was sent again. The document comes from this import if the import
    /// generated the id, or if it equals the record. Otherwise the record is rejected.
    private func resolveDoubts(_ batch: RecordBatch, _ connection: ClientConnection) throws(TransferError) {
        for index in doubts {
            guard let document = request.document(index, of: batch), let key = document["_id"].flatMap({ DocumentKey($0) }) else {
                continue
            }
            var isOurs = key.bytes.withUnsafeBytes { importID.made($0) }
            if !isOurs {
                let question: MessagePackValue = [
                    "database": .string(plan.database), "collection": .string(plan.collection), "key": key.value,
                    "include_vector": true,
                ]
                let reply = try client { () throws(ClientError) in try connection.request(.read, question) }
                isOurs = reply.payload["document"].map { Self.fields($0) == Self.fields(document) } ?? false
            }
            if isOurs { batch.outcome.present += 1 } else { batch.reject(index, "a document with the _id '\(key)' exists") }
        }
    }

    /// The encoded fields of a document without those that the node adds.
    private static func fields(_ document: MessagePackValue) -> [UInt8] {
        let kept = (document.mapValue ?? []).filter { entry in
            !["_id", "_created_at", "_updated_at"].contains(entry.key.stringValue)
        }
        return MessagePackValue.map(kept).encoded()
    }

    // MARK: Failures

    private func client<R>(_ body: () throws(ClientError) -> R) throws(TransferError) -> R {
        do throws(ClientError) { return try body() } catch { throw .client(error) }
    }

    /// How many requests the error answers: a final refusal is an answer, all other errors are not.
    private static func answerCount(_ error: ClientError) -> Int {
        if case .refused = error, RetryPolicy.bulkWrite.decision(after: error) == .fail { 1 } else { 0 }
    }

    /// Closes the connection. Batches without an answer are sent again, unless that cannot help or the failures have lasted too
    /// long.
    private func recover(from error: ClientError, _ batch: RecordBatch?) throws(TransferError) {
        // A new connection logs in if the node has begun to require it. A refused CONNECT is final.
        let decision: RetryDecision = RetryPolicy.bulkWrite.decision(
            after: error, canLogIn: connection != nil && topology.hasCredentials)
        connection = nil
        lastFailure = error
        if sent.count > Self.answerCount(error) { exchange.noteWriting() }
        var unanswered: [RecordBatch] = []
        for each in sent.map(\.batch) + (batch.map { [$0] } ?? []) where unanswered.last !== each { unanswered.append(each) }
        sent.removeAll()
        for each in unanswered { each.isRepeat = true }
        repeats = unanswered + repeats
        if let redirect = Redirect(error), let delay = redirects.nextDelay(now: .now) {
            // The parts of a batch that the source has written arrive as duplicates: see
            // `resolveDoubts`.
            topology = redirect.topology(from: topology)
            backoff.reset()
            exchange.pause(nanoseconds: UInt64(delay / .nanoseconds(1)))
            return
        }
        guard decision != .fail, let delay = backoff.nextDelay(now: .now) else { throw .client(error) }
        if case .retry(let leader?) = decision { topology.add(leader) }
        exchange.pause(nanoseconds: UInt64(delay / .nanoseconds(1)))
    }
}
