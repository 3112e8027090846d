import NexaWire

/// One connection's share of an import: every `count`th batch, sent through a channel of its own so
/// that the node can write the batches of several lanes in parallel.
package struct Lane: Equatable, Sendable {
    package let index: Int
    package let count: Int

    package init(index: Int, count: Int) {
        self.index = index
        self.count = count
    }

    func carries(_ batch: UInt64) -> Bool { batch % UInt64(count) == UInt64(index) }

    func channelName(of id: ImportID) -> String { "\(ToolChannel.prefix)import.\(id.text).\(count).\(index)" }
}

/// The offsets of an import's channels. An offset is the number of a record. Pure.
///
/// Invariant: each record before the offset, in the batches of the channel's lane, is written or
/// rejected. This holds for the channels of every run, whatever its number of connections.
package struct ImportChannels: Equatable, Sendable {
    /// One array for each number of connections. Nil: the channel is not known to exist.
    var offsets: [[UInt64?]] = []

    package init() {}

    package var lanes: [Lane] { offsets.flatMap { each in each.indices.map { Lane(index: $0, count: each.count) } } }

    package mutating func addLanes(count: Int) {
        if !offsets.contains(where: { $0.count == count }) { offsets.append(Array(repeating: nil, count: count)) }
    }

    package subscript(lane: Lane) -> UInt64? {
        get { offsets[place(of: lane)][lane.index] }
        set { offsets[place(of: lane)][lane.index] = newValue }
    }

    /// The records of `batch` before this number must not be sent again.
    package func committedEnd(in batch: UInt64) -> UInt64 {
        offsets.map { $0[Int(batch % UInt64($0.count))] ?? 0 }.max() ?? 0
    }

    private func place(of lane: Lane) -> Int {
        guard let place = offsets.firstIndex(where: { $0.count == lane.count }) else { preconditionFailure("an unknown lane") }
        return place
    }
}
