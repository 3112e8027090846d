import Glibc
import NexaSystem
import NexaWire
import Synchronization

/// What one request or background job may use: its time, its work memory and its temporary files.
///
/// The thread that runs the work reserves memory (`MemoryReservation`) and calls `check`. Any thread may cancel it and read its
/// figures. While it runs it may use `allowanceByteCount` without a grant, so small requests never touch the accountant; that
/// is bounded by the number of threads, because work that gives up its thread has to `settle` first.
///
/// `@unchecked Sendable`: the plain properties belong to the thread that runs the work, or to the accountant while it waits.
package final class WorkContext: @unchecked Sendable {
    package enum Mode: Sendable {
        /// For point requests: more than the allowance throws `mustOffload`, which moves the request to the work pool.
        case inline
        /// A shortage throws `mustWait`: the caller drops the work, calls `wait` and starts again.
        case restartable
        /// The work has effects that rule out a restart: a shortage is OVERLOADED.
        case committed
    }

    package static let allowanceByteCount: Int = 2 << 20
    private static let stepByteCount: Int = 64 << 10
    private static let yieldIntervalNanoseconds: UInt64 = 10_000
    /// A yield that takes longer has met a thread that keeps its core busy.
    private static let preemptionNanoseconds: UInt64 = 500_000

    package let accountant: MemoryAccountant
    package var mode: Mode
    /// Whom its spill slot and temporary files are charged to; empty for the node's own work.
    package var database: String = "" {
        willSet { precondition(!hasSpillSlot || newValue == database, "a spill slot stays with its database") }
    }
    /// A write whose patterns turn out costly throws `mustOffload` and sets `isCostly`, so that it
    /// can start again on another thread.
    package var defersCostlyPatterns: Bool = false
    package internal(set) var isCostly: Bool = false
    /// Nil: its scans use one thread.
    package var parallelism: Parallelism?
    /// The store's clock, for `$$NOW` in a write by filter; nil: the machine's.
    package var clock: WallClock?
    private let allowanceByteCount: Int
    /// When `check` offers the core to other threads next; `.max`: never.
    private var yieldAt: UInt64 = .max
    private var endsWhenPreempted: Bool = false
    /// Until then it neither yields nor starts helpers. A yield can take any time, and this limits
    /// the share that the work loses to them.
    private var serialUntil: UInt64 = 0
    /// The grant that the work has to wait for; 0: none.
    package private(set) var wantedByteCount: Int = 0
    /// It has to wait for its turn to spill, or has that turn: see `GrantPolicy.spillerCountMax`.
    private var wantsSpillSlot: Bool = false
    private var hasSpillSlot: Bool = false
    /// From the start of its first wait to the end of its last. See `noteTimeout` of the accountant.
    private var waits: (start: UInt64, end: UInt64, isSpilling: Bool)?
    private var required: Int = 0
    private var spillable: Int = 0
    /// The grant that was waited for. It stays available for required memory.
    private var floor: Int = 0
    private let granted = Atomic<Int>(0)
    private let temporary = Atomic<Int>(0)
    private let cancelled = Atomic<Bool>(false)
    private let killed = Atomic<Bool>(false)
    private let cause = Mutex<DocumentError?>(nil)
    private let end = Atomic<UInt64>(.max)

    package init(_ accountant: MemoryAccountant, _ mode: Mode, allowanceByteCount: Int = WorkContext.allowanceByteCount) {
        self.allowanceByteCount = allowanceByteCount
        self.accountant = accountant
        self.mode = mode
    }

    deinit {
        releaseGrant(keeping: 0)
        releaseSpillSlot()
    }

    // MARK: Time

    /// `isKill`: by KILL_OPERATION, which the error then names.
    package func cancel(isKill: Bool = false) {
        if isKill { killed.store(true, ordering: .relaxed) }
        cancelled.store(true, ordering: .releasing)
    }

    package var isCancelled: Bool { cancelled.load(ordering: .acquiring) }

    /// Cancels it with `error`, because the node takes back something that it holds.
    package func revoke(_ error: DocumentError) {
        cause.withLock { $0 = $0 ?? error }
        cancel()
    }

    package var revocation: DocumentError? { cause.withLock { $0 } }

    package var isKilled: Bool { isCancelled && killed.load(ordering: .relaxed) && revocation == nil }

    package var cancellationError: DocumentError {
        if let revocation { return revocation }
        return DocumentError(
            .cancelled, killed.load(ordering: .relaxed) ? "The request was killed (KILL_OPERATION)" : "The request was cancelled")
    }

    /// In `MonotonicClock`; `.max`: none.
    package var deadline: UInt64 {
        get { end.load(ordering: .relaxed) }
        set { end.store(newValue, ordering: .relaxed) }
    }

    /// Throws CANCELLED or TIMEOUT if the work has to end. Costs a clock reading; call it at least every few milliseconds.
    package func check() throws(DocumentError) { try check(now: MonotonicClock.nanoseconds(), deadline: nil) }

    package func check(now: UInt64, deadline own: UInt64?) throws(DocumentError) {
        if isCancelled { throw cancellationError }
        if now >= yieldAt { yield(at: now) }
        if now >= min(own ?? .max, deadline) {
            throw DocumentError(.timeout, "The request took longer than its timeout_ms or the node's request-timeout")
        }
    }

    /// Makes `check` offer the core to other threads, which would otherwise wait for the end of the
    /// kernel's time slice. It stops once one of them has kept the core for long; with
    /// `endsWhenPreempted` the work then times out.
    package func beginYielding(endsWhenPreempted: Bool) { (yieldAt, self.endsWhenPreempted) = (serialUntil, endsWhenPreempted) }

    package func endYielding() { yieldAt = .max }

    package var mayStartHelper: Bool { MonotonicClock.nanoseconds() >= serialUntil && parallelism?.threads.isAvailable == true }

    private func yield(at start: UInt64) {
        sched_yield()
        let now: UInt64 = MonotonicClock.nanoseconds()
        let isPreempted: Bool = now - start > Self.preemptionNanoseconds
        yieldAt = isPreempted ? .max : now + Self.yieldIntervalNanoseconds
        guard isPreempted else { return }
        if endsWhenPreempted { deadline = 0 } else { serialUntil = now + 8 * (now - start) }
    }

    // MARK: Memory

    /// The current grant.
    package var memoryByteCount: Int { granted.load(ordering: .relaxed) }
    private var usedByteCount: Int { max(floor, required) + spillable }
    private var restartableNeed: GrantPolicy.Need { temporaryByteCount > 0 ? .spilled : .restartable }

    func require(_ count: Int, for subject: StaticString, code: ErrorCode) throws(DocumentError) {
        let (total, limit) = (required + count, accountant.policy.requestByteCountMax)
        guard total <= limit else {
            accountant.noteRefusal()
            throw DocumentError(
                code, "\(subject) needs more than the \(limit >> 20) MiB of work memory that one request may use (memory)",
                details: [.init("limit", .int(Int64(limit))), .init("setting", "memory")])
        }
        if !cover(max(floor, total) + spillable, mode == .committed ? .committed : restartableNeed) {
            throw shortage(total, for: subject)
        }
        required = total
    }

    func take(spillable count: Int) -> Bool {
        guard cover(usedByteCount + count, .spillable) else { return false }
        spillable += count
        return true
    }

    func release(required requiredCount: Int, spillable spillableCount: Int) {
        required -= requiredCount
        spillable -= spillableCount
        if memoryByteCount > usedByteCount + 16 * Self.stepByteCount { releaseGrant(keeping: Self.steps(usedByteCount)) }
    }

    /// The work is about to give up its thread: all that it holds needs a grant now. Throws like `MemoryReservation.grow`.
    package func settle() throws(DocumentError) {
        if mode == .committed {
            (floor, waits) = (0, nil)
            releaseSpillSlot()
        }
        let (held, total) = (memoryByteCount, Self.steps(usedByteCount))
        guard total > held else { return releaseGrant(keeping: total) }
        guard accountant.grow(from: held, to: total, mode == .committed ? nil : restartableNeed) else {
            throw shortage(required, for: "The request")
        }
        granted.store(total, ordering: .relaxed)
    }

    /// The work is over, or has ended an attempt: releases the grant, except for reservations that still exist.
    package func finish() {
        if let (start, end, isSpilling) = waits.take(), isSpilling, case let now = MonotonicClock.nanoseconds(), now >= deadline {
            accountant.noteTimeout(waited: end - start, ran: now - end, now: now)
        }
        releaseSpillSlot()
        releaseFloor()
    }

    private func releaseFloor() {
        floor = 0
        releaseGrant(keeping: Self.steps(usedByteCount))
    }

    /// Counts the response of finished work, which waits for room in its connection, until the next `finish`. The bytes exist
    /// already, so this cannot fail; other requests wait for them instead.
    package func retain(response byteCount: Int) {
        floor = byteCount
        let (held, total) = (memoryByteCount, Self.steps(usedByteCount))
        if total > held, accountant.grow(from: held, to: total, nil) { granted.store(total, ordering: .relaxed) }
    }

    private func cover(_ total: Int, _ need: GrantPolicy.Need) -> Bool {
        let held = memoryByteCount
        if total <= max(held, allowanceByteCount) { return true }
        guard mode != .inline, accountant.grow(from: held, to: Self.steps(total), need) else { return false }
        granted.store(Self.steps(total), ordering: .relaxed)
        return true
    }

    private func releaseGrant(keeping total: Int) {
        let held = memoryByteCount
        guard total < held else { return }
        granted.store(total, ordering: .relaxed)
        accountant.shrink(from: held, to: total)
    }

    private func shortage(_ total: Int, for subject: StaticString) -> DocumentError {
        switch mode {
        case .inline: return .mustOffload
        case .restartable:
            // Doubling bounds the number of restarts by the logarithm of the limit.
            wantedByteCount = min(Self.steps(2 * max(total, floor, 1)), accountant.policy.requestByteCountMax)
            return .mustWait
        case .committed:
            accountant.noteRefusal()
            let limit = accountant.policy.capacity
            return DocumentError(
                .overloaded, "\(subject) needs more work memory while other requests use all \(limit >> 20) MiB (memory)",
                details: [.init("limit", .int(Int64(limit))), .init("setting", "memory")])
        }
    }

    private static func steps(_ byteCount: Int) -> Int { (byteCount + stepByteCount - 1) / stepByteCount * stepByteCount }

    // MARK: Waiting for memory

    /// Whether a shortage has been met and not waited for yet.
    package var mustWait: Bool { wantedByteCount > 0 || wantsSpillSlot }

    /// Queues for what was short; `wake` is called on any thread once that is granted. Call `endWait` before the work runs
    /// again or is dropped. `database` and `client` identify whose turn the request takes.
    ///
    /// A spill slot is kept during a wait for memory, but no memory during a wait for a slot, so the two cannot form a cycle.
    package func wait(database: String = "", client: UInt64, wake: @escaping @Sendable () -> Void) {
        releaseFloor()
        let now = MonotonicClock.nanoseconds()
        waits = (waits?.start ?? now, now, wantsSpillSlot || hasSpillSlot)
        accountant.enqueue(.init(context: self, byteCount: wantedByteCount, wake: wake), database: database, client: client)
    }

    /// Leaves the queue. Returns whether the wait had succeeded.
    @discardableResult
    package func endWait() -> Bool {
        accountant.dequeue(self)
        waits?.end = MonotonicClock.nanoseconds()
        defer { (wantedByteCount, wantsSpillSlot) = (0, false) }
        return !mustWait
    }

    /// Called by the accountant under its lock.
    func receiveSpillSlot() { (wantsSpillSlot, hasSpillSlot) = (false, true) }

    /// Called by the accountant under its lock. Returns the grant before.
    func receive(_ byteCount: Int) -> Int {
        floor = byteCount
        wantedByteCount = 0
        return granted.add(byteCount, ordering: .relaxed).oldValue
    }

    // MARK: Temporary files

    /// Bytes in this work's temporary files.
    package var temporaryByteCount: Int { temporary.load(ordering: .relaxed) }

    /// Its weight in fair queueing. Requests that wait for a spill slot lend their shares to the
    /// holders, which prevents priority inversion (ticket transfer: Waldspurger and Weihl, 1994).
    package var weight: Int { hasSpillSlot ? 1 + accountant.waiterCountPerSpillSlot : 1 }

    /// Call before creating a temporary file. Throws like `MemoryReservation.grow`.
    package func beginSpill() throws(DocumentError) {
        if mode == .inline { throw .mustOffload }
        guard mode == .restartable, !hasSpillSlot else { return }
        hasSpillSlot = accountant.takeSpillSlot(for: database)
        wantsSpillSlot = !hasSpillSlot
        if wantsSpillSlot { throw .mustWait }
    }

    private func releaseSpillSlot() {
        guard hasSpillSlot else { return }
        hasSpillSlot = false
        accountant.releaseSpillSlot(of: database)
    }

    /// Call before writing `count` bytes to a temporary file.
    package func reserveTemporary(_ count: Int) throws(DocumentError) {
        let limit = accountant.temporaryByteCountMax
        let total: Int = accountant.temporary.add(count, ordering: .relaxed).newValue
        guard
            total <= limit
                || accountant.temporarySpace.reclaim(total - limit, toWrite: count, for: self, setting: "max-temp-space")
        else {
            accountant.temporary.subtract(count, ordering: .relaxed)
            accountant.noteRefusal()
            let isAlone: Bool = temporaryByteCount + count > limit
            throw DocumentError(
                isAlone ? .resultTooLarge : .overloaded,
                "The request spills to disk, and temporary files would exceed \(limit >> 20) MiB (max-temp-space)"
                    + (isAlone ? "" : " with those of other requests and open streams"),
                details: [.init("limit", .int(Int64(limit))), .init("setting", "max-temp-space")])
        }
        if temporary.add(count, ordering: .relaxed).oldValue == 0, count > 0 { accountant.temporarySpace.add(self) }
        accountant.spilled.add(count, ordering: .relaxed)
    }

    package func releaseTemporary(_ count: Int) {
        accountant.temporary.subtract(count, ordering: .relaxed)
        if temporary.subtract(count, ordering: .relaxed).newValue == 0, count > 0 { accountant.temporarySpace.remove(self) }
    }
}
