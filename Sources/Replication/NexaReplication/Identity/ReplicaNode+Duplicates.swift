// Two processes under one name. An upstream streams to one of them. A hello from another process is
// either a restart, whose old connection is half open, or a duplicate. If the old connection
// acknowledges a frame that was sent after the first such hello, both are alive.

/// A process that has asked for the name of a connected follower.
struct Rival: Sendable {
    let incarnation: UInt64
    /// A frame stamp.
    let since: Microseconds
    var isReported = false
}

extension ReplicaNode {
    /// Returns the refusal of `hello`, or nil if it replaces the follower at `index`.
    mutating func contest(_ index: Int, by hello: Hello, into effects: inout [NodeEffect]) -> ReplicationStop? {
        let holder = downstreams[index]
        let isSameAddress = holder.address == hello.address
        if isSameAddress && holder.incarnation == hello.incarnation { return nil }
        if now - holder.lastHeard > (isSameAddress ? 2 * setup.options.heartbeatInterval : setup.options.deadAfter) { return nil }
        // A copy that came while the member was down must not lock it out.
        if holder.isProvisional && !hello.isProvisional { return nil }
        var stop = ReplicationStop(.duplicateName, "a node of this name is connected")
        guard let rival = holder.rival, rival.incarnation == hello.incarnation else {
            let rival = Rival(incarnation: hello.incarnation, since: nextStamp())
            downstreams[index].rival = rival
            sendHeartbeat(index, into: &effects)
            return stop
        }
        guard holder.echoed >= rival.since else { return stop }
        if !rival.isReported {
            effects.append(.alarm(.duplicateNode(hello.name, connected: holder.address, refused: hello.address)))
            downstreams[index].rival?.isReported = true
        }
        stop.duplicateAddress = holder.address
        stop.retryAfter = setup.options.deadAfter
        return stop
    }

    /// The other process acknowledges records in this node's name, so this one must not vote.
    mutating func yieldToDuplicate(at address: String, into effects: inout [NodeEffect]) {
        following.duplicateAddress = address
        suspend(.duplicate(address), into: &effects)
    }
}
