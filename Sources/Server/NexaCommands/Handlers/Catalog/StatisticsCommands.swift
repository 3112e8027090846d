/// COLLECTION_STATS and GET_DATABASE_STATS.

import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaWire

struct StatisticsCommands: RequestHandler {
    let executor: Executor

    func collectionStatistics(_ call: inout Call, _ payload: Bytes, _ session: Session) throws(DocumentError) -> Outcome {
        let (database, name) = try fields.requiredCollection(session)
        let position = try readPosition(&call)
        guard let collection = catalog.view.collection(database: database, name: name) else {
            throw Catalog.noSuchCollection(name, database: database)
        }
        let scan = worker.makeStatistics([collection], atLeast: position, deadline: try fields.deadline(of: call, policy))
        scan.readsDocuments = try wantsScan(payload)
        return .continuing(Statistics(scan: scan, database: database, collection: collection))
    }

    func databaseStatistics(_ call: inout Call, _ payload: Bytes, _ session: Session) throws(DocumentError) -> Outcome {
        _ = try fields.text(.database)
        let database = fields.requestedDatabase(session)
        let position = try readPosition(&call)
        guard let collections = catalog.view.unsortedCollections(of: database) else {
            throw Catalog.noSuchDatabase(database)
        }
        let scan = worker.makeStatistics(collections, atLeast: position, deadline: try fields.deadline(of: call, policy))
        scan.readsDocuments = try wantsScan(payload)
        return .continuing(Statistics(scan: scan, database: database, collection: nil))
    }

    private func wantsScan(_ payload: Bytes) throws(DocumentError) -> Bool {
        var wantsScan: Bool? = true
        fields.eachOther(in: payload) { name, value in
            var reader = MessagePackReader(value)
            if name.isEqual(to: "scan"), value[0] != 0xC0 { wantsScan = try? reader.readBool() }
        }
        guard let wantsScan else {
            throw DocumentError(.badRequest, "'scan' must be true or false", details: [.init("field", "scan")])
        }
        return wantsScan
    }
}

private struct Statistics: LongOperation {
    /// The collections that the statistics of a database list.
    private static let largestCountMax = 100

    let scan: StatisticsScan
    let database: String
    let collection: Collection?

    func report(to status: inout RunningOperation.Status) {
        status.examinedCount = scan.statistics.reduce(0) { $0 + $1.documentCount }
    }

    func step(_ slice: inout OperationSlice) throws(DocumentError) -> OperationStep {
        guard try scan.step(budget: slice.budget) == .done else { return .paused }
        var total = CollectionStatistics()
        var largest: Largest<Int> = Largest(countMax: Self.largestCountMax)
        for (place, one) in scan.statistics.enumerated() {
            total.documentCount += one.documentCount
            total.isEstimate = total.isEstimate || one.isEstimate
            total.byteCount += one.byteCount
            total.diskByteCount += one.diskByteCount
            total.indexDiskByteCount += one.indexDiskByteCount
            largest.add(place, byteCount: one.diskByteCount + one.indexDiskByteCount)
        }
        var entries: [MessagePackValue.Entry] = [
            .init("database", .string(database)),
            collection.map { .init("collection", .string($0.name)) }
                ?? .init("collections_count", .int(Int64(scan.statistics.count))),
        ]
        if scan.readsDocuments {
            entries.append(.init("documents_count", .int(Int64(total.documentCount))))
            entries.append(.init("storage_bytes", .int(Int64(total.byteCount))))
        }
        entries += total.sizeEntries(of: scan)
        if collection == nil {
            let listed: [MessagePackValue] = largest.sorted.map { place, _ in
                .map([.init("name", .string(scan.collections[place].name))] + scan.statistics[place].sizeEntries(of: scan))
            }
            entries.append(.init("largest_collections", .array(listed)))
            entries += slice.executor.catalog.view.limits(of: database)?.entries ?? []
            entries += slice.executor.tenants.holdings.entries(of: database)
        }
        return slice.respond(entries, at: scan.lsn)
    }
}

extension CollectionStatistics {
    /// The fields that the total and each listed collection have in common.
    fileprivate func sizeEntries(of scan: StatisticsScan) -> [MessagePackValue.Entry] {
        let disk: [MessagePackValue.Entry] = [
            .init("disk_bytes", .uint(diskByteCount)), .init("index_disk_bytes", .uint(indexDiskByteCount)),
        ]
        if scan.readsDocuments { return disk }
        return disk + [.init("estimated_count", .int(Int64(documentCount))), .init("count_is_exact", .bool(!isEstimate))]
    }
}
