/// Which nodes of a cluster answer reads.
public enum ReadPreference: String, Sendable, CaseIterable {
    /// Only the leader.
    case primary
    /// The leader; a follower if no leader is available.
    case primaryPreferred
    /// Only followers.
    case secondary
    /// A follower; the leader if no follower is available.
    case secondaryPreferred
    /// Any node whose latency is at most `localThreshold` above that of the fastest node.
    case nearest
}

/// What a read guarantees; see docs/internals/replication.md.
public enum ReadConcern: String, Sendable, CaseIterable {
    case local, committed, linearizable
}

/// How many nodes must have a write on disk before it is acknowledged.
public enum WriteConcern: Sendable, Hashable {
    case nodes(Int)
    case majority
}

/// When a node acknowledges a write.
public enum WriteDurability: String, Sendable, CaseIterable {
    /// After the write is on disk.
    case disk
    /// After the write was handed to the operating system.
    case os
}
