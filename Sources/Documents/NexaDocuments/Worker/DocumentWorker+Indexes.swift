import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// Writes to collections with indexes: the checks of unique values before the commit.
extension DocumentWorker {
    /// Commits `changes`. First checks what they add to unique indexes, unless each addition was checked when it was made.
    @inline(never)
    func commitIndexed(_ options: WriteOptions) throws(DocumentError) -> LSN {
        let unique = changes.indexes.unique
        let lsn: LSN
        if unique.additions.isEmpty {
            try unique.checkAdditions(mayBlock: options.mayBlock, transaction: options.transaction)
            lsn = try commitBatch(options)
        } else {
            lsn = try withUniqueLatches(of: unique.additions.map(\.index), options) { () throws(DocumentError) in
                try unique.checkAdditions(mayBlock: options.mayBlock, transaction: options.transaction)
                return try commitBatch(options)
            }
        }
        if options.transaction == nil { changes.indexes.didCommit() }
        return lsn
    }

    /// Runs `body`, which changes several documents of these collections and commits, under the latches of their unique indexes:
    /// each addition to these is checked at once. To be called under the latches of the documents.
    @inline(__always)
    package func guardingUniqueValues<Result>(
        of collections: some Sequence<Collection>, _ options: WriteOptions, _ body: () throws(DocumentError) -> Result
    ) throws(DocumentError) -> Result {
        guard collections.contains(where: \.hasKeptIndexes) else { return try body() }
        let indexes = collections.flatMap(\.keptIndexes).filter(\.definition.isUnique)
        if indexes.isEmpty { return try body() }
        if !options.mayBlock { throw .mustOffload }
        return try withUniqueLatches(of: indexes, options) { () throws(DocumentError) in
            changes.indexes.unique.isGuarded = true
            defer { changes.indexes.unique.isGuarded = false }
            return try body()
        }
    }

    func withUniqueLatches<Result>(
        of indexes: [Index], _ options: WriteOptions, _ body: () throws(DocumentError) -> Result
    ) throws(DocumentError) -> Result {
        if indexes.isEmpty { return try body() }
        let ids: [UInt64] = indexes.map { UInt64($0.id) }
        if options.mayBlock { return try store.uniqueLatches.withLatches(ids, body) }
        guard let result = try store.uniqueLatches.withLatchesIfSoon(ids, body) else { throw .mustOffload }
        return result
    }
}
