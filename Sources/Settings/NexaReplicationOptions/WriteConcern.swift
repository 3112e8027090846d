/// How many nodes must have a write on disk before it is acknowledged.
package enum WriteConcern: Hashable, Sendable {
    /// This many nodes, the leader among them, voters or not. Says nothing about a later leader.
    case nodes(Int)
    /// The commit point has passed it: every later leader has it.
    case majority

    /// The largest number of nodes that a write concern can name.
    package static let nodeCountMax = 16
}
