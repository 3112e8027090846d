// How fast writes may come in. That depends on how far the commit point is behind, counting only voters that are connected. A
// follower that is away, or whose acknowledgements no commit needs, slows down no write. With fewer connected voters than a
// commit quorum there is nothing to wait for, so writes that ask for less go on at full speed.

import NexaSystem

/// The lag that matters, and what follows from it.
enum FlowControl {
    /// The verdict for a lag of `byteCount` that began `age` ago. Steps of an eighth, so that it does not change with every record.
    static func verdict(byteCount: UInt64, age: Microseconds, options: ReplicationOptions) -> FlowVerdict {
        if byteCount >= options.flowHardByteCount || age >= options.flowHardAge { return .refuse }
        let byBytes = share(byteCount, from: options.flowSoftByteCount, to: options.flowHardByteCount)
        let byAge = share(age, from: options.flowSoftAge, to: options.flowHardAge)
        let eighths = max(byBytes, byAge)
        return eighths == 0 ? .open : .slow(options.flowDelayMax / 8 * eighths)
    }

    private static func share(_ value: UInt64, from soft: UInt64, to hard: UInt64) -> UInt64 {
        guard value > soft, hard > soft else { return 0 }
        return 1 + (value - soft) * 7 / (hard - soft)
    }

    /// The LSN that the live voters hold back: the position of the slowest one that a commit needs; nil when there is none to
    /// wait for.
    static func heldBackAt(_ point: CommitPoint, isLive: (VoterProgress) -> Bool) -> LSN? {
        let quorum = point.nextQuorum ?? point.quorum
        let live = point.voters.indices.filter { quorum.contains($0) && ($0 == point.own || isLive(point.voters[$0])) }
        guard quorum.count > 1, live.count >= quorum.count else { return nil }
        let ownDurable = point.voters[point.own].durable
        return live.map { min(point.voters[$0].durable, ownDurable) }.sorted(by: >)[quorum.count - 1]
    }
}
