import NexaReplication

extension WriteConcern {
    /// The largest number of nodes that a write concern can name.
    package static let nodeCountMax = 16
}
