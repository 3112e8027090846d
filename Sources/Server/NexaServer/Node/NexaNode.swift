/// A running node: engine, store, pool, event loops, listeners. Starting goes from the disk up, stopping from the listener down.
///
///     start: lock + recover ─► store ─► pool ─► member check ─► loops ─► admin port ─► listen ─► gateway (HTTP)
///     stop:  listener ─► connections and gateway finish (shutdown-timeout, then cut) ─► pool ─► engine (END record) ─► loops
///
/// Control plane only: nothing here is on a request's path.

import Glibc
import Logging
import NIOCore
import NIOPosix
import NexaAccess
import NexaCluster
import NexaCommands
import NexaDirectory
import NexaDocumentModel
import NexaDocuments
import NexaIndexes
import NexaReplication
import NexaResources
import NexaSettings
import NexaStorage
import NexaSystem
import NexaTLS
import NexaTelemetry
import Synchronization

package final class NexaNode: Sendable {
    package let context: NodeContext
    package let slots: ConnectionSlots
    /// For the connections of `MemberCheck`, and periodic checks.
    private let group: MultiThreadedEventLoopGroup
    private let pools: RequestPools
    /// For HTTP and the admin port, whose costlier requests would delay those of `sockets`.
    private let http: SocketLoops
    /// For the NEXA protocol.
    private let sockets: SocketLoops
    private let listener: SocketListener
    private let admin: ChannelListener?
    private let observer: ObserverToken
    private let backups: Mutex<(any NodeBackups)?> = Mutex(nil)

    /// The port of the NEXA protocol.
    package var port: Int { listener.address.port ?? 0 }
    /// The IP address to which that port is bound.
    package var host: String { listener.address.ipAddress ?? context.configuration.host }
    /// The admin port, if there is one.
    package var adminPort: Int? { admin?.address.port }
    /// The event loops, for a gateway that serves its clients on them.
    package var eventLoops: [SocketLoop] { http.loops }
    /// One for each event loop.
    package var localPorts: [LocalPort] { http.contexts.map { LocalPort($0) } }

    private init(
        context: NodeContext, group: MultiThreadedEventLoopGroup, pools: RequestPools, http: SocketLoops,
        sockets: SocketLoops, listener: SocketListener, admin: ChannelListener?, observer: ObserverToken, slots: ConnectionSlots
    ) {
        self.context = context
        self.group = group
        self.pools = pools
        self.http = http
        self.sockets = sockets
        self.listener = listener
        self.admin = admin
        self.observer = observer
        self.slots = slots
    }

    // MARK: Start

    package static func start(
        _ configuration: ServerConfiguration, logger: Logger, fileSystem: any FileSystem = PosixFileSystem(),
        policy: LogSyncPolicy = LogSyncPolicy(), balance: BalancePolicy = BalancePolicy(),
        counters: ReplicationCounters = ReplicationCounters(), accessMethods: (Engine) -> IndexAccessMethods = { .builtIn($0) }
    ) async throws -> NexaNode {
        try configuration.validate()
        let tls = try configuration.tlsFiles.map { files throws(TLSFailure) in
            try ServerTLS(files, allowsPlaintext: configuration.tlsMode == .allow)
        }
        tls?.warnOfExpiry(logger)
        let context = try openStore(configuration, tls, logger, fileSystem, counters, accessMethods)
        do {
            try configuration.checkExposure(asksForLogIn: context.authenticator.isAlwaysRequired)
        } catch {
            context.telemetry.stop()
            context.authenticator.stop()
            IOErrorLog.attempt("closing the store", context.engine.close)
            throw error
        }
        let cores = UsableCores.count
        let pools = RequestPools(context, threadCount: workerCount(configuration))
        let loopCount = configuration.loopCount > 0 ? configuration.loopCount : cores
        let stalls = StallMonitor(context)
        let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        let (sockets, http) = (SocketLoops(), SocketLoops())
        do {
            let memberCheck: MemberCheck? = try MemberCheck(context, fileSystem: fileSystem, eventLoop: group.next())
            if !configuration.isRestart, let memberCheck {
                async let isUnique: Void = memberCheck.refuseDuplicate()
                try await memberCheck.refuseLockout()
                try await isUnique
            }
            try http.start("nexa-http", count: loopCount, stalls, allowsIOUring: false)
            try sockets.start("nexa-net", count: loopCount, stalls, allowsIOUring: configuration.diskReads == .auto)
            var ports: [LoopPort] = []
            func makeContexts(_ eventLoops: [SocketLoop]) async throws -> [NIOLoopBound<LoopContext>] {
                var contexts: [NIOLoopBound<LoopContext>] = []
                for eventLoop in eventLoops {
                    let (loop, port) = try await eventLoop.submit {
                        let loop = LoopContext(node: context, pools: pools, eventLoop: eventLoop, policy: policy)
                        return (NIOLoopBound(loop, eventLoop: eventLoop), loop.port!)
                    }.get()
                    contexts.append(loop)
                    ports.append(port)
                }
                return contexts
            }
            http.contexts = try await makeContexts(http.loops)
            sockets.contexts = try await makeContexts(sockets.loops)
            sockets.balance(balance)
            context.changes.connect(ports, pools.work)
            let observer = context.engine.addDurabilityObserver { [ports] _, error in
                if let error, !context.logHasFailed, !context.engine.isDiskFull {
                    context.logger.critical("writes are refused until a restart", metadata: ["reason": "\(error)"])
                }
                context.noteLog(failed: error != nil)
                context.changes.logMoved()
                for port in ports { port.logMoved() }
            }
            let slots = ConnectionSlots(context)
            group.next().scheduleRepeatedTask(initialDelay: .seconds(1), delay: .seconds(1)) { _ in
                slots.review()
                context.authenticator.review()
            }
            let admin = try ChannelListener.admin(of: context, slots: slots, loops: http.loops)
            let listener = try sockets.listen(configuration, slots: slots)
            try await context.replication?.start(port: listener.address.port ?? configuration.port) {
                [ports, changes = context.changes] in
                changes.logMoved()
                for port in ports { port.logMoved() }
            }
            memberCheck?.announce()
            if let warning = listener.address.ipAddress.flatMap(configuration.loopbackWarning) { logger.warning("\(warning)") }
            if let tls {
                group.next().scheduleRepeatedTask(initialDelay: .hours(6), delay: .hours(6)) { _ in tls.warnOfExpiry(logger) }
            }
            context.jobs.start()
            return NexaNode(
                context: context, group: group, pools: pools, http: http, sockets: sockets, listener: listener, admin: admin,
                observer: observer, slots: slots)
        } catch {
            await context.replication?.stop()
            pools.stop()
            context.telemetry.stop()
            context.authenticator.stop()
            IOErrorLog.attempt("closing the store", context.engine.close)
            sockets.stop()
            http.stop()
            try? await group.shutdownGracefully()
            throw error
        }
    }

    private static func openStore(
        _ configuration: ServerConfiguration, _ tls: ServerTLS?, _ logger: Logger, _ fileSystem: any FileSystem,
        _ counters: ReplicationCounters, _ accessMethods: (Engine) -> IndexAccessMethods
    ) throws -> NodeContext {
        let start = MonotonicClock.nanoseconds()
        logger.info("opening data", metadata: ["data_dir": "\(configuration.dataDirectory)"])
        var options = EngineOptions.documents(memoryByteCount: configuration.memory.value)
        options.recoveryProgress = { progress in
            logger.info(
                "replaying the log",
                metadata: [
                    "records": "\(progress.recordCount)", "lsn": "\(progress.lsn)",
                    "mebibytes": "\(progress.readByteCount >> 20) of at most \(progress.totalByteCount >> 20)",
                    "seconds": "\(progress.nanoseconds / 1_000_000_000)",
                ])
        }
        options.retainedSegmentCount = configuration.changeLogByteCount.value.dividedUp(by: options.segmentByteCount)
        options.reserveByteCount = UInt64(configuration.diskReserve.value)
        options.follows = configuration.replicates
        options.retention[RetentionNames.consumers] = 1
        if configuration.replicates { options.retention[RetentionNames.start] = 1 }
        if configuration.archives { options.retention[RetentionNames.archive] = 1 }
        try ProcessSetup.createDirectories(above: configuration.dataDirectory)
        try DataFolder.check(configuration.dataDirectory)
        try ProcessSetup.checkRestored(configuration.dataDirectory, fileSystem)
        if !configuration.replicates {
            try ClusterDirectory(configuration.dataDirectory, fileSystem: fileSystem).checkStandaloneStart(logger)
        }
        let engine = try Engine.open(directory: configuration.dataDirectory, fileSystem: fileSystem, options: options)
        do {
            // End-to-end tests start the ids of collections and indexes just below a byte carry.
            let firstID: UInt32 = getenv("NEXA_TEST_FIRST_ID").flatMap { UInt32(String(cString: $0)) } ?? 1
            let replicationState = ReplicationState(isClustered: configuration.replicates)
            let store = try DocumentStore(
                engine: engine, accessMethods: accessMethods(engine),
                clock: configuration.replicates ? replicationState.clock.wallClock : .system,
                idempotency: configuration.idempotencyOptions, firstID: firstID,
                grants: GrantPolicy(memoryByteCount: options.memoryByteCount, threadCount: workerCount(configuration)),
                temporaryByteCountMax: configuration.temporaryByteCountMax.value, optimizations: configuration.optimizations)
            // Only after the store was opened: its catalog has to cover all records, also those that are not shown yet.
            if configuration.replicates { engine.show(upTo: engine.witnessedLSN) }
            let identity = try NodeIdentity.load(directory: configuration.dataDirectory, fileSystem: fileSystem)
                .named(configuration.nodeName)
            let milliseconds = (MonotonicClock.nanoseconds() &- start) / 1_000_000
            logger.info(
                "data open",
                metadata: [
                    "lsn": "\(engine.appliedLSN)", "milliseconds": "\(milliseconds)",
                    "disk_reads": "\(engine.readMethod.rawValue)",
                ])
            if let path = engine.keptTail {
                logger.notice(
                    "records that only the replaced data had were saved in a rollback file", metadata: ["kept_in": "\(path)"])
            }
            let checkpoints = HeldCheckpoints(
                engine: engine, logByteCountMax: configuration.replicationOptions.slotByteCountMax,
                logAgeMax: configuration.replicationOptions.slotAgeMax)
            let replication =
                configuration.replicates
                ? try ReplicationService(
                    configuration, engine: engine, catalog: store.catalog,
                    replicationState: replicationState, logger: logger, identity: identity, fileSystem: fileSystem,
                    counters: counters, checkpoints: checkpoints) : nil
            let audit = try AuditLog.open(configuration, node: configuration.nodeName ?? identity.id, logger: logger)
            let tracer = try Tracer(configuration, identity: identity, logger: logger)
            let directory = try configuration.directory.map { try DirectoryAgent($0, configuration, logger: logger) }
            return NodeContext(
                configuration: configuration, store: store,
                membership: Membership(
                    identity: identity, replicationState: replicationState, replication: replication, directory: directory),
                telemetry: NodeTelemetry(configuration, catalog: store.catalog, tracer: tracer, audit: audit, logger: logger),
                checkpoints: checkpoints, tls: tls,
                lastLogins: LastLogins(directory: configuration.dataDirectory, fileSystem: fileSystem), logger: logger)
        } catch {
            IOErrorLog.attempt("closing the store", engine.close)
            throw error
        }
    }

    private static func workerCount(_ configuration: ServerConfiguration) -> Int {
        configuration.workerCount > 0 ? configuration.workerCount : max(2, UsableCores.count)
    }

    /// `stop` ends what `start` returns.
    func startBackups(_ start: NodeBackupsStarter) throws {
        let started: (any NodeBackups)? = try start(self)
        backups.withLock { $0 = started }
    }

    /// For SIGHUP: reopens the audit log, and reads the TLS files again for connections from now on.
    package func reloadFiles() {
        context.telemetry.audit?.reopen()
        guard let tls = context.tls else { return }
        do throws(TLSFailure) {
            let outbound: [ClientTLS?] = [
                context.replication?.tls, context.replication?.coordinatorTLS, context.membership.directory?.tls,
            ]
            try ReloadableContext.reload(
                [(tls.context, context.configuration.certificateUses)] + outbound.compactMap { $0.map { ($0.context, []) } })
            context.logger.notice("certificate reloaded")
            tls.warnOfExpiry(context.logger)
        } catch {
            context.logger.error("certificate not reloaded", metadata: ["reason": "\(error)"])
        }
    }

    // MARK: Stop

    /// Finishes requests, closes the log with an END record and ends all threads. Answers the error of the engine's close.
    package func stop(gateway: (any NodeGateway)? = nil) async throws {
        context.beginDraining()
        let deadline = MonotonicClock.nanoseconds() &+ UInt64(context.configuration.shutdownLimit.milliseconds) &* 1_000_000
        listener.close()
        // Both end at the same time, so that a slow client of one takes no time from the other.
        async let isShut: Void? = gateway?.close(deadline: deadline)
        await forEachLoop { $0.stopConnections(isForced: false) }
        while context.connectionCount.load(ordering: .acquiring) > 0, MonotonicClock.nanoseconds() < deadline {
            try? await Task.sleep(nanoseconds: 5_000_000)
        }
        _ = await isShut
        await forEachLoop { $0.stopConnections(isForced: true) }
        context.telemetry.tracer?.beginStop()
        await backups.withLock { $0.take() }?.stop(deadline: deadline)
        await admin?.close()
        await context.replication?.stop()
        context.membership.directory?.stop()
        context.jobs.stop()
        pools.stop()
        context.checkpoints.removeAll()
        context.authenticator.stop()
        context.engine.removeDurabilityObserver(observer)
        let result = Result { try context.engine.close() }
        sockets.stop()
        http.stop()
        try? await group.shutdownGracefully()
        context.telemetry.stop()
        try result.get()
    }

    private func forEachLoop(_ body: @escaping @Sendable (LoopContext) -> Void) async {
        for loop in http.contexts + sockets.contexts {
            try? await loop.eventLoop.submit { body(loop.value) }.get()
        }
    }
}

extension Int {
    /// The quotient, rounded up.
    fileprivate func dividedUp(by divisor: Int) -> Int { (self + divisor - 1) / divisor }
}
