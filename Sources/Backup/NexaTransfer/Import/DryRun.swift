import NexaWire

/// Parses batches as a sender does, but sends nothing. Used by one thread.
struct DryRun {
    /// The largest document of a node with the default limits.
    private static let documentByteCountMax: Int = 16 << 20

    private let request: BatchRequest
    private let exchange: ImportExchange
    /// Nil if ids may repeat.
    private let seen: SeenIDs?

    init(_ plan: ImportPlan, columns: [String], importID: ImportID, _ exchange: ImportExchange, seen: SeenIDs?) {
        request = BatchRequest(plan, columns: columns, importID: importID, isDryRun: true)
        self.seen = seen
        self.exchange = exchange
    }

    /// Runs until there are no more batches, or the import stops.
    func run() {
        do throws(TransferError) {
            while let batch = exchange.take(for: Lane(index: 0, count: 1), waits: true) {
                var last: BatchRequest.Part?
                repeat {
                    let part = request.prepare(batch, after: last, documentByteCountMax: Self.documentByteCountMax)
                    batch.outcome.written += part.records.count
                    rejectRepeatedIDs(part, of: batch)
                    last = part
                } while last!.next < batch.records.count
                try exchange.settle(batch)
            }
        } catch {
            exchange.stop(error)
        }
        exchange.leave()
    }

    private func rejectRepeatedIDs(_ part: BatchRequest.Part, of batch: RecordBatch) {
        guard let seen, !part.ids.isEmpty else { return }
        exchange.awaitEarlier(than: batch)
        for (hash, index) in zip(part.ids, part.idRecords) where seen.isRepeated(hash) {
            let id: String = request.document(index, of: batch)?["_id"].flatMap { DocumentKey($0)?.description } ?? ""
            batch.reject(index, "an earlier record has the _id '\(printable(id, characterCountMax: 60))'")
            batch.outcome.written -= 1
        }
    }
}
