import Logging
import NexaSettings
import NexaSystem
import NexaWire
import Synchronization

/// Queues audit records, which one thread appends to the file in groups. Only `flush` waits for it.
///
/// While the file cannot be written, records stay in a bounded queue and the write is retried.
/// Those that do not fit are counted, and a `RECORDS_LOST` record stands in their place.
///
/// Sendable: `condition` guards the queue, and only the thread uses the file.
package final class AuditLog: @unchecked Sendable {
    private static let queueByteCountMax: Int = 8 << 20
    /// Between two groups, which bounds the rate of syncs. `flush` ends it early.
    private static let pauseNanoseconds: UInt64 = 20_000_000
    private static let retryNanoseconds: UInt64 = 500_000_000
    private static let flushNanosecondsMax: UInt64 = 5_000_000_000

    package let collections: AuditedCollections
    /// Requests that would be audited are refused while the log `isFailing`.
    package let isRequired: Bool
    private let node: String
    private let logger: Logger
    private let failing = Atomic<Bool>(false)

    private let condition = NexaCondition()
    private var queue: [UInt8] = []
    /// Those since the last `RECORDS_LOST`, and all.
    private var lost: (unreported: Int, total: Int) = (0, 0)
    private var (reopens, isStopping, hasEnded) = (false, false, false)
    /// Groups are numbered from 1: the last that left the queue, that is synced, and that is awaited.
    private var groups: (taken: Int, synced: Int, awaited: Int) = (0, 0, 0)
    private var rateLimit = AuditRateLimit()
    private var file: AuditFile
    /// Nil once it has been joined.
    private var thread: NexaThread?

    /// Nil without `audit-log`. Not a throwing initializer, on which the optimizer of Swift 6.3.1
    /// crashes because of the `Atomic`.
    package static func open(_ configuration: ServerConfiguration, node: String, logger: Logger) throws(StartError) -> AuditLog? {
        guard let path = configuration.auditLog else { return nil }
        do throws(AuditFile.Failure) {
            let file = try AuditFile(path: path == "stdout" ? nil : path, byteCountMax: configuration.auditByteCountMax.value)
            return AuditLog(file, configuration, node: node, logger: logger)
        } catch {
            throw StartError("audit-log: \(error)")
        }
    }

    private init(_ file: AuditFile, _ configuration: ServerConfiguration, node: String, logger: Logger) {
        (collections, isRequired) = (configuration.auditedCollections, configuration.isAuditRequired)
        (self.file, self.node, self.logger) = (file, node, logger)
        thread = NexaThread(name: "nexa-audit") { [self] in run() }
    }

    /// The last write has failed or is blocked, or the queue is half full.
    package var isFailing: Bool { failing.load(ordering: .relaxed) }
    package var lostCount: Int { condition.withLock { lost.total } }

    package func write(_ record: AuditRecord) {
        if record.result == ErrorCode.unauthenticated.rawValue {
            let isAdmitted: Bool = condition.withLock {
                // The thread may be waiting without a deadline.
                if !rateLimit.hasSuppressed { condition.broadcast() }
                return rateLimit.admit(isLogIn: record.event == "LOGIN", at: MonotonicClock.nanoseconds())
            }
            guard isAdmitted else { return }
        }
        let line: [UInt8] = record.line(at: .now(), node: node)
        condition.withLock {
            if queue.isEmpty { condition.broadcast() }
            guard lost.unreported == 0, queue.count + line.count <= Self.queueByteCountMax else {
                lost = (lost.unreported + 1, lost.total + 1)
                return
            }
            queue += line
            if queue.count > Self.queueByteCountMax / 2 { failing.store(true, ordering: .relaxed) }
        }
    }

    /// Blocks until the queued records are synced, or the log `isFailing`. A write that blocks, as
    /// to a pipe that nobody reads, counts as failing until it returns.
    package func flush() {
        let deadline: UInt64 = MonotonicClock.nanoseconds() + Self.flushNanosecondsMax
        condition.lock()
        defer { condition.unlock() }
        let number: Int = queue.isEmpty ? groups.taken : groups.taken + 1
        groups.awaited = max(groups.awaited, number)
        condition.broadcast()
        while groups.synced < number, !isFailing, !hasEnded {
            let now: UInt64 = MonotonicClock.nanoseconds()
            if now < deadline { _ = condition.wait(nanoseconds: deadline - now) } else { failing.store(true, ordering: .relaxed) }
        }
    }

    /// For a program that has renamed the file.
    package func reopen() {
        condition.withLock {
            reopens = true
            condition.broadcast()
        }
    }

    /// Writes what is queued. A pipe that nobody reads delays this by at most two seconds.
    package func stop() {
        let ended: NexaThread? = condition.withLock {
            isStopping = true
            condition.broadcast()
            let deadline: UInt64 = MonotonicClock.nanoseconds() + 2_000_000_000
            while !hasEnded, MonotonicClock.nanoseconds() < deadline { _ = condition.wait(nanoseconds: Self.pauseNanoseconds) }
            if !hasEnded { logger.error("the audit log is blocked, and its last records are lost") }
            return hasEnded ? thread.take() : nil
        }
        ended?.join()
    }

    private func run() {
        var (group, hasFailed): (ArraySlice<UInt8>, Bool) = ([], false)
        while true {
            let (reopens, isLast) = next(
                into: &group, after: hasFailed ? Self.retryNanoseconds : Self.pauseNanoseconds, retries: hasFailed)
            do throws(AuditFile.Failure) { if reopens { try file.reopen() } } catch {
                logger.error("the audit log stays in its old file", metadata: ["reason": "\(error)"])
            }
            do throws(AuditFile.Failure) {
                if file.isDeleted {
                    try file.reopen()
                    logger.warning("the audit log was deleted, and has been created again")
                }
                try file.write(&group)
                if hasFailed { logger.notice("the audit log is written again") }
                hasFailed = false
            } catch {
                if !hasFailed || isLast { logger.error("the audit log cannot be written", metadata: ["reason": "\(error)"]) }
                hasFailed = true
            }
            let ends: Bool = condition.withLock {
                failing.store(hasFailed || queue.count > Self.queueByteCountMax / 2, ordering: .relaxed)
                if !hasFailed { groups.synced = groups.taken }
                condition.broadcast()
                return isLast && (hasFailed || (queue.isEmpty && lost.unreported == 0 && !rateLimit.hasSuppressed))
            }
            if ends { break }
        }
        let count: Int = condition.withLock { (group + queue).count { $0 == UInt8(ascii: "\n") } + lost.unreported }
        if count > 0 { logger.error("the last records of the audit log are lost", metadata: ["count": "\(count)"]) }
        file.close()
        condition.withLock {
            hasEnded = true
            condition.broadcast()
        }
    }

    /// Waits for work. The queue becomes the next group only once `group` is written whole.
    private func next(into group: inout ArraySlice<UInt8>, after pause: UInt64, retries: Bool) -> (reopens: Bool, isLast: Bool) {
        condition.withLock {
            let resumesAt: UInt64 = MonotonicClock.nanoseconds() + pause
            while !isStopping, retries || groups.awaited <= groups.taken, MonotonicClock.nanoseconds() < resumesAt {
                _ = condition.wait(nanoseconds: Self.pauseNanoseconds)
            }
            var isReportDue: Bool { isStopping || rateLimit.isReportDue(at: MonotonicClock.nanoseconds()) }
            while !retries, queue.isEmpty, lost.unreported == 0, !reopens, !isReportDue {
                if rateLimit.hasSuppressed { _ = condition.wait(nanoseconds: Self.pauseNanoseconds) } else { condition.wait() }
            }
            if group.isEmpty {
                if isReportDue, let report = rateLimit.takeReport() { queue += report.line(at: .now(), node: node) }
                if lost.unreported > 0 {
                    var gap = AuditRecord("RECORDS_LOST")
                    gap.details = [.init("count", .int(Int64(exchange(&lost.unreported, with: 0))))]
                    queue += gap.line(at: .now(), node: node)
                }
                group = exchange(&queue, with: [])[...]
                groups.taken += 1
            }
            return (exchange(&reopens, with: false), isStopping)
        }
    }
}
