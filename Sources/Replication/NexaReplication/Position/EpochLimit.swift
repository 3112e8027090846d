import NexaSystem

/// The highest LSN that keys of a store can carry.
let lsnMax: LSN = 1 << 60 - 1

extension Epoch {
    /// Epochs from here on are refused wherever they come from: nothing that is counted up from a smaller one overflows, and the file that
    /// stores the vote has two bits to spare.
    static let tooHigh: Epoch = 1 << 62 - 64

    /// An epoch this far above a node's own is refused as well: no cluster gets so far ahead during an absence, and one wrong
    /// message must not use up the epochs of a cluster.
    static let leapMax: Epoch = 1 << 32
}
