/// A node as a service: runs until it is asked to stop, then stops in order. A node that has to change its log while the engine is
/// closed (cut it back, swap a snapshot in), or whose disk was full, is stopped, changed and started again, in the same process and on the
/// same ports.

import Logging
import NexaCluster
import NexaCommands
import NexaDocuments
import NexaSettings
import NexaSystem
import Synchronization
import UnixSignals

package struct NodeService: Sendable {
    package let configuration: ServerConfiguration
    package let logger: Logger
    package let openGateway: NodeGatewayOpener
    package let startBackups: NodeBackupsStarter
    /// Called once the node listens; not again when it starts again.
    package let onStart: @Sendable (NexaNode, (any NodeGateway)?) -> Void

    package init(
        configuration: ServerConfiguration, logger: Logger, openGateway: @escaping NodeGatewayOpener = { _ in nil },
        startBackups: @escaping NodeBackupsStarter = { _ in nil },
        onStart: @escaping @Sendable (NexaNode, (any NodeGateway)?) -> Void
    ) {
        self.configuration = configuration
        self.logger = logger
        self.openGateway = openGateway
        self.startBackups = startBackups
        self.onStart = onStart
    }

    /// Runs the node until SIGTERM or SIGINT. One that comes during a start takes effect after it.
    package func runUntilSignalled() async throws {
        let stop = StopRequest()
        let signals = await UnixSignalsSequence(trapping: .sigterm, .sigint)
        let listening = Task { for await _ in signals { stop.raise() } }
        defer { listening.cancel() }
        try await run(until: stop)
    }

    private func run(until stop: StopRequest) async throws {
        var configuration = configuration
        if let origin = configuration.memoryOrigin {
            logger.notice("memory is not set: using \(configuration.memory.text), \(origin)")
        }
        if let warning = configuration.memoryWarning { logger.warning("\(warning)") }
        // Counted over all starts of this process.
        let counters = ReplicationCounters()
        var (node, gateway) = try await start(configuration, counters)
        onStart(node, gateway)
        if let reason = ServiceManager.notifyReady() { logger.warning("cannot notify systemd: \(reason)") }
        configuration.isRestart = true
        configuration.port = node.port
        if let port = node.adminPort { configuration.adminPort = port }
        if let gateway { configuration.httpPort = .number(gateway.port) }
        var lastDiskFullRestart: ContinuousClock.Instant?
        while let restart = await end(of: node, stop, lastDiskFullRestart) {
            logger.notice("restarting", metadata: ["reason": "\(restart)"])
            do {
                try await node.stop(gateway: gateway)
            } catch {
                // A log that has failed cannot be closed in order; the next start recovers it.
                guard restart == .diskSpaceRecovered else { throw error }
            }
            if case .snapshot = restart { counters.repairs.recordSnapshotInstalled(wasDamaged: node.context.isDamaged()) }
            counters.repairs.earlierFoundCount.add(node.context.jobs.scrubber.foundCount, ordering: .relaxed)
            configuration.follow = restart.upstream ?? configuration.follow
            configuration.startsWithSnapshot = try restart.prepareDirectory(configuration, logger, counters)
            (node, gateway) = try await start(configuration, counters)
            if restart == .diskSpaceRecovered {
                lastDiskFullRestart = .now
                logger.notice("disk space is available again: the log is open")
            }
        }
        logger.info("stopping")
        await node.context.replication?.transferLeadership()
        try await node.stop(gateway: gateway)
        logger.info("stopped")
    }

    private func start(
        _ configuration: ServerConfiguration, _ counters: ReplicationCounters
    ) async throws -> (NexaNode, (any NodeGateway)?) {
        let node: NexaNode
        do {
            node = try await NexaNode.start(
                configuration, logger: logger, fileSystem: PosixFileSystem(allowsIOUring: configuration.diskReads == .auto),
                counters: counters)
        } catch {
            throw DamageReport.explaining(error, configuration)
        }
        node.context.jobs.scrubber.start(on: node.context.jobs.scheduler)
        do {
            try node.startBackups(startBackups)
            let gateway: (any NodeGateway)? = try await openGateway(node)
            node.context.joinDirectory(port: node.port, gatewayPort: gateway?.port)
            return (node, gateway)
        } catch {
            do { try await node.stop() } catch { logger.error("the store was not closed", metadata: ["error": "\(error)"]) }
            throw error
        }
    }

    /// Returns when the node is to stop: with a reason when it is to start again, nil when it is asked to end.
    private func end(
        of node: NexaNode, _ stop: StopRequest, _ lastDiskFullRestart: ContinuousClock.Instant?
    ) async -> RestartReason? {
        let hasFiles: Bool = node.context.tls != nil || node.context.telemetry.audit != nil
        let reloading =
            hasFiles ? Task { for await _ in await UnixSignalsSequence(trapping: .sighup) { node.reloadFiles() } } : nil
        defer { reloading?.cancel() }
        let memory = MemoryWatch(node.context.engine, node.context.store.memory)
        defer { memory.stop() }
        let (restarts, continuation) = AsyncStream<RestartReason>.makeStream()
        node.context.replication?.whenRestartIsNeeded { continuation.yield($0) }
        let monitor = DiskSpaceMonitor(engine: node.context.engine, logger: logger, lastStart: lastDiskFullRestart)
        let monitoring = Task { if await monitor.waitForRecovery() { continuation.yield(.diskSpaceRecovered) } }
        defer { monitoring.cancel() }
        stop.whenRaised { continuation.finish() }
        for await reason in restarts { return reason }
        return nil
    }
}

/// Whether the process was asked to end.
private final class StopRequest: Sendable {
    private let state = Mutex<(isRaised: Bool, action: (@Sendable () -> Void)?)>((false, nil))

    func raise() {
        state.withLock { state in
            state.isRaised = true
            state.action?()
        }
    }

    /// Replaces the previous action. It is called at once if the request is already raised.
    func whenRaised(_ action: @escaping @Sendable () -> Void) {
        state.withLock { state in
            state.action = action
            if state.isRaised { action() }
        }
    }
}
