// Connects the pure `ReplicaNode` state machine to sockets, disk and clock. The driver assembles
// the components, runs the timer and dispatches each effect to the component that performs it.
// All protocol decisions are the state machine's.
//
//     MessageRouter ─┐                            ┌─► Dialer, PeerConnections, WALShipper
//     WALApplier    ─┼─► events ─► Replica ─► effects ─► WALApplier, HardStateStore, SlotStore
//     timer         ─┘                            └─► WriteAdmission, StatusPublisher, AdminRequests
//
// A component refers only to `Replica` and to components created before it in `init`. The only
// reference cycles run through `Replica`'s delegate and through open connections, and `stop` breaks
// both. Confined to the replication loop.

import Logging
import NIOCore
import NexaReplication
import NexaStorage
import NexaSystem
import NexaWire

final class ReplicationDriver: ReplicaDelegate {
    /// The resolution of all deadlines.
    private static let tickInterval = TimeAmount.milliseconds(50)

    private let environment: ReplicationEnvironment
    private let onRestart: @Sendable (RestartReason) -> Void
    private let replica: Replica
    private let coordinator: any CoordinationStore
    private let connections: ConnectionTable
    private let dialer: Dialer
    private let peers: PeerConnections
    private let eventLogger: EventLogger
    private let publisher: StatusPublisher
    private let hardState: HardStateStore
    private let host: HostMonitor
    private let slots: SlotStore
    private let verifier: Verifier
    private let applier: WALApplier
    private let shipper: WALShipper
    private let retention: WALRetention
    private let admin: AdminRequests
    private let admission: WriteAdmission
    private let snapshotReceiver: SnapshotReceiver
    private let router: MessageRouter
    private let acceptor: ConnectionAcceptor
    private var readIndexWaiters = ReadIndexWaiters()
    private var loggedProblems: [NodeProblem] = []
    private var timer: RepeatedTask?

    /// - Parameters:
    ///   - snapshotWorker: Runs checkpoint I/O and VERIFY, which must not delay the WAL.
    ///   - wakeRequestLoops: Makes the request loops reconsider the requests that they hold.
    ///   - onRestart: Called when a change needs a closed engine.
    init(
        _ setup: NodeSetup, _ state: DurableState, _ environment: ReplicationEnvironment, walWorker: WALWorker,
        snapshotWorker: WALWorker, wakeRequestLoops: @escaping @Sendable () -> Void,
        onRestart: @escaping @Sendable (RestartReason) -> Void
    ) {
        self.environment = environment
        self.onRestart = onRestart
        coordinator =
            environment.coordinator?.makeClient(state.configuration ?? setup.configuration, on: environment.eventLoop)
            ?? StaticCoordination()
        replica = Replica(setup, state)
        connections = ConnectionTable(eventLoop: environment.eventLoop)
        dialer = Dialer(replica, environment, connections: connections)
        peers = PeerConnections(replica, dialer: dialer)
        eventLogger = EventLogger(replica, environment, connections: connections)
        publisher = StatusPublisher(replica, environment, wakeRequestLoops: wakeRequestLoops)
        hardState = HardStateStore(
            replica, environment, state, worker: walWorker, backgroundWorker: snapshotWorker, connections: connections)
        slots = SlotStore(replica, environment, stored: state.slots, worker: walWorker)
        verifier = Verifier(replica, environment, worker: snapshotWorker)
        applier = WALApplier(
            replica, environment, byteCount: state.byteCount, worker: walWorker, onProgress: verifier.startPending)
        host = HostMonitor(environment.engine, environment.replicationState, hardState: hardState)
        shipper = WALShipper(replica, environment, connections: connections)
        retention = WALRetention(replica, engine: environment.engine, connections: connections)
        admin = AdminRequests(replica, environment, slots: slots, eventLogger: eventLogger)
        admission = WriteAdmission(replica, environment, applier: applier, publisher: publisher, admin: admin)
        snapshotReceiver = SnapshotReceiver(
            replica, environment, worker: snapshotWorker, connections: connections, onRestart: onRestart)
        router = MessageRouter(
            replica, environment, connections: connections, dialer: dialer, peers: peers, hardState: hardState,
            applier: applier, shipper: shipper, admin: admin, verifier: verifier,
            snapshotSender: SnapshotSender(replica, environment, worker: snapshotWorker, connections: connections),
            snapshotReceiver: snapshotReceiver)
        acceptor = ConnectionAcceptor(replica, environment, connections: connections, router: router)
        replica.attach(self)
    }

    // MARK: - Life cycle

    func start() {
        replica.start()
        reportHost()
        reportDamage()
        if environment.counters.repairs.isRequested { replica.handle(.resync) }
        timer = environment.eventLoop.scheduleRepeatedTask(initialDelay: Self.tickInterval, delay: Self.tickInterval) {
            [driver = NIOLoopBound(self, eventLoop: environment.eventLoop)] _ in driver.value.tick()
        }
    }

    func stop() {
        guard !replica.isStopped else { return }
        replica.handle(.stop)
        slots.persistAtShutdown()
        hardState.persistCommitPoint(isLast: true)
        replica.stop()
        readIndexWaiters.failAll()
        verifier.cancelAll()
        timer?.cancel()
        connections.closeAll(.stop(ReplicationStop(.shutdown)))
        peers.closeAll()
        shipper.removeAll()
    }

    /// Starts a leadership transfer before shutdown, if there is a transfer target.
    func beginTransfer(timeout: Microseconds) {
        guard let target = replica.node.transferTargetAtShutdown, !replica.node.isTransferring else { return }
        environment.logger.notice("transferring leadership", metadata: ["to": "\(eventLogger.name(of: target))"])
        replica.handle(.switchover(target: target, timeout: timeout))
    }

    /// Stays true until the new leader is known, so that parked writes can be redirected to it.
    var isTransferring: Bool {
        replica.node.role == .leader ? replica.node.isTransferring : environment.replicationState.isParked
    }

    // MARK: - Events

    func accept(
        _ socket: AcceptedSocket, connect: MessagePackValue?, audit: AdminAudit.Sink?,
        isAuthorized: @escaping @Sendable () -> Bool
    ) {
        acceptor.accept(socket, connect: connect, audit: audit, isAuthorized: isAuthorized)
    }

    func walAdvanced() { applier.reportProgress() }

    func walFailed(_ reason: String) { replica.handle(.logFailed(reason: reason)) }

    /// A full leader starts its transfer now, while the write waits. One that cannot flush memtables
    /// fails as if its WAL had, provided that the others can elect a successor. They would otherwise
    /// keep following a node that accepts no writes.
    func writeWasRefused() {
        reportHost()
        environment.replicationState.retryParked()
        publisher.wakeRequestLoops()
        guard replica.node.role == .leader, replica.node.hasElections, let failure = environment.engine.flushFailure else {
            return
        }
        environment.engine.noteFailure(failure)
        walFailed("memtables cannot be flushed: \(failure)")
    }

    func readIndex(visible: LSN, deadline: Microseconds, _ completion: @escaping @Sendable (LSN?) -> Void) {
        guard !replica.isStopped else { return completion(nil) }
        let id = readIndexWaiters.add(completion)
        replica.handle(.awaitReadIndex(id, visible: visible, deadline: deadline))
    }

    private func tick() {
        guard !replica.isStopped else { return }
        applier.reportProgress()
        retention.reportOldestLSN()
        reportDamage()
        reportHost()
        for connection in connections.all where connection.takePartialFrameProgress() {
            replica.handle(.receiving(connection.session))
        }
        if Replica.now() >= replica.node.nextDeadline { replica.handle(.tick) }
        refuseGrowthIfVotersAreFull()
        peers.closeIdle()
        retention.releaseStartupHoldIfDue()
        hardState.persistCommitHintIfDue()
        slots.persistIfDue()
        snapshotReceiver.abortIfStalled()
        snapshotReceiver.discardAbandonedIfLowOnSpace()
        if let session = applier.admission.takeSessionToResume(), connections[session] != nil {
            router.close(session, .quiet)
            replica.handle(.closed(session))
        }
        acceptor.closeIdle()
        publisher.publishStatus()
        let problems = environment.replicationState.status?.problems ?? []
        eventLogger.logChange(from: exchange(&loggedProblems, with: problems), to: problems)
    }

    private func reportHost() {
        replica.handle(.host(host.sample(isPaused: applier.admission.isPaused || snapshotReceiver.lacksSpace)))
    }

    private func refuseGrowthIfVotersAreFull() {
        let names = replica.node.fullVoters.joined(separator: " and ")
        let reason = "the disk is full on \(names), and a commit needs another member; deletes and drops still run"
        environment.engine.refuseGrowth(because: names.isEmpty ? nil : reason)
    }

    private func reportDamage() {
        let isDamaged = !environment.engine.damagedTables.isEmpty
        if isDamaged != replica.node.isDamaged { replica.handle(.damage(isPresent: isDamaged)) }
    }

    // MARK: - Effects

    func didDrainEvents() { publisher.publishProgress() }

    func perform(_ effects: [NodeEffect]) {
        publisher.publishRoleIfChanged()
        for effect in effects { perform(effect) }
    }

    private func perform(_ effect: NodeEffect) {
        switch effect {
        case .append: applier.appendReceivedBatch()
        case .truncate(let lsn, _):
            environment.logger.notice("truncating the log", metadata: ["to": "\(lsn)"])
            onRestart(.truncate(to: replica.node.log.history.position(at: lsn), upstream: replica.node.leader?.address))
        case .installSnapshot(let session, _): snapshotReceiver.begin(session)
        case .appendEpochStart(let epoch): applier.beginEpoch(epoch)
        case .sealWrites: applier.sealWrites { .writesSealed(end: $0, chain: $1) }
        case .persistVote(let vote, let cluster): hardState.persist(vote, cluster)
        case .persistMembers(let members): hardState.persist(members)
        case .persistTopology(let topology): hardState.persist(topology)
        case .retain(let lsn): retention.retainForSlots(from: lsn)
        case .show(let lsn): publisher.makeVisible(upTo: lsn)
        case .readChain(let question, let lsn):
            replica.handle(.chainRead(question, lsn: lsn, chain: environment.engine.readableChain(at: lsn)))

        case .connectUpstream(let session, let address): dialer.connectUpstream(session, to: address, delegate: router)
        case .send(let session, let message): connections[session]?.send(message)
        case .ship(let session, let order): shipper.ship(order, to: session)
        case .close(let session, let reason): router.close(session, reason)
        case .sendPeer(let peer, let message): peers.send(message, to: peer, delegate: router)

        case .gate(let state): admission.apply(state)
        case .flow(let verdict): admission.applyFlowControl(verdict)
        case .committed(let lsn):
            hardState.persistCommitPointIfDue()
            publisher.publishCommitted(lsn)
        case .completeReadIndex(let id, let outcome): readIndexWaiters.complete(id, outcome)

        case .promoted: environment.counters.promoted(succeeded: true)
        case .promotionFailed(let failure): admin.promotionFailed(failure)
        case .switchoverProgress(let progress): admin.switchoverProgressed(progress)
        case .slots(let reply): admin.slotsChanged(reply)
        case .membersChanged(let reply):
            // A third member changes the default write concern. Publish that before responding.
            publisher.publishStatus()
            admin.membersChanged(reply)
        case .coordinate(let request): submitToCoordinator(request)
        case .alarm(let alarm): eventLogger.log(alarm)
        case .note(let note):
            eventLogger.log(note)
            if case .handshake = note { publisher.publishVersionLimit() }
            // The members' addresses may have changed.
            if case .newMembers = note { peers.closeAll() }
        }
    }

    private func submitToCoordinator(_ request: CoordinationRequest) {
        let eventLoop = environment.eventLoop
        let replica = NIOLoopBound(replica, eventLoop: eventLoop)
        coordinator.submit(request) { event in
            if eventLoop.inEventLoop {
                replica.value.handle(.coordination(event))
            } else {
                eventLoop.execute { replica.value.handle(.coordination(event)) }
            }
        }
    }
}

extension Engine {
    /// As `chain(at:)`. A log that cannot be read counts as one that does not reach back so far.
    func readableChain(at lsn: LSN) -> UInt64? {
        IOErrorLog.attempt("reading the log") { () throws(StorageError) in try chain(at: lsn) } ?? nil
    }
}
