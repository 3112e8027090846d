import Glibc

/// A request without a response yet.
struct LoadSlot {
    /// The time when it was sent or, with `--rate`, when it was due.
    var start: UInt64
    var request: LoadRequest
}

/// A connection of the load generator: its descriptor, the bytes to send, the received bytes, and the requests in flight in
/// their order. It is in memory that its `LoadLoop` allocates and frees.
///
/// `waiting` is the number of responses that are still to come. It is never greater than `depth`.
struct LoadConnection {
    let descriptor: Int32
    var output = ByteQueue(capacity: 16 * 1024)
    var input = ByteQueue(capacity: 64 * 1024)
    /// Whether the poll descriptor reports when the socket can be written to.
    var wantsWrite = false
    private(set) var waiting = 0
    private let depth: Int
    private let slots: UnsafeMutablePointer<LoadSlot>
    private var oldest = 0

    init(descriptor: Int32, depth: Int) {
        self.descriptor = descriptor
        self.depth = depth
        slots = .allocate(capacity: depth)
    }

    func close() {
        Glibc.close(descriptor)
        slots.deallocate()
        output.deallocate()
        input.deallocate()
    }

    var isFull: Bool { waiting == depth }
    var hasWaiting: Bool { waiting > 0 }

    mutating func push(_ slot: LoadSlot) {
        var at = oldest + waiting
        if at >= depth { at -= depth }
        (slots + at).initialize(to: slot)
        waiting += 1
    }

    var first: LoadSlot { slots[oldest] }

    mutating func removeFirst() {
        oldest += 1
        if oldest == depth { oldest = 0 }
        waiting -= 1
    }
}
