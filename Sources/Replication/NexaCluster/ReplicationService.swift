// The entry point of replication for the rest of the node. It is created with the store, started
// once the node listens and stopped before the engine closes. It owns the replication loop, the two
// worker threads and the `ReplicationDriver`.
//
// Sendable: the driver is confined to the loop, and other threads only post to it. The WAL writer
// calls `walAdvanced` after each group commit, which costs one atomic exchange and at most one
// pending wake-up, whatever the number of followers.

import Logging
import NIOCore
import NIOPosix
import NexaDocuments
import NexaReplication
import NexaSettings
import NexaStorage
import NexaSystem
import NexaTLS
import NexaWire
import Synchronization

package final class ReplicationService: Sendable {
    package var counters: ReplicationCounters { environment.counters }
    package var users: ClusterUsers { environment.users }
    /// Nil if no external coordinator is configured.
    package var coordinatorHealth: CoordinatorHealth? { environment.coordinator?.health }
    /// For connections to other nodes; nil: they are plaintext.
    package var tls: ClientTLS? { environment.tls }
    /// For connections to the witness or etcd; nil: they are plaintext.
    package var coordinatorTLS: ClientTLS? { environment.coordinator?.tls }
    private let environment: ReplicationEnvironment
    private let configuration: ServerConfiguration
    private let group: MultiThreadedEventLoopGroup
    private let eventLoop: any EventLoop
    private let isPosted = Atomic<Bool>(false)
    private let restart = NexaLock()
    nonisolated(unsafe) private var restartReason: RestartReason?  // guarded by `restart`
    nonisolated(unsafe) private var onRestart: (@Sendable (RestartReason) -> Void)?  // guarded by `restart`
    /// False until the driver exists. The port listens earlier, because the driver needs its
    /// number; connections that arrive in between are closed.
    private let isOpen = Atomic<Bool>(false)
    // Written once by `start`, before `isOpen` and before anything can post.
    nonisolated(unsafe) private var walWorker: WALWorker?
    nonisolated(unsafe) private var snapshotWorker: WALWorker?
    nonisolated(unsafe) private var driver: NIOLoopBound<ReplicationDriver>?
    nonisolated(unsafe) private var observer: ObserverToken?
    nonisolated(unsafe) private var syncObserver: ObserverToken?

    package init(
        _ configuration: ServerConfiguration, engine: Engine, catalog: Catalog,
        replicationState: ReplicationState, logger: Logger, identity: NodeIdentity, fileSystem: any FileSystem,
        counters: ReplicationCounters, checkpoints: HeldCheckpoints
    ) throws(StartError) {
        self.configuration = configuration
        let credentials = try NodeCredentials(configuration)
        let tls = try Self.tls(configuration)
        let coordinator = try ExternalCoordinator(configuration, logger: logger)
        let users: ClusterUsers = ClusterUsers(
            catalog, replicationState: replicationState, directory: configuration.dataDirectory, fileSystem: fileSystem,
            logger: logger)
        group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        eventLoop = group.next()
        environment = ReplicationEnvironment(
            eventLoop: eventLoop, engine: engine, accessMethods: catalog.accessMethods, replicationState: replicationState,
            logger: logger, directory: configuration.dataDirectory, fileSystem: fileSystem, identity: identity,
            counters: counters, compression: configuration.replicationCompression,
            credentials: credentials, users: users, tls: tls, coordinator: coordinator, checkpoints: checkpoints)
    }

    private static func tls(_ configuration: ServerConfiguration) throws(StartError) -> ClientTLS? {
        guard configuration.replicationTLS else { return nil }
        let own = configuration.tlsFiles.map { (certificate: $0.certificate, key: $0.key) }
        do throws(TLSFailure) {
            return try ClientTLS(authority: configuration.replicationTLSAuthority, identity: own)
        } catch {
            throw StartError("replication-tls: \(error)")
        }
    }

    // MARK: - Life cycle

    /// Starts to follow or to campaign. `port` is the port on which this node listens.
    /// `wakeRequestLoops` is called, from any thread, when a held request may be able to proceed.
    package func start(port: Int, wakeRequestLoops: @escaping @Sendable () -> Void) async throws {
        let (setup, state) = try StartupState.load(configuration, environment, port: port)
        let walWorker = WALWorker(
            engine: environment.engine,
            onProgress: { [weak self] in
                self?.walAdvanced(nil)
                wakeRequestLoops()
            }, onFailure: { [weak self] reason in self?.post { $0.walFailed(reason) } })
        self.walWorker = walWorker
        let snapshotWorker = WALWorker(name: "nexa-snapshot", engine: environment.engine, onProgress: {}, onFailure: { _ in })
        self.snapshotWorker = snapshotWorker
        let onRestart: @Sendable (RestartReason) -> Void = { [weak self] reason in self?.requestRestart(reason) }
        driver = try await eventLoop.submit { [environment] in
            let driver = ReplicationDriver(
                setup, state, environment, walWorker: walWorker, snapshotWorker: snapshotWorker,
                wakeRequestLoops: wakeRequestLoops,
                onRestart: onRestart)
            return NIOLoopBound(driver, eventLoop: environment.eventLoop)
        }.get()
        observer = environment.engine.addDurabilityObserver { [weak self] _, error in self?.walAdvanced(error) }
        syncObserver = environment.engine.addSyncObserver { [weak self, replicationState = environment.replicationState] _ in
            if replicationState.feedsUnsynced { self?.walAdvanced(nil) }
        }
        let driver = driver
        try await eventLoop.submit {
            // Anything posted from now on runs after the start.
            self.isOpen.store(true, ordering: .releasing)
            driver?.value.start()
        }.get()
    }

    /// The longest time by which a leadership transfer delays a shutdown.
    private static let transferTimeout: Microseconds = 2_000_000

    /// Transfers the leadership, if this node has it, before the node stops serving.
    package func transferLeadership() async {
        guard let driver else { return }
        let deadline = Replica.now() + Self.transferTimeout
        try? await eventLoop.submit { driver.value.beginTransfer(timeout: Self.transferTimeout) }.get()
        while Replica.now() < deadline, (try? await eventLoop.submit { driver.value.isTransferring }.get()) == true {
            try? await Task.sleep(nanoseconds: 2_000_000)
        }
    }

    package func stop() async {
        if let observer { environment.engine.removeDurabilityObserver(observer) }
        if let syncObserver { environment.engine.removeSyncObserver(syncObserver) }
        if let driver { try? await eventLoop.submit { driver.value.stop() }.get() }
        walWorker?.stop()
        snapshotWorker?.stop()
        // Waits for the events that the threads posted last.
        try? await eventLoop.submit {}.get()
        try? await group.shutdownGracefully()
    }

    // MARK: - From other threads

    /// Runs `body` on the loop. Does nothing before `start` has created the driver.
    private func post(_ body: @escaping @Sendable (ReplicationDriver) -> Void) {
        guard let driver else { return }
        eventLoop.execute { body(driver.value) }
    }

    /// From any thread: the engine has refused a write as read-only.
    package func writeWasRefused() { post { $0.writeWasRefused() } }

    private func walAdvanced(_ error: StorageError?) {
        if let error { return post { $0.walFailed("\(error)") } }
        guard !isPosted.exchange(true, ordering: .acquiringAndReleasing), let driver else { return }
        eventLoop.execute {
            _ = self.isPosted.exchange(false, ordering: .acquiringAndReleasing)
            driver.value.walAdvanced()
        }
    }

    /// The largest CONNECT from a node. A larger one is not decoded, and its connection is closed.
    package static let connectByteCountMax = 16 << 10

    /// Takes ownership of a socket whose CONNECT asked for replication. `isAuthorized` is checked for
    /// every frame and returns false once the authenticated user may no longer replicate. While the
    /// node is starting, the socket is closed.
    package func adopt(
        _ socket: AcceptedSocket, hello: UnsafeRawBufferPointer, audit: AdminAudit.Sink?,
        isAuthorized: @escaping @Sendable () -> Bool
    ) {
        guard isOpen.load(ordering: .acquiring), hello.count <= Self.connectByteCountMax else {
            return DescriptorCloser.close(socket.descriptor)
        }
        let hello = try? MessagePackValue(decoding: hello)
        post { $0.accept(socket, connect: hello, audit: audit, isAuthorized: isAuthorized) }
    }

    /// Requests the LSN at which a linearizable read may run (Raft's ReadIndex). The result is nil
    /// if no leader confirmed its leadership, or if the node is starting or stopping.
    package func readIndex(visible: LSN, deadline: Microseconds, _ completion: @escaping @Sendable (LSN?) -> Void) {
        guard isOpen.load(ordering: .acquiring) else { return completion(nil) }
        post { $0.readIndex(visible: visible, deadline: deadline, completion) }
    }

    // MARK: - Restart

    /// Calls `body` when the node has to be stopped and started again, with the engine closed in between.
    package func whenRestartIsNeeded(_ body: @escaping @Sendable (RestartReason) -> Void) {
        let reason = restart.withLock {
            onRestart = body
            return restartReason
        }
        if let reason { body(reason) }
    }

    private func requestRestart(_ reason: RestartReason) {
        let body = restart.withLock {
            restartReason = reason
            return onRestart
        }
        body?(reason)
    }
}
