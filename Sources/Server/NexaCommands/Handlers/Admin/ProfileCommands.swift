import NexaAccess
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaTelemetry
import NexaWire

/// SLOW_QUERIES and COLLECTION_LOAD. Both run on the event loop, so they respond while the work
/// pool is saturated.
struct ProfileCommands {
    let telemetry: NodeTelemetry
    let catalog: Catalog
    let engine: Engine
    let fields: RequestFields

    private static let collectionCountMax: Int = 1_000

    func slowQueries(_ session: Session) throws(DocumentError) -> Reply {
        let limit: Int = try fields.count(.limit) ?? 100
        let (log, catalog): (SlowQueryLog, CatalogView) = (telemetry.profiler.slowQueries, self.catalog.view)
        func isVisible(_ profile: RequestProfile) -> Bool { session.owns(profile.user, in: profile.database) }
        func missing(_ advice: IndexAdvice?, _ profile: RequestProfile) -> IndexAdvice? {
            guard advice != nil, let database = profile.database, let name = profile.collection else { return nil }
            return catalog.collection(database: database, name: name)?.unlessIndexed(advice)
        }
        let (queries, shapes): ([SlowQuery], [ShapeTotals]) = (log.queries(where: isVisible), log.shapes(where: isVisible))
        let threshold: UInt64 = telemetry.profiler.thresholdNanoseconds
        let response: MessagePackValue = [
            "threshold_ms": threshold == .max ? .null : .init(millisecondsOf: threshold),
            "total": .int(Int64(shapes.reduce(0) { $0 + $1.count })),
            "queries": .array(queries.prefix(limit).map { $0.encoded(advice: missing($0.profile.advice, $0.profile)) }),
            "shapes": .array(shapes.prefix(limit).map { $0.encoded(advice: missing($0.advice, $0.last.profile)) }),
        ]
        return Reply(response, at: engine.visibleLSN)
    }

    func collectionLoad(_ session: Session) -> Reply {
        let catalog: CatalogView = self.catalog.view
        let visible: [(collection: Collection, counts: LoadCounts)] = telemetry.load.counts.compactMap { id, counts in
            guard let collection = catalog.collection(id: id),
                session.isUnlimited
                    || Authorization.decide(
                        session.principal, .read, needs: .read, in: .collection(collection.database, collection.name))
                        == .allowed
            else { return nil }
            return (collection, counts)
        }
        let busiest: ArraySlice<(collection: Collection, counts: LoadCounts)> =
            visible.sorted { ($0.counts[.busyNanoseconds], $1.collection.id) > ($1.counts[.busyNanoseconds], $0.collection.id) }
            .prefix(Self.collectionCountMax)
        let rows: [MessagePackValue] = busiest.map { .map($0.collection.nameFields + Self.entries($0.counts)) }
        let databases: [MessagePackValue] = LoadCounts.sums(visible.map { ($0.collection.database, $0.counts) })
            .prefix(Self.collectionCountMax).map { .map([.init("database", .string($0.key))] + Self.entries($0.value)) }
        return Reply(
            ["uptime_seconds": .double(telemetry.uptimeSeconds), "collections": .array(rows), "databases": .array(databases)],
            at: engine.visibleLSN)
    }

    private static func entries(_ counts: LoadCounts) -> [MessagePackValue.Entry] {
        [
            .init("reads", .uint(counts[.reads])), .init("writes", .uint(counts[.writes])),
            .init("queries", .uint(counts[.queries])),
            .init("documents_examined", .uint(counts[.documentsExamined])), .init("keys_examined", .uint(counts[.keysExamined])),
            .init("busy_ms", .init(millisecondsOf: counts[.busyNanoseconds])),
        ]
    }
}

extension Collection {
    /// `advice`, unless the collection has that index, possibly still being built.
    func unlessIndexed(_ advice: IndexAdvice?) -> IndexAdvice? {
        guard let advice else { return nil }
        let isIndexed: Bool = secondaryIndexes.contains { index in
            let keys: [IndexAdvice.Key] = index.definition.keys.map {
                IndexAdvice.Key(String(decoding: $0.path.text, as: UTF8.self), isDescending: $0.isDescending)
            }
            return index.definition.name == advice.name
                || (index.definition.filter == nil && !index.definition.isGeospatial && advice.isServed(by: keys))
        }
        return isIndexed ? nil : advice
    }
}
