import NIOCore
import NexaCommands
import NexaResources
import NexaStorage
import NexaSystem

/// Runs the `ChangePump`s of one event loop that have events to send, in FIFO order and for about
/// 250 µs at a time. Confined to the loop.
final class ChangeScheduler {
    /// What all subscriptions need in one tick of the loop.
    struct Facts {
        let committed: LSN
        let oldestLSN: LSN
        let isStale: Bool
    }

    private static let sliceNanoseconds: UInt64 = 250_000

    private let node: NodeContext
    private let eventLoop: SocketLoop
    private var queue = CircularBuffer<(pump: ChangePump, owner: ConnectionHandler)>()
    /// `run` is in progress, or its timer is set.
    private var isRunning = false
    private var tickFacts: Facts?
    private var oldestChange: LSN?

    init(_ node: NodeContext, _ eventLoop: SocketLoop) { (self.node, self.eventLoop) = (node, eventLoop) }

    /// The feed has dispatched changes to routes of this loop.
    func wake(_ port: LoopPort) {
        let wasRunning: Bool = exchange(&isRunning, with: true)
        for route in node.changes.takeReady(on: port) { for listener in route.listeners.values { listener() } }
        if !wasRunning { run() }
    }

    func schedule(_ pump: ChangePump) {
        guard !exchange(&pump.isScheduled, with: true) else { return }
        queue.append((pump, pump.connection))
        if !isRunning { runLater() }
    }

    /// After a timer, so that the loop reads its sockets in between.
    private func runLater() {
        isRunning = true
        let bound = NIOLoopBound(self, eventLoop: eventLoop)
        eventLoop.scheduleTask(in: .microseconds(20)) { bound.value.run() }
    }

    private func run() {
        let start: UInt64 = MonotonicClock.nanoseconds()
        let isCorking: Bool = eventLoop.sends.open(count: queue.count)
        while MonotonicClock.nanoseconds() &- start < Self.sliceNanoseconds, let (pump, owner) = queue.popFirst() {
            pump.isScheduled = false
            withExtendedLifetime(owner) { pump.pump() }
        }
        if isCorking { eventLoop.sends.close() }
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
