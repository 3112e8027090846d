// From where on the log is kept for each follower, and the time limits of followers.

import NexaSystem

extension ReplicaNode {
    /// How many of `countMax` places may be taken for `node` to get one: the last ones are kept for members, so that others
    /// cannot keep them out.
    func room(for node: NodeID, of countMax: Int) -> Int {
        configuration.member(node) != nil ? countMax : countMax - configuration.members.count
    }

    /// False when there are too many slots; the follower is gone then.
    mutating func reserve(_ index: Int, from lsn: LSN, into effects: inout [NodeEffect]) -> Bool {
        let node = downstreams[index].node
        let isReserved = slots.reserve(
            downstreams[index].slot, node: node, from: lsn, byteCount: marks.byteCount(at: lsn), isActive: true, now: now,
            countMax: room(for: node, of: setup.options.slotCountMax))
        if isReserved {
            slots.setTemporary(downstreams[index].slot, downstreams[index].hasTemporarySlot)
            updateRetention(into: &effects)
        } else {
            close(index, .tooMany, "too many slots", into: &effects)
        }
        return isReserved
    }

    /// Slots are not replicated, so a new leader has none for its predecessor or for another absent
    /// member. It does not know their positions, and retains all that is left of its log. A member
    /// that has not been heard of within `slotAgeMax` gets no slot.
    mutating func reserveSlotsForMembers(into effects: inout [NodeEffect]) {
        for member in configuration.members where member.id != setup.id && !slots.contains(member.name) {
            guard let age = directory[member.id]?.age(at: now), age <= setup.options.slotAgeMax else { continue }
            _ = slots.reserve(
                member.name, node: member.id, from: log.oldestLSN, byteCount: marks.byteCount(at: log.oldestLSN), isActive: false,
                now: now, countMax: setup.options.slotCountMax)
        }
        updateRetention(into: &effects)
    }

    /// A slot retains the log from the end of this node's disk on: after a crash this log may be
    /// shorter than the follower's, which then needs the rest.
    mutating func advanceSlot(_ name: String, durable: LSN) {
        let kept = min(durable, log.durable)
        slots.advance(name, to: kept + 1, byteCount: marks.byteCount(at: kept), now: now)
    }

    /// A follower goes on after the end of its snapshot, which may be older than the log's end was when it connected: its slot
    /// begins there.
    mutating func snapshotOffered(_ session: SessionID, through lsn: LSN, into effects: inout [NodeEffect]) {
        guard let index = index(of: session), downstreams[index].phase == .preparing else { return }
        _ = reserve(index, from: lsn + 1, into: &effects)
    }

    mutating func tickServing(into effects: inout [NodeEffect]) {
        for index in downstreams.indices.reversed() {
            let silenceMax =
                downstreams[index].phase == .preparing ? setup.options.preparingSilenceMax : setup.options.deadAfter
            if now - downstreams[index].lastHeard > silenceMax {
                close(index, .silent, "no message received for \(silenceMax / 1000) ms", into: &effects)
            } else if downstreams[index].inFlight.byteCount > 0, now - downstreams[index].lastProgress > setup.options.stuckAfter
            {
                close(index, .silent, "no sent record was acknowledged in time", into: &effects)
            } else if now - downstreams[index].lastSent >= setup.options.heartbeatInterval {
                sendHeartbeat(index, into: &effects)
                pump(index, into: &effects)
            }
        }
        for lost in slots.enforce(endByteCount: marks.last.byteCount, options: setup.options, now: now) {
            effects.append(.alarm(.slotLost(lost.name, reason: lost.reason)))
        }
        if role == .follower, following.phase == .streaming { dropSlotsOfFormerFollowers() }
        slots.forget(awayFor: setup.options.temporarySlotAgeMax, now: now, isElsewhere: \.isTemporary)
        updateRetention(into: &effects)
    }

    /// A node that gossips, although it left this one a while ago, has another upstream and a slot
    /// there. An absent member is given more time, in case this node leads again.
    private mutating func dropSlotsOfFormerFollowers() {
        let (configuration, directory, now, recent) = (configuration, directory, now, setup.options.deadAfter)
        slots.forget(awayFor: recent, now: now) {
            $0.node.flatMap { directory[$0] }.map { $0.age(at: now) < recent / 2 } ?? false
        }
        slots.forget(awayFor: setup.options.formerSlotAgeMax, now: now) { $0.node.flatMap(configuration.member) != nil }
    }

    mutating func loseSlots(below lsn: LSN, into effects: inout [NodeEffect]) {
        for name in slots.lose(below: lsn) { effects.append(.alarm(.slotLost(name, reason: "the disk is low on space"))) }
        updateRetention(into: &effects)
    }

    /// Says from where the log has to be kept, when that has changed.
    mutating func updateRetention(into effects: inout [NodeEffect]) {
        var from = slots.retainFrom ?? .max
        // The records that are to be truncated are retained until then.
        if following.phase == .comparing || following.phase == .truncating, let welcome = following.welcome {
            from = min(from, welcome.truncateTo + 1)
        }
        guard from != retainedFrom else { return }
        retainedFrom = from
        effects.append(.retain(from: from))
    }

    mutating func administer(_ request: SlotAdmin, into effects: inout [NodeEffect]) {
        var isDone = true
        switch request.action {
        case .list: break
        case .create:
            let lsn = log.durable + 1
            // An existing slot keeps its position.
            isDone =
                !slots.contains(request.name ?? "")
                && slots.reserve(
                    request.name ?? "", node: nil, from: lsn, byteCount: marks.byteCount(at: lsn), isActive: false, now: now,
                    countMax: setup.options.slotCountMax - configuration.members.count)
        case .drop: isDone = slots.drop(request.name ?? "")
        }
        updateRetention(into: &effects)
        reportSlots(isDone: isDone, into: &effects)
    }

    func reportSlots(isDone: Bool, into effects: inout [NodeEffect]) {
        let statuses = slots.statuses(endByteCount: marks.last.byteCount, options: setup.options, now: now)
        effects.append(.slots(SlotAdminReply(isDone: isDone, slots: statuses)))
    }
}
