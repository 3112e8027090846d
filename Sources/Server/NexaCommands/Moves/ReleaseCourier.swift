import Logging
import NexaBlockingClient
import NexaDocuments
import NexaSettings
import NexaSystem
import NexaWire
import Synchronization

/// Sends ADOPT_DATABASE for the releases whose mover has not. It has a thread only while it does, so
/// an unreachable target delays no job.
final class ReleaseCourier: Sendable {
    typealias Release = (database: String, placement: Placement)

    private static let timeout: Duration = .seconds(2)
    private static let warningNanoseconds: UInt64 = 60_000_000_000

    private let configuration: ServerConfiguration
    private let logger: Logger
    private let state = Mutex<(isBusy: Bool, delivered: [Release], warnedAt: UInt64?)>((false, [], nil))

    init(_ configuration: ServerConfiguration, logger: Logger) { (self.configuration, self.logger) = (configuration, logger) }

    /// Those that their target has acknowledged since the last call.
    func takeDelivered() -> [Release] { state.withLock { exchange(&$0.delivered, with: []) } }

    /// Returns at once. Does nothing while earlier ones are being sent.
    func send(_ releases: [Release]) {
        guard !releases.isEmpty, state.withLock({ !exchange(&$0.isBusy, with: true) }) else { return }
        let isStarted: Bool = detachThread { [self] in
            for release in releases { deliver(release) }
            state.withLock { $0.isBusy = false }
        }
        if !isStarted { state.withLock { $0.isBusy = false } }
    }

    private func deliver(_ release: Release) {
        var failures: [String] = []
        for endpoint in release.placement.peer.compactMap({ Endpoint(parsing: $0) }) {
            do {
                let request: MessagePackValue = [
                    "database": .string(release.database), "secret": .string(release.placement.peerSecret),
                ]
                let options: ClientConnection.Options = try .forOtherCluster(configuration, timeout: Self.timeout)
                _ = try ClientConnection.openWithoutLogin(endpoint, options).request(.adoptDatabase, request)
                return state.withLock { $0.delivered.append(release) }
            } catch {
                failures.append("\(error)")
            }
        }
        let now: UInt64 = MonotonicClock.nanoseconds()
        guard state.withLock({ $0.warnedAt.map { now - $0 >= Self.warningNanoseconds } ?? true }) else { return }
        state.withLock { $0.warnedAt = now }
        logger.warning(
            "the target of a move has not confirmed that it owns the database; repeat `nexadb move` if this lasts",
            metadata: ["database": "\(release.database)", "reason": "\(failures.joined(separator: "; "))"])
    }
}
