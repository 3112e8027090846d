// Owns the `ReplicaNode` state machine and serializes its events.
//
// Events are processed one at a time. An event that arises while effects are being performed is
// queued, so the effects of two events never interleave.
//
// Confined to the replication loop, like every component that holds it.

import NexaDocumentModel
import NexaReplication
import NexaSystem

protocol ReplicaDelegate: AnyObject {
    /// Performs the effects of one event, in order.
    func perform(_ effects: [NodeEffect])
    /// Called when no event is left in the queue.
    func didDrainEvents()
}

final class Replica {
    private(set) var node: ReplicaNode
    /// True while an event is being processed.
    private(set) var isHandling = false
    private(set) var isStopped = false
    /// The delegate owns this object too. `stop` breaks the cycle.
    private var delegate: (any ReplicaDelegate)?
    private var events: [NodeEvent] = []
    private var effects: [NodeEffect] = []

    init(_ setup: NodeSetup, _ state: DurableState) {
        node = ReplicaNode(setup, state, now: Self.now())
    }

    /// The clock of replication. It advances while the machine is suspended, as leases require.
    static func now() -> Microseconds { BootTime.microseconds() }

    /// Must precede the first event.
    func attach(_ delegate: any ReplicaDelegate) { self.delegate = delegate }

    func start() {
        node.start(now: Self.now(), into: &effects)
        performEffects()
        drain()
    }

    /// Drops all later events.
    func stop() {
        isStopped = true
        delegate = nil
    }

    func handle(_ event: NodeEvent) {
        guard !isStopped else { return }
        events.append(event)
        drain()
    }

    /// For reads on the path of every write: a getter that is called through `node` copies the whole
    /// state machine, thousands of instructions. `body` must neither change it nor use `node`.
    @inline(__always)
    func inPlace<Value>(_ body: (inout ReplicaNode) -> Value) -> Value { body(&node) }

    var role: NodeRole { inPlace { $0.role } }

    private func drain() {
        guard !isHandling else { return }
        isHandling = true
        var next = 0
        while next < events.count {
            let event = events[next]
            next += 1
            node.handle(event, now: Self.now(), into: &effects)
            performEffects()
        }
        events.removeAll(keepingCapacity: true)
        delegate?.didDrainEvents()
        isHandling = false
    }

    private func performEffects() {
        delegate?.perform(effects)
        effects.removeAll(keepingCapacity: true)
    }
}
