import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// Databases, collections and documents over one engine: what the server calls.
///
/// Shared by all threads; each thread makes itself a `DocumentWorker` for reads and writes.
package final class DocumentStore: Sendable {
    package let engine: Engine
    package let catalog: Catalog
    package let ids: DocumentIDGenerator
    package let clock: WallClock
    package let idempotency: IdempotencyTable
    package let memory: MemoryAccountant
    package let upserts = UpsertLatches()
    /// The latches of unique indexes, by the ids of the indexes. They are taken after the latches of keys.
    package let uniqueLatches = KeyLatches()
    /// The latches of ingest channels, by the hashes of their keys. They are taken before all others.
    let channelLatches = KeyLatches()
    package let optimizations: Optimizations
    private let following: ObserverToken

    /// Reads the catalog of `engine`. `age` is in microseconds. `firstID` is the lowest id for a new
    /// collection or index: tests set it just below a byte carry.
    package init(
        engine: Engine, accessMethods: IndexAccessMethods, clock: WallClock = .system,
        age: @escaping @Sendable () -> UInt64 = BootTime.microseconds,
        idempotency options: IdempotencyOptions = IdempotencyOptions(), firstID: UInt32 = 1, grants: GrantPolicy? = nil,
        temporaryByteCountMax: Int = .max, optimizations: Optimizations = .all
    ) throws(DocumentError) {
        self.engine = engine
        self.clock = clock
        memory = MemoryAccountant(engine, policy: grants, temporaryByteCountMax: temporaryByteCountMax)
        self.optimizations = optimizations
        let idempotency = try DocumentError.mapping { () throws(StorageError) in
            try IdempotencyTable(engine: engine, clock: clock, age: age, options: options)
        }
        self.idempotency = idempotency
        let catalog = try Catalog(
            engine: engine, clock: clock, idempotency: idempotency, firstID: firstID, accessMethods: accessMethods)
        self.catalog = catalog
        following = engine.addCatalogObserver { [weak catalog, weak idempotency] lsn, payload in
            catalog?.follow(payload, lsn: lsn)
            idempotency?.follow(payload)
        }
        ids = DocumentIDGenerator(clock: clock)
    }

    deinit { engine.removeCatalogObserver(following) }

    /// A worker for one thread.
    package func makeWorker() -> DocumentWorker { DocumentWorker(store: self) }
}

extension EngineOptions {
    /// Options for the engine under a `DocumentStore`: it counts the documents of each collection.
    package static func documents(memoryByteCount: Int = 256 << 20) -> EngineOptions {
        var options = EngineOptions(memoryByteCount: memoryByteCount)
        options.counting = EntryCounting(replacingBits: DocumentFlags.replaced.rawValue, isCounted: { !IndexNote.isKey($0) })
        options.addsData = KeySpace.addsData
        return options
    }
}

/// The optimizations that queries on a store apply. The optimizer's `Optimization` names the bits.
package struct Optimizations: Equatable, Sendable {
    package let disabled: UInt64

    package static let all = Optimizations(disabled: 0)

    package init(disabled: UInt64) { self.disabled = disabled }
}
