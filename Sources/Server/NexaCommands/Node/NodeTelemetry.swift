import Logging
import NIOCore
import NexaAccess
import NexaDocuments
import NexaSettings
import NexaSystem
import NexaTLS
import NexaTelemetry
import NexaWire

/// What observes the requests of a node: counters, profiles, traces and the audit log.
package final class NodeTelemetry: Sendable {
    let logger: Logger
    /// Nil: traces are off.
    package let tracer: Tracer?
    /// Nil without `audit-log`.
    package let audit: AuditLog?
    package let profiler: Profiler
    let load: CollectionLoad
    let indexAdvisor: IndexAdvisor
    package let http = HTTPCounters()
    package let startedNanoseconds: UInt64 = MonotonicClock.nanoseconds()
    /// Gives the collections of profiles their names.
    let catalog: Catalog
    private let metricsLock = NexaLock()
    nonisolated(unsafe) private var metricsOfThreads: [LoopMetrics] = []  // guarded by `metricsLock`

    package init(_ configuration: ServerConfiguration, catalog: Catalog, tracer: Tracer?, audit: AuditLog?, logger: Logger) {
        self.logger = logger
        self.tracer = tracer
        self.audit = audit
        self.catalog = catalog
        profiler = Profiler(configuration, tracer: tracer, logger: logger)
        load = CollectionLoad { catalog.view.collection(id: $0) != nil }
        indexAdvisor = IndexAdvisor(logger: logger)
    }

    /// Sends the last spans and writes the last audit records.
    package func stop() {
        tracer?.stop()
        audit?.stop()
    }

    package var uptimeSeconds: Double { Double(MonotonicClock.nanoseconds() &- startedNanoseconds) / 1e9 }

    /// A new set of counters that `/metrics` sums up with the others.
    package func makeMetrics() -> LoopMetrics {
        let metrics = LoopMetrics()
        metricsLock.withLock { metricsOfThreads.append(metrics) }
        return metrics
    }

    package func metricsSnapshot() -> MetricsSnapshot { MetricsSnapshot(summing: metricsLock.withLock { metricsOfThreads }) }

    /// Begins the profile of a request. `shape` is that of `parts`.
    package func makeProfile(
        _ type: MessageType, arrival: UInt64, collectionID: UInt32, _ session: Session, _ parts: QueryParts? = nil,
        _ shape: NormalizedQuery? = nil
    ) -> RequestProfile {
        let profile = RequestProfile(type, arrival: arrival)
        if collectionID != 0, let collection = catalog.view.collection(id: collectionID) {
            (profile.database, profile.collection) = (collection.database, collection.name)
        }
        profile.user = session.principal?.user.name
        (profile.shape, profile.trace) = (shape?.text, parts?.trace)
        if profiler.keepsValues { profile.values = parts?.valuesText }
        return profile
    }

    /// Counts, logs and audits a failed TLS handshake. Without a `failure`, the client sent plaintext.
    /// `metrics` are those of the calling thread.
    package func noteFailedHandshake(_ failure: TLSFailure?, from peer: SocketAddress?, _ metrics: LoopMetrics) {
        metrics.add(to: .handshakesFailed)
        let address: String = peer?.ipAddress ?? "unknown"
        guard let failure else { return logger.notice("plaintext on the TLS port", metadata: ["address": "\(address)"]) }
        logger.notice("TLS handshake failed", metadata: ["reason": "\(failure)", "address": "\(address)"])
        var record = AuditRecord("TLS_HANDSHAKE", address: peer?.hostAndPort)
        record.result = ErrorCode.unauthenticated.rawValue
        record.details = [.init("reason", .string("\(failure)"))]
        audit?.write(record)
    }
}
