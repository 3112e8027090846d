import NIOCore
import NexaCommands
import NexaDocuments
import NexaResources
import NexaStorage
import NexaSystem

/// Runs the `ChangePump`s of one event loop that have events to send, by turns of their databases and
/// within the slice and the pace of `BulkOutput`. Confined to the loop.
final class ChangeScheduler {
    /// What all subscriptions need in one tick of the loop.
    struct Facts {
        let committed: LSN
        let oldestLSN: LSN
        let isStale: Bool
    }

    private let node: NodeContext
    private let eventLoop: SocketLoop
    private var queue = RoundRobin<(pump: ChangePump, owner: ConnectionHandler)>()
    /// `run` is in progress, or its timer is set.
    private var isRunning = false
    private var tickFacts: Facts?
    private var oldestChange: LSN?

    init(_ node: NodeContext, _ eventLoop: SocketLoop) { (self.node, self.eventLoop) = (node, eventLoop) }

    /// The feed has dispatched changes to routes of this loop.
    func wake(_ port: LoopPort) {
        let wasRunning: Bool = exchange(&isRunning, with: true)
        for route in node.changes.takeReady(on: port) { for listener in route.listeners.values { listener() } }
        guard !wasRunning else { return }
        if eventLoop.bulk.allowsWork(at: MonotonicClock.nanoseconds()) { run() } else { runLater() }
    }

    func schedule(_ pump: ChangePump) {
        guard !exchange(&pump.isScheduled, with: true) else { return }
        queue.append((pump, pump.connection), of: pump.subscriptions.first?.scope.database ?? "")
        if !isRunning { runLater() }
    }

    /// After a timer, so that the loop reads its sockets in between.
    private func runLater() {
        isRunning = true
        let bound = NIOLoopBound(self, eventLoop: eventLoop)
        let pause = Int64(eventLoop.bulk.pause(at: MonotonicClock.nanoseconds()))
        eventLoop.scheduleTask(in: .nanoseconds(max(20_000, pause))) { bound.value.run() }
    }

    private func run() {
        let start: UInt64 = MonotonicClock.nanoseconds()
        let isCorking: Bool = eventLoop.sends.open(count: queue.count)
        while MonotonicClock.nanoseconds() &- start < BulkOutput.sliceNanoseconds, let (pump, owner) = queue.popFirst() {
            withExtendedLifetime(owner) { pump.takeTurn() }
        }
        if isCorking { eventLoop.sends.close() }
        eventLoop.bulk.charge(from: start, to: MonotonicClock.nanoseconds())
        if queue.isEmpty { isRunning = false } else { runLater() }
    }

    // MARK: Ticks

    func facts() -> Facts {
        if tickFacts == nil {
            tickFacts = Facts(
                committed: node.changes.shownLSN, oldestLSN: node.engine.oldestLogLSN ?? 0, isStale: node.isStaleFollower)
        }
        return tickFacts!
    }

    func noteBehind(_ lsn: LSN) { oldestChange = min(oldestChange ?? .max, lsn) }

    /// Called after the ticks of all connections.
    func endTick(_ port: LoopPort) {
        port.noteOldestChange(oldestChange.take())
        if tickFacts.take() != nil { node.changes.tick() }
    }
}
