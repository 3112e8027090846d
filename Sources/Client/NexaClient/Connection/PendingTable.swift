// The requests of one connection that have no answer yet.
//
//     id of a request (u32)   | generation: 12 bits | slot: 20 bits |
//
// Invariant: an answer reaches the request it belongs to, or is dropped. A request that was cancelled or has timed out keeps
// its slot without a waiter (a tombstone) until its answer has come. Only then the slot is free again, with a new generation,
// so that no answer can reach a later request in the same slot.

/// The waiters, by slot. Pure: no clock, no I/O. Used only on the event loop of its connection.
package struct PendingTable<Waiter> {
    package typealias Ticket = UInt64

    private struct Slot {
        var generation: UInt32 = 0
        var isTaken = false
        /// Nil in a slot that is taken: a tombstone.
        var waiter: Waiter?
        var ticket: Ticket = 0
        var deadline: UInt64 = .max
    }

    /// What an answer belongs to.
    package enum Owner {
        case waiter(Waiter, id: UInt32)
        /// A request that was given up: drop the answer.
        case nobody(id: UInt32)
        /// No request has this id: the node breaks the protocol.
        case unknown
    }

    private static var slotBits: UInt32 { 20 }
    package static var slotCountMax: Int { 1 << Int(slotBits) }

    private var slots: [Slot] = []
    private var free: [UInt32] = []
    /// Slots that are taken, tombstones included.
    package private(set) var count = 0
    package private(set) var tombstoneCount = 0
    /// No request has an earlier deadline; `.max`: none has a deadline.
    package private(set) var earliestDeadline: UInt64 = .max

    package init() {}

    /// Takes a slot. One has to be free: `count < slotCountMax`.
    package mutating func insert(_ waiter: Waiter, ticket: Ticket, deadline: UInt64) -> UInt32 {
        let index: UInt32
        if let reused = free.popLast() {
            index = reused
        } else {
            precondition(slots.count < Self.slotCountMax, "more requests in flight than ids")
            index = UInt32(slots.count)
            slots.append(Slot())
        }
        slots[Int(index)].isTaken = true
        slots[Int(index)].waiter = waiter
        slots[Int(index)].ticket = ticket
        slots[Int(index)].deadline = deadline
        earliestDeadline = min(earliestDeadline, deadline)
        count += 1
        return slots[Int(index)].generation << Self.slotBits | index
    }

    /// The request that the answer with `id` belongs to. The slot stays taken until `release`.
    package func owner(of id: UInt32?) -> Owner {
        guard let id, let index = index(of: id) else { return .unknown }
        guard let waiter = slots[index].waiter else { return .nobody(id: id) }
        return .waiter(waiter, id: id)
    }

    /// Frees the slot after the last frame of the answer.
    package mutating func release(_ id: UInt32) {
        guard let index = index(of: id) else { return }
        if slots[index].waiter == nil { tombstoneCount -= 1 }
        slots[index].isTaken = false
        slots[index].waiter = nil
        slots[index].generation = (slots[index].generation + 1) & 0xFFF
        free.append(UInt32(index))
        count -= 1
    }

    private func index(of id: UInt32) -> Int? {
        let index = Int(id & (1 << Self.slotBits - 1))
        guard index < slots.count, slots[index].isTaken, slots[index].generation == id >> Self.slotBits else { return nil }
        return index
    }

    /// Gives up the request with `ticket`: its slot becomes a tombstone. The cost is linear in the number of slots, because
    /// cancellation is rare.
    package mutating func giveUp(_ ticket: Ticket) -> (waiter: Waiter, id: UInt32)? {
        guard let index = slots.firstIndex(where: { $0.isTaken && $0.ticket == ticket && $0.waiter != nil }) else { return nil }
        return bury(index)
    }

    /// Gives up every request whose deadline is at or before `now`.
    package mutating func expire(_ now: UInt64) -> [(waiter: Waiter, id: UInt32)] {
        guard earliestDeadline <= now else { return [] }
        var expired: [(waiter: Waiter, id: UInt32)] = []
        earliestDeadline = .max
        for index in slots.indices where slots[index].isTaken && slots[index].waiter != nil {
            if slots[index].deadline <= now {
                if let buried = bury(index) { expired.append(buried) }
            } else {
                earliestDeadline = min(earliestDeadline, slots[index].deadline)
            }
        }
        return expired
    }

    private mutating func bury(_ index: Int) -> (waiter: Waiter, id: UInt32)? {
        guard let waiter = slots[index].waiter else { return nil }
        slots[index].waiter = nil
        tombstoneCount += 1
        return (waiter, slots[index].generation << Self.slotBits | UInt32(index))
    }

    /// Empties the table when the connection has ended; answers all remaining waiters.
    package mutating func removeAll() -> [Waiter] {
        let waiters = slots.compactMap { $0.isTaken ? $0.waiter : nil }
        self = PendingTable()
        return waiters
    }
}
