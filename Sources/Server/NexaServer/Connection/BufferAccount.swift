/// The unclaimed bytes that one connection buffers, counted in coarse steps, so that connections
/// that buffer less than a step never touch the node's `BufferBudget`.

import NexaCommands
import NexaResources

struct BufferAccount {
    static let stepByteCount = 64 << 10
    private var steps = 0

    /// Whether anything is counted.
    var isLarge: Bool { steps > 0 }

    /// Adjusts the shared count to what this connection buffers now.
    @inline(__always)
    mutating func update(_ byteCount: Int, in budget: BufferBudget) {
        let now = byteCount / Self.stepByteCount
        guard now != steps else { return }
        budget.add((now - steps) * Self.stepByteCount)
        steps = now
    }
}
