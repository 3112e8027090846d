import NexaDocumentModel
import NexaDocuments
import Synchronization

/// The `StorageMeter` of each database with a storage limit that was written to since the node started.
/// As a job it removes those whose limit is gone. A meter counts the collections that are under its
/// name now, so a rename, a swap or a drop leaves nothing to inherit.
final class StorageMeters: Job, Sendable {
    let priority = JobPriority.system
    private let store: DocumentStore
    private let jobs: JobScheduler
    private let meters = Mutex<[String: StorageMeter]>([:])
    private let checkedVersion = Atomic<UInt64>(0)

    init(_ store: DocumentStore, _ jobs: JobScheduler) { (self.store, self.jobs) = (store, jobs) }

    func size(of database: String, limit: Int) -> Int { meter(of: database).size(limit: limit) }

    func meter(of database: String) -> StorageMeter {
        meters.withLock { meters in
            if let known = meters[database] { return known }
            let made = StorageMeter(database, store)
            made.start(in: jobs)
            meters[database] = made
            return made
        }
    }

    /// By database, as last known.
    var sizes: [String: Int] { meters.withLock { $0.mapValues(\.knownSize) } }

    func step() -> JobStep {
        let version: UInt64 = store.catalog.usersVersion
        if checkedVersion.exchange(version, ordering: .relaxed) != version {
            remove { store.catalog.view.limits(of: $0)?[.storedBytes] == nil }
        }
        return .poll(periodNanoseconds: 1_000_000_000)
    }

    func stop() { remove { _ in true } }

    private func remove(where isObsolete: (String) -> Bool) {
        let removed: [StorageMeter] = meters.withLock { meters in
            meters.keys.filter(isObsolete).compactMap { meters.removeValue(forKey: $0) }
        }
        for meter in removed { meter.end() }
    }
}
