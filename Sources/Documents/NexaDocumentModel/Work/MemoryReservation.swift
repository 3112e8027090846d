import NexaWire

/// The work memory of one operator or buffer. Reserve before allocating; the reservation is released when it is destroyed.
///
/// An operator that can spill calls `tryGrow` and spills when that fails. All other memory is required, with `grow`, and so is
/// the least with which a spilling operator makes progress (`spillFloorByteCount`, or one row). Both calls cost one comparison
/// while the reservation is large enough. Confined to the thread that runs the request.
package struct MemoryReservation: ~Copyable {
    /// An operator does not spill less than this, since smaller runs would cost more to merge than they save.
    package static let spillFloorByteCount: Int = 512 << 10

    package let context: WorkContext
    /// The subject of the error's sentence, such as "The sort".
    private let subject: StaticString
    private let code: ErrorCode
    /// Reserved in all, rounded up to whole pages.
    package private(set) var byteCount: Int = 0
    private var requiredByteCount: Int = 0

    /// `code` is that of the error if the request needs more than one request can have: TOO_LARGE for writes.
    package init(_ context: WorkContext, for subject: StaticString, code: ErrorCode = .resultTooLarge) {
        self.context = context
        self.subject = subject
        self.code = code
    }

    deinit {
        if byteCount > 0 { context.release(required: requiredByteCount, spillable: byteCount - requiredByteCount) }
    }

    /// Makes the reservation at least `total` bytes. The error has to reach the caller of the request unchanged, with nothing
    /// committed: it may be `mustWait`, which restarts the request once the memory is granted.
    @inline(__always)
    package mutating func grow(to total: Int) throws(DocumentError) {
        if total > byteCount { try require(Self.pages(total) - byteCount) }
    }

    /// Makes the reservation at least `total` bytes if memory is plentiful. False: spill, then `shrink`.
    @inline(__always)
    package mutating func tryGrow(to total: Int) -> Bool { total <= byteCount || take(Self.pages(total) - byteCount) }

    /// Releases what exceeds `total` bytes. Free the memory first.
    package mutating func shrink(to total: Int = 0) {
        let total = Self.pages(total)
        guard total < byteCount else { return }
        let required = max(0, requiredByteCount - total)
        context.release(required: required, spillable: byteCount - total - required)
        byteCount = total
        requiredByteCount -= required
    }

    @inline(never)
    private mutating func require(_ count: Int) throws(DocumentError) {
        try context.require(count, for: subject, code: code)
        byteCount += count
        requiredByteCount += count
    }

    @inline(never)
    private mutating func take(_ count: Int) -> Bool {
        guard context.take(spillable: count) else { return false }
        byteCount += count
        return true
    }

    private static func pages(_ byteCount: Int) -> Int { (min(byteCount, 1 << 60) + 4095) & ~4095 }
}
