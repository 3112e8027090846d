import Glibc

/// A queue of bytes in malloc memory: bytes are added at the end and removed at the start. The memory doubles when it is full
/// and is never reduced. Only one connection may use a queue, and it frees the memory; do not copy it.
///
///     base     start          end       capacity
///     |  done  |  to be done  |  free   |
struct ByteQueue {
    private(set) var base: UnsafeMutableRawPointer
    private(set) var start = 0
    private(set) var end = 0
    private var capacity: Int

    init(capacity: Int) {
        self.capacity = capacity
        base = malloc(capacity)!
    }

    func deallocate() { free(base) }

    var count: Int { end - start }
    var freeByteCount: Int { capacity - end }
    var front: UnsafeRawPointer { UnsafeRawPointer(base + start) }

    /// Makes room for `byteCount` more bytes and returns their address. Call `advanceEnd` after writing them.
    mutating func reserve(_ byteCount: Int) -> UnsafeMutableRawPointer {
        if capacity - end < byteCount { makeRoom(byteCount) }
        return base + end
    }

    mutating func advanceEnd(_ byteCount: Int) { end += byteCount }

    mutating func removeFirst(_ byteCount: Int) {
        start += byteCount
        if start == end {
            start = 0
            end = 0
        }
    }

    private mutating func makeRoom(_ byteCount: Int) {
        let used = count
        if start > 0 {
            memmove(base, base + start, used)
            start = 0
            end = used
        }
        while capacity - end < byteCount { capacity *= 2 }
        base = realloc(base, capacity)!
    }
}
