// The slots of an upstream: what they keep, and when they stop keeping it. See `ReplicationSlot`.

import NexaSystem

/// All slots of a node. A handful, so they are searched by walking.
struct SlotTable: Sendable {
    private(set) var slots: [ReplicationSlot] = []
    private(set) var changeCount: UInt64 = 0

    init() {}

    mutating func restore(_ slot: ReplicationSlot) { slots.append(slot) }

    /// The slot of this name is wanted again, from `lsn` on. False when there are too many.
    mutating func reserve(
        _ name: String, node: NodeID?, from lsn: LSN, byteCount: UInt64, isActive: Bool, now: Microseconds, countMax: Int
    ) -> Bool {
        if let index = index(name) {
            if slots[index].state == .lost || slots[index].restartLSN > lsn { changeCount += 1 }
            slots[index].node = node ?? slots[index].node
            slots[index].restartLSN = lsn
            slots[index].restartByteCount = byteCount
            slots[index].state = .reserved
            slots[index].isActive = isActive
            slots[index].lastSeen = now
            slots[index].awayBefore = 0
            return true
        }
        guard slots.count < countMax else { return false }
        changeCount += 1
        var slot = ReplicationSlot(name: name, node: node, restartLSN: lsn, restartByteCount: byteCount, now: now)
        slot.isActive = isActive
        slots.append(slot)
        return true
    }

    mutating func setTemporary(_ name: String, _ isTemporary: Bool) {
        guard let index = index(name), slots[index].isTemporary != isTemporary else { return }
        slots[index].isTemporary = isTemporary
        changeCount += 1
    }

    /// The follower has everything in front of `lsn` on its disk. No allocation.
    mutating func advance(_ name: String, to lsn: LSN, byteCount: UInt64, now: Microseconds) {
        guard let index = index(name), slots[index].state == .reserved else { return }
        slots[index].lastSeen = now
        if lsn > slots[index].restartLSN {
            slots[index].restartLSN = lsn
            slots[index].restartByteCount = byteCount
        }
    }

    mutating func release(_ name: String, now: Microseconds) {
        guard let index = index(name) else { return }
        slots[index].isActive = false
        slots[index].lastSeen = now
    }

    /// The node did not run for this long, so it does not count as an absence of followers.
    mutating func skip(_ time: Microseconds) {
        for index in slots.indices where !slots[index].isActive { slots[index].lastSeen += time }
    }

    mutating func drop(_ name: String) -> Bool {
        guard let index = index(name), !slots[index].isActive else { return false }
        slots.remove(at: index)
        changeCount += 1
        return true
    }

    /// Gives up what is beyond its limits. Returns the names with the reason.
    mutating func enforce(endByteCount: UInt64, options: ReplicationOptions, now: Microseconds) -> [(
        name: String, reason: String
    )] {
        var lost: [(name: String, reason: String)] = []
        for index in slots.indices where slots[index].state == .reserved {
            let retained = endByteCount - min(endByteCount, slots[index].restartByteCount)
            if retained > options.slotByteCountMax {
                slots[index].state = .lost
                changeCount += 1
                lost.append((slots[index].name, "it retains \(retained) bytes of the log"))
            } else if slots[index].away(now: now) > options.slotAgeMax {
                slots[index].state = .lost
                changeCount += 1
                lost.append((slots[index].name, "its follower was disconnected for too long"))
            }
        }
        return lost
    }

    /// Gives up the slots that need a record before `lsn`, and returns their names.
    mutating func lose(below lsn: LSN) -> [String] {
        let lost = slots.indices.filter { slots[$0].state == .reserved && slots[$0].restartLSN < lsn }
        for index in lost { slots[index].state = .lost }
        changeCount += UInt64(lost.count)
        return lost.map { slots[$0].name }
    }

    /// Drops the slots of followers that have been away for `age` and, as `isElsewhere` says, do not come back.
    mutating func forget(awayFor age: Microseconds, now: Microseconds, isElsewhere: (ReplicationSlot) -> Bool) {
        let before = slots.count
        slots.removeAll { slot in
            !slot.isActive && slot.away(now: now) > age && isElsewhere(slot)
        }
        if slots.count != before { changeCount += 1 }
    }

    /// The first record that a slot still needs; nil when no slot needs any.
    var retainFrom: LSN? { slots.lazy.filter { $0.state == .reserved }.map(\.restartLSN).min() }

    func contains(_ name: String) -> Bool { index(name) != nil }

    func statuses(endByteCount: UInt64, options: ReplicationOptions, now: Microseconds) -> [ReplicationSlot.Status] {
        slots.map { slot in
            let retained = slot.state == .lost ? 0 : endByteCount - min(endByteCount, slot.restartByteCount)
            return ReplicationSlot.Status(
                name: slot.name, node: slot.node, state: slot.state.rawValue, isActive: slot.isActive,
                restartLSN: slot.restartLSN,
                retainedByteCount: retained,
                safeByteCount: slot.state == .lost ? 0 : options.slotByteCountMax - min(retained, options.slotByteCountMax),
                away: slot.away(now: now))
        }
    }

    private func index(_ name: String) -> Int? { slots.firstIndex { $0.name == name } }
}
