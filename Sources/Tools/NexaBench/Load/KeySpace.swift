import NexaBlockingClient
import NexaWire

/// The records that reads and updates use: ids `0..<records`, rounded up to whole batches, written with BATCH_WRITE or MSET.
package struct KeySpace {
    let target: LoadTarget
    let endpoint: Endpoint
    let records: UInt64
    let documentByteCount: Int
    /// The number of documents in a batch, which has at most 4 MB.
    private var batchCount: UInt64 { UInt64(min(1_000, max(1, 4_000_000 / documentByteCount))) }

    package init(target: LoadTarget, endpoint: Endpoint, records: UInt64, documentByteCount: Int) {
        self.target = target
        self.endpoint = endpoint
        self.records = records
        self.documentByteCount = documentByteCount
    }

    /// Writes the records. Nil if the last one exists already.
    package func load() throws -> (recordCount: UInt64, seconds: Double)? {
        guard try !isLoaded(), let batch = Workload.named("batch") else { return nil }
        var plan = LoadPlan()
        plan.connections = 4
        plan.depth = 2
        plan.warmUpNanoseconds = 0
        plan.durationNanoseconds = 86_400_000_000_000
        plan.batchCount = batchCount
        plan.documentByteCount = documentByteCount
        plan.requests = (records + batchCount - 1) / batchCount
        let result = try LoadRun(target: target, endpoint: endpoint, plan: plan, workload: batch).run()
        if let problem = result.failure ?? result.tally.firstProblem {
            throw LoadFailure(description: "loading \(records) records failed: \(problem) (--drop recreates the collection)")
        }
        return (result.tally.completed * batchCount, Double(result.tally.elapsedNanoseconds) / 1e9)
    }

    /// Drops the collection if it exists. Does nothing for Redis.
    package func drop() throws(ClientError) {
        guard case .nexa(let options, let requests, _) = target else { return }
        let connection = try ClientConnection.open(endpoint, options)
        do throws(ClientError) {
            _ = try connection.request(.dropCollection, Self.names(requests))
        } catch .refused(let refusal) where refusal.code == "NO_SUCH_COLLECTION" || refusal.code == "NO_SUCH_DATABASE" {
            return
        }
    }

    private func isLoaded() throws -> Bool {
        guard let found = try lastRecord() else { return false }
        guard textByteCount(of: found) == RecordText(documentByteCount: documentByteCount)?.byteCount ?? 0 else {
            throw LoadFailure(
                description: "the records of this collection have another size: --drop reloads them, "
                    + "--collection NAME puts these elsewhere")
        }
        return true
    }

    /// Nil if the record does not exist, and always for Redis, where the records are written again before each run.
    private func lastRecord() throws(ClientError) -> MessagePackValue? {
        guard case .nexa(let options, let requests, _) = target else { return nil }
        let connection = try ClientConnection.open(endpoint, options)
        let rounded = (records + batchCount - 1) / batchCount * batchCount
        guard case .map(let names) = Self.names(requests) else { return nil }
        do throws(ClientError) {
            let key = MessagePackValue.string(BenchRecord.key(of: rounded - 1))
            let answer = try connection.request(.read, .map(names + [.init("key", key)]))
            guard answer.type == .success else { return nil }
            return answer.payload
        } catch .refused(let refusal) where refusal.code == "NO_SUCH_COLLECTION" || refusal.code == "NO_SUCH_DATABASE" {
            return nil
        }
    }

    private func textByteCount(of document: MessagePackValue) -> Int {
        guard case .map(let fields) = document else { return 0 }
        let text = fields.first { $0.key.stringValue?.hasPrefix("text") == true }
        return text?.value.stringValue?.utf8.count ?? 0
    }

    private static func names(_ requests: NexaRequestOptions) -> MessagePackValue {
        ["database": .string(requests.database), "collection": .string(requests.collection)]
    }
}
