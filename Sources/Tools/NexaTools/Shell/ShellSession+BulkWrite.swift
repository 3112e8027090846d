import NexaBlockingClient
import NexaShell
import NexaWire

/// The sums of a `bulkWrite`. Operations are numbered from 0.
private struct BulkTotals {
    var counts: [String: Int64] = [:]
    var upserted: [MessagePackValue] = []
    var errors: [MessagePackValue] = []

    mutating func fail(_ index: Int, _ error: MessagePackValue) {
        errors.append(["index": .int(Int64(index)), "code": error["code"] ?? .null, "error": error["error"] ?? .null])
    }

    var shown: MessagePackValue {
        var entries: [MessagePackValue.Entry] = ["inserted", "matched", "modified", "deleted"].map {
            .init(key: .string($0), value: .int(counts[$0] ?? 0))
        }
        if !upserted.isEmpty { entries.append(.init("upserted", .array(upserted))) }
        if !errors.isEmpty { entries.append(.init("errors", .array(errors))) }
        return .map(entries)
    }
}

extension ShellSession {
    /// Errors that concern one operation, after which an unordered `bulkWrite` continues.
    private static let operationErrors: Set<String> = [
        "BAD_FILTER", "BAD_REQUEST", "BAD_UPDATE", "CONFLICT", "DUPLICATE", "NO_SUCH_INDEX", "TOO_LARGE",
    ]

    /// Shows the sums even if it fails, since the writes before a failure remain.
    func runBulkWrite(_ bulk: BulkWrite) throws -> Int {
        var totals = BulkTotals()
        var index: Int = 0
        for step: BulkWrite.Step in bulk.steps where totals.errors.isEmpty || !bulk.isOrdered {
            do {
                if connection.isCancelled { throw Self.cancelled }
                try run(step, at: index, &totals)
            } catch Failure.duplicate(let message) where step.documents.isEmpty {
                totals.fail(index, ["code": "DUPLICATE", "error": .string(message)])
            } catch ClientError.refused(let refusal) where step.documents.isEmpty && Self.operationErrors.contains(refusal.code) {
                totals.fail(index, refusal.payload)
            } catch {
                _ = try show(totals.shown)
                Console.note("bulkWrite stopped at operation \(index)")
                throw error
            }
            index += max(1, step.documents.count)
        }
        let count: Int = try show(totals.shown)
        guard let first: MessagePackValue = totals.errors.first else { return count }
        throw ClientError.refused(Refusal(payload: first))
    }

    private func run(_ step: BulkWrite.Step, at index: Int, _ totals: inout BulkTotals) throws {
        guard step.documents.isEmpty else {
            let response: MessagePackValue = try send(.batchWrite, step.fields + [.init("documents", .array(step.documents))])
            totals.counts["inserted", default: 0] += response["count"]?.intValue ?? 0
            for error in response["errors"]?.arrayValue ?? [] { totals.fail(index + Int(error["index"]?.intValue ?? 0), error) }
            return
        }
        let last: MessagePackValue = try change(step.type, .map(step.fields), adding: &totals.counts)
        if let id: MessagePackValue = last["upserted_id"] { totals.upserted.append(["index": .int(Int64(index)), "_id": id]) }
        if last["next"] != nil { throw Self.cancelled }
    }
}
