import Logging
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import Synchronization

/// What all jobs of indexes have in common. It ends the access method's job with the index or the
/// leadership, makes it again after an error, applies back-pressure, and logs the build.
final class IndexJob: Job, CustomStringConvertible {
    private static let logNanoseconds: UInt64 = 10_000_000_000

    let priority: JobPriority
    private let index: any CatalogIndex
    private let collection: Collection
    private let host: JobHost
    private let epoch: Epoch
    private let didStep: () -> Void
    private let didEnd: () -> Void
    private var job: (any Job)?
    /// When the running build was last logged, in `MonotonicClock`; nil if there is none.
    private var loggedAt: UInt64?

    /// Nil if there is nothing to do. `didStep` is called while a request waits for the index.
    init?(
        _ index: any CatalogIndex, of collection: Collection, _ host: JobHost, didStep: @escaping () -> Void,
        didEnd: @escaping () -> Void
    ) {
        epoch = host.store.engine.epoch
        guard index.needsJob, let job = Self.makeJob(index, collection, host) else { return nil }
        self.index = index
        self.collection = collection
        self.host = host
        (self.didStep, self.didEnd) = (didStep, didEnd)
        self.job = job
        priority = job.priority
    }

    private static func makeJob(_ index: any CatalogIndex, _ collection: Collection, _ host: JobHost) -> (any Job)? {
        host.store.catalog.accessMethods.all[index.header.methodPosition].makeJob(for: index, of: collection, host)
    }

    var description: String { "\(index.traits.noun) \(index.name) of \(collection.database).\(collection.name)" }
    var database: String { collection.database }
    var progress: JobProgress? { job?.progress }

    func step() throws(DocumentError) -> JobStep {
        defer { if index.header.waiterCount.load(ordering: .relaxed) > 0 { didStep() } }
        let step: JobStep = try work()
        if step == .done { didEnd() }
        return step
    }

    private func work() throws(DocumentError) -> JobStep {
        guard host.isLeader(), host.store.engine.epoch == epoch, collection.has(index), index.needsJob,
            let current = job.take() ?? Self.makeJob(index, collection, host)
        else { return .done }
        logBuild()
        let step = try current.step()
        job = current
        logBuild()
        // Flushes and compactions come first: when they fall behind, all writes have to wait.
        guard step == .worked, host.store.engine.pressure > 0.5 else { return step }
        return .sleep(nanoseconds: max(host.store.engine.bulkDelayNanoseconds, 2_000_000))
    }

    private func logBuild() {
        let (state, now) = (index.state, MonotonicClock.nanoseconds())
        guard state == .building ? loggedAt.map({ now - $0 >= Self.logNanoseconds }) ?? true : loggedAt != nil else { return }
        loggedAt = state == .building ? now : nil
        let noun = index.traits.noun
        var metadata: Logger.Metadata = [
            "database": "\(collection.database)", "collection": "\(collection.name)", "index": "\(index.name)",
            "documents": "\(index.header.builtCount.load(ordering: .relaxed))",
        ]
        switch state {
        case .building: host.logger.info("building \(noun == "index" ? "an" : "a") \(noun)", metadata: metadata)
        case .ready: host.logger.notice("\(noun) built", metadata: metadata)
        case .failed(let reason):
            metadata["reason"] = "\(reason)"
            host.logger.warning("\(noun) build failed", metadata: metadata)
        }
    }
}
