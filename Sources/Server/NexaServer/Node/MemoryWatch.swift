import CSupport
import Glibc
import NexaDocumentModel
import NexaStorage
import NexaSystem

/// A thread that keeps the whole process within the setting `memory`, as `MemoryPolicy` decides.
final class MemoryWatch: Sendable {
    private let condition = NexaCondition()
    // Guarded by `condition`.
    nonisolated(unsafe) private var isStopping = false
    nonisolated(unsafe) private var thread: NexaThread?

    /// Does nothing where there is no /proc.
    init(_ engine: Engine, _ accountant: MemoryAccountant) {
        // The file stays open, because connections may take all other descriptors.
        let figures = open("/proc/self/statm", O_RDONLY | O_CLOEXEC)
        guard figures >= 0 else { return }
        let thread = NexaThread(name: "nexa-trim") { [self] in
            run(engine, accountant, figures)
            close(figures)
        }
        condition.withLock { self.thread = thread }
    }

    func stop() {
        let thread = condition.withLock {
            isStopping = true
            condition.signal()
            return self.thread.take()
        }
        thread?.join()
    }

    private func run(_ engine: Engine, _ accountant: MemoryAccountant, _ figures: Int32) {
        var policy = MemoryPolicy(memoryByteCount: engine.options.memoryByteCount)
        while true {
            var resident = Self.residentByteCount(figures)
            let trims = policy.look(resident: resident, now: MonotonicClock.nanoseconds())
            engine.withholdCache(policy.withheldByteCount)
            if trims {
                malloc_trim(0)
                resident = Self.residentByteCount(figures)
                policy.noteTrim(resident: resident, now: MonotonicClock.nanoseconds())
            }
            accountant.setOverLimit(resident > max(engine.options.memoryByteCount, 256 << 20))
            let goesOn = condition.withLock {
                if !isStopping { _ = condition.wait(nanoseconds: policy.restNanoseconds(resident: resident)) }
                return !isStopping
            }
            guard goesOn else { return }
        }
    }

    private static func residentByteCount(_ figures: Int32) -> Int {
        var text = [UInt8](repeating: 0, count: 128)
        let count = max(0, pread(figures, &text, text.count, 0))
        let pages = String(decoding: text[..<count], as: UTF8.self).split(separator: " ").dropFirst().first
        return (pages.flatMap { Int($0) } ?? 0) * Int(getpagesize())
    }
}
