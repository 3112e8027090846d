import Logging
import NexaDocuments
import NexaQuery
import NexaSystem
import NexaTelemetry
import NexaWire

/// Logs queries that look at very many documents to find a few, with the index that would help: a few lines a minute, and each
/// index once in half an hour.
package final class IndexAdvisor: Sendable {
    /// A query that looks at fewer documents is quick enough.
    package static let documentCountMin = 50_000
    private static let lineCountMax = 3
    private static let periodNanoseconds: UInt64 = 60_000_000_000
    /// For how many periods an index is not logged again.
    private static let silentPeriods = 30

    private struct Told: Hashable {
        let collection: UInt32
        let advice: IndexAdvice
    }

    private let logger: Logger
    private let lock = NexaLock()
    // Guarded by `lock`.
    nonisolated(unsafe) private var told: Set<Told> = []
    nonisolated(unsafe) private var period: UInt64 = 0
    nonisolated(unsafe) private var lineCount = 0

    init(logger: Logger) { self.logger = logger }

    /// `filter` and `sort` are those of the request, as MessagePack.
    func consider(
        _ collection: Collection, examined: Int, found: Int, filter: UnsafeRawBufferPointer, sort: UnsafeRawBufferPointer
    ) {
        var parts = QueryParts()
        (parts.filter, parts.sort) = (filter, sort)
        guard examined >= Self.documentCountMin, IndexAdvice.wouldHelp(examined: examined, needed: found),
            let advice = collection.unlessIndexed(NormalizedQuery(parts)?.advice),
            mayTell(Told(collection: collection.id, advice: advice), now: MonotonicClock.nanoseconds())
        else { return }
        logger.warning(
            "a query examined many more documents than it returned: consider an index",
            metadata: [
                "database": "\(collection.database)", "collection": "\(collection.name)", "examined": "\(examined)",
                "found": "\(found)", "index": "\(advice.text)",
            ])
    }

    private func mayTell(_ what: Told, now: UInt64) -> Bool {
        lock.withLock {
            let current = now / Self.periodNanoseconds
            if current != period {
                if current / UInt64(Self.silentPeriods) != period / UInt64(Self.silentPeriods) { told.removeAll() }
                (period, lineCount) = (current, 0)
            }
            guard lineCount < Self.lineCountMax, told.insert(what).inserted else { return false }
            lineCount += 1
            return true
        }
    }
}

/// A query that may turn out to be a selective full scan. The request's bytes outlive it.
struct ScanAdvice {
    private let cursor: QueryCursor
    private let collection: Collection
    private let filter: Bytes
    private let sort: Bytes

    init(_ cursor: QueryCursor, _ spec: QuerySpec, _ collection: Collection) {
        (self.cursor, self.collection, filter, sort) = (cursor, collection, spec.filter, spec.sort)
    }

    func log(found: Int, _ advisor: IndexAdvisor) {
        guard cursor.scannedCount >= IndexAdvisor.documentCountMin, case .collection = cursor.plan.access else { return }
        advisor.consider(collection, examined: cursor.scannedCount, found: found, filter: filter, sort: sort)
    }
}
