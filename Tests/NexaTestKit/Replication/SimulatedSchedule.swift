// The planned events, in the order of virtual time. Events at the same time keep the order in which they were added, so that a
// seed always gives the same run.

import NexaReplication
import NexaSystem

/// A frame on a simulated connection.
enum SimulatedFrame: Sendable {
    case message(ReplicationMessage)
    /// Part of the next frame.
    case fragment
    case batch(BatchHeader, [SimulatedRecord])
}

/// Work of a machine's log queue.
enum SimulatedWork: Sendable {
    case sync(upTo: LSN, generation: UInt64)
    case apply(upTo: LSN, generation: UInt64)
    case vote(Vote, ClusterID, committed: LSN)
    case members(ClusterConfiguration)
    case truncate(to: LSN, generation: UInt64)
    case epochStart(Epoch)
    case seal
    case park
    case install(SessionID, generation: UInt64)
    case chain(ChainQuestion, LSN)
}

/// Large cases are indirect: the schedule then moves a few words for each.
enum SimulatedHappening: Sendable {
    case tick(Int, life: Int)
    indirect case event(Int, life: Int, NodeEvent)
    indirect case work(Int, life: Int, SimulatedWork)
    indirect case datagram(from: Int, to: Int, ReplicationMessage)
    case connect(Int, life: Int, SessionID, target: Int?)
    indirect case frame(connection: Int, toServer: Bool, SimulatedFrame)
    case hangUp(connection: Int, toServer: Bool)
    case client
    case write(SimulatedClient.Admitted, life: Int)
    case trouble
    case operate
    case disaster
    indirect case coordinate(Int, life: Int, CoordinationRequest)
    case coordinatorTrouble
    case restartApart
    case changeMembers
    case mistake
    case slowDown
    case corrupt
    case ail
    case scrub(Int)
    case restart(Int)
}

/// A binary heap of times, with the events in a separate array.
struct SimulatedSchedule {
    private struct Entry {
        var at: Microseconds
        /// The original time, and the order of addition.
        var order: (Microseconds, UInt64)
        var slot: Int32
    }

    private var heap: [Entry] = []
    private var slab: [SimulatedHappening] = []
    private var free: [Int32] = []
    private var count: UInt64 = 0
    private var currentOrder: (Microseconds, UInt64) = (0, 0)

    var isEmpty: Bool { heap.isEmpty }
    var nextTime: Microseconds? { heap.first?.at }

    mutating func add(_ what: SimulatedHappening, at time: Microseconds) {
        count += 1
        insert(what, at: time, order: (time, count))
    }

    /// Puts back the event that `next` has returned. Events that wait for the end of a pause keep
    /// their order, even if the pause is extended.
    mutating func postpone(_ what: SimulatedHappening, to time: Microseconds) { insert(what, at: time, order: currentOrder) }

    private mutating func insert(_ what: SimulatedHappening, at time: Microseconds, order: (Microseconds, UInt64)) {
        let slot: Int32
        if let reused = free.popLast() {
            slot = reused
            slab[Int(slot)] = what
        } else {
            slot = Int32(slab.count)
            slab.append(what)
        }
        heap.append(Entry(at: time, order: order, slot: slot))
        var child = heap.count - 1
        while child > 0 {
            let parent = (child - 1) / 2
            guard precedes(child, parent) else { break }
            heap.swapAt(child, parent)
            child = parent
        }
    }

    mutating func next() -> (at: Microseconds, what: SimulatedHappening)? {
        guard let first = heap.first else { return nil }
        heap.swapAt(0, heap.count - 1)
        heap.removeLast()
        var parent = 0
        while true {
            var least = parent
            if 2 * parent + 1 < heap.count, precedes(2 * parent + 1, least) { least = 2 * parent + 1 }
            if 2 * parent + 2 < heap.count, precedes(2 * parent + 2, least) { least = 2 * parent + 2 }
            if least == parent { break }
            heap.swapAt(parent, least)
            parent = least
        }
        free.append(first.slot)
        currentOrder = first.order
        return (first.at, slab[Int(first.slot)])
    }

    private func precedes(_ a: Int, _ b: Int) -> Bool {
        heap[a].at == heap[b].at ? heap[a].order < heap[b].order : heap[a].at < heap[b].at
    }
}
