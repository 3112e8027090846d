import Glibc
import NexaDocumentModel
import NexaDocuments
import NexaResources
import NexaSettings
import NexaSystem

/// The threads that help scans, started when they are first needed. There is one pool in a process,
/// since its cores are what they share.
///
/// Helpers have the normal priority. With a lower one, a helper that is preempted within a lock of
/// the block cache or a memtable would stall point requests for as long as the cores are busy.
/// Instead they yield every few microseconds (`WorkContext.beginYielding`) and stop on contention.
///
/// `@unchecked Sendable`: guarded by `condition`.
final class HelperPool: HelperThreads, @unchecked Sendable {
    /// A CPU quota shows no contention until it throttles the whole process, so one core of it is
    /// left unused.
    private static let shared = HelperPool(threadCount: max(0, UsableCores.count - (UsableCores.isQuota ? 2 : 1)))
    private static let sampleNanoseconds: UInt64 = 20_000_000

    private let threadCount: Int
    private let condition = NexaCondition()
    private var limit: HelperLimit
    private var jobs: [@Sendable () -> Bool] = []
    private var threads: [NexaThread] = []
    /// Jobs that run or are about to.
    private var runningCount: Int = 0
    /// Under a quota: the last reading of the process's processor time.
    private var sample: (at: UInt64, used: UInt64, isOver: Bool) = (0, 0, false)

    private init(threadCount: Int) {
        self.threadCount = threadCount
        limit = HelperLimit(countMax: threadCount)
    }

    /// A scan uses at most `workerCount` threads including its own, unless that is 0. Nil: no
    /// helpers.
    static func parallelism(workerCount: Int) -> Parallelism? {
        let count: Int = min(shared.threadCount, workerCount > 0 ? workerCount - 1 : .max)
        return count > 0 ? Parallelism(shared, helperCountMax: count) : nil
    }

    var isAvailable: Bool { condition.withLock { runningCount < limit.count(at: MonotonicClock.nanoseconds()) } }

    func start(_ step: @escaping @Sendable () -> Bool) {
        condition.withLock {
            guard runningCount < limit.count(at: MonotonicClock.nanoseconds()) else { return }
            runningCount += 1
            jobs.append(step)
            if threads.count < runningCount { threads.append(NexaThread(name: "nexa-scan") { self.run() }) }
        }
        condition.signal()
    }

    func report(isContended: Bool) { condition.withLock { record(isContended) } }

    private func record(_ isContended: Bool) {
        let now: UInt64 = MonotonicClock.nanoseconds()
        if UsableCores.isQuota, now - sample.at >= Self.sampleNanoseconds {
            let used: UInt64 = CoreMeter.processorNanoseconds(CLOCK_PROCESS_CPUTIME_ID)
            sample = (now, used, Double(used - sample.used) / Double(now - sample.at) > Double(UsableCores.count) - 0.5)
        }
        limit.record(isContended: isContended || sample.isOver, runningCount: runningCount, at: now)
    }

    private func run() {
        NexaThread.lowerPriority(to: .bulk)
        while true { serveNext() }
    }

    private func next() -> @Sendable () -> Bool {
        condition.lock()
        defer { condition.unlock() }
        while jobs.isEmpty { condition.wait() }
        return jobs.removeFirst()
    }

    /// Not inlined: Swift 6.3 omits the release of the job in a function that never returns.
    @inline(never)
    private func serveNext() {
        let step = next()
        var continues: Bool = true
        while continues {
            let meter = CoreMeter()
            let hasWorked: Bool = step()
            let isContended: Bool? = meter.isContended
            condition.withLock {
                if let isContended { record(isContended) }
                continues = hasWorked && runningCount <= limit.count(at: MonotonicClock.nanoseconds())
                if !continues { runningCount -= 1 }
            }
        }
    }
}

extension RequestHandler {
    /// Lets the scan of the current request use helpers.
    func allowHelpers(_ call: Call) {
        if mayBlock, call.transaction == nil {
            worker.context.parallelism = HelperPool.parallelism(workerCount: policy.workerCount)
        }
    }
}
