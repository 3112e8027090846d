import NexaSystem
import NexaWire

/// The memory and time of one write, shared by all parts of a worker that build it.
///
/// Each part states its size before it allocates. The sum is reserved from the request's `WorkContext`,
/// and the reservation keeps its maximum until `release`. A small write costs a few additions: it makes
/// no reservation and reads no clock. Confined to the worker's thread.
package final class WriteBudget {
    package enum Part: Int {
        case input, plan, states, errors, versions
        case program, document, elements
        case oldEntries, newEntries, uniqueValues
        case record, compression
    }

    /// A write up to this size is not reserved: the worker keeps that much scratch memory anyway.
    private static let smallByteCount: Int = 128 << 10
    /// Optional memory leaves this much of the limit to other reservations of the request.
    private static let marginByteCount: Int = 1 << 20
    /// Units between two checks. A unit is one item, element or comparison, or 1 KiB that is copied.
    private static let checkUnitCount: Int = 2048
    /// Checks after which a point write moves to the work pool.
    private static let inlineCheckCountMax: Int = 16
    /// Pattern instructions times bytes that take `costlyNanoseconds` at worst.
    private static let costlyPatternWork: Int = 1 << 23
    private static let costlyNanoseconds: UInt64 = 300_000_000

    /// Nil: only the size of the record is limited.
    package var context: WorkContext?
    package let recordByteCountMax: Int
    /// False for work that has to make progress after its deadline: only cancellation ends it.
    package var hasDeadline: Bool = true
    /// An error of this type was thrown. It concerns the whole write, not one item of a batch.
    package var hasFailed: Bool = false

    private var parts: InlineArray<13, Int> = .init(repeating: 0)
    private var total: Int = 0
    private var covered: Int = WriteBudget.smallByteCount
    private var reservation: MemoryReservation?
    private var credit: Int = WriteBudget.checkUnitCount
    private var checkCount: Int = 0
    private var patternWork: Int = 0
    /// Set when `patternWork` exceeds `costlyPatternWork`.
    private var costlyAt: UInt64 = 0

    package init(recordByteCountMax: Int = .max) { self.recordByteCountMax = recordByteCountMax }

    /// The write has needed more than a small one, so there may be scratch memory or a reservation to free.
    package private(set) var isLarge: Bool = false
    /// How much the parts can grow before the request exceeds its limit.
    package var spareByteCount: Int {
        guard let context else { return .max - total }
        return context.accountant.policy.requestByteCountMax - total - Self.marginByteCount
    }

    @inline(__always)
    package func begin() {
        parts = .init(repeating: 0)
        total = 0
        credit = Self.checkUnitCount
        (checkCount, patternWork) = (0, 0)
        hasDeadline = true
        hasFailed = false
    }

    /// Ends the reservation. Free the memory first.
    package func release() {
        begin()
        reservation = nil
        isLarge = false
        covered = Self.smallByteCount
    }

    // MARK: Memory

    @inline(__always)
    package func reserve(_ part: Part, _ byteCount: Int) throws(DocumentError) {
        let sum: Int = total - parts[part.rawValue] + byteCount
        if sum > covered { try cover(sum) }
        parts[part.rawValue] = byteCount
        total = sum
    }

    @inline(__always)
    package func free(_ part: Part) {
        total -= parts[part.rawValue]
        parts[part.rawValue] = 0
    }

    /// Reserves what the write will probably need, so that it waits before it works.
    package func expect(_ byteCount: Int) throws(DocumentError) {
        if byteCount > covered { try cover(min(byteCount, total + spareByteCount)) }
    }

    /// Call before the log record grows to `byteCount`.
    @inline(__always)
    package func reserveRecord(_ byteCount: Int) throws(DocumentError) {
        if byteCount > recordByteCountMax { throw recordTooLarge() }
        try reserve(.record, byteCount)
    }

    @inline(never)
    private func cover(_ byteCount: Int) throws(DocumentError) {
        guard let context, byteCount > covered else { return }
        isLarge = true
        do throws(DocumentError) {
            if context.mode == .inline {
                // An event loop has one context for all its requests, so nothing may stay reserved in it.
                if byteCount > WorkContext.allowanceByteCount { throw .mustOffload }
            } else {
                if reservation == nil { reservation = MemoryReservation(context, for: "The request", code: .tooLarge) }
                try reservation!.grow(to: byteCount)
            }
        } catch {
            hasFailed = true
            throw error
        }
        covered = byteCount
    }

    @inline(never)
    private func recordTooLarge() -> DocumentError {
        hasFailed = true
        return DocumentError(
            .tooLarge,
            "The documents and index entries of the write, with any before-images, exceed the \(recordByteCountMax >> 20) MiB of one log record: "
                + (recordByteCountMax < 64 << 20 ? "send smaller batches, or raise memory" : "send smaller batches"),
            details: [.init("limit", .int(Int64(recordByteCountMax)))])
    }

    // MARK: Time

    /// Counts work, and throws CANCELLED or TIMEOUT at intervals. Only before the commit.
    @inline(__always)
    package func spend(_ unitCount: Int = 1) throws(DocumentError) {
        credit -= unitCount
        if credit < 0 { try check() }
    }

    /// Counts a search of `byteCount` bytes with patterns of `size` instructions, at its worst
    /// case. Call it before the search, which cannot be interrupted.
    package func spend(patternSize size: Int, byteCount: Int) throws(DocumentError) {
        let work: Int = size * byteCount
        patternWork += work
        if patternWork > Self.costlyPatternWork, let context, context.defersCostlyPatterns {
            // Most searches are far from their worst case, so many small ones are judged by time.
            let now: UInt64 = MonotonicClock.nanoseconds()
            if patternWork - work <= Self.costlyPatternWork { costlyAt = now + Self.costlyNanoseconds }
            if work > Self.costlyPatternWork || now > costlyAt {
                (context.isCostly, hasFailed) = (true, true)
                throw .mustOffload
            }
        }
        try spend(work >> 3)
    }

    @inline(never)
    private func check() throws(DocumentError) {
        checkCount += 1 - credit / Self.checkUnitCount
        credit = Self.checkUnitCount
        guard let context else { return }
        do throws(DocumentError) {
            if context.mode == .inline, checkCount > Self.inlineCheckCountMax { throw .mustOffload }
            if hasDeadline { try context.check() } else if context.isCancelled { throw context.cancellationError }
        } catch {
            hasFailed = true
            throw error
        }
    }

    /// A stable sort that counts its comparisons.
    func sort<Element>(_ elements: inout [Element], by isBefore: (Element, Element) -> Bool) throws(DocumentError) {
        do {
            try elements.sort { left, right in
                try spend()
                return isBefore(left, right)
            }
        } catch {
            throw error as! DocumentError
        }
    }
}
