/// Counts the bytes of a body that is being read towards the limit for all buffers of the node's connections (`max-buffers`),
/// so that many clients with large bodies cannot fill the memory. The bytes are subtracted again when this value is destroyed.

import NexaServer
import NexaWire
import Synchronization

struct BodyAccount: ~Copyable {
    /// Smaller bodies and answers are not counted: there are at most `http-max-connections` of them.
    static let smallByteCount = 64 << 10

    private let node: NodeContext
    private var byteCount = 0

    init(_ node: NodeContext) { self.node = node }

    deinit { if byteCount > 0 { node.buffers.add(-byteCount) } }

    /// Counts a body that has grown to `byteCount`; false: the limit is exceeded.
    mutating func grow(to byteCount: Int) -> Bool {
        guard byteCount > Self.smallByteCount else { return true }
        node.buffers.add(byteCount - self.byteCount)
        self.byteCount = byteCount
        return !node.buffersAreFull
    }
}

extension Exchange {
    /// Refuses a large answer if the buffers of the node are full, because it would be in memory until the client has received
    /// it. Only for requests that change nothing.
    func checkRoom(for answer: OutputBytes) throws(Problem) {
        guard answer.byteCount > BodyAccount.smallByteCount, node.buffersAreFull else { return }
        throw Problem(
            .overloaded,
            "The node buffers too much for others already (max-buffers): ask for fewer documents, for lines, or later")
    }
}
