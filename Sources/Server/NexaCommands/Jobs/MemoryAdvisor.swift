import NexaDocuments
import NexaSettings
import NexaStorage
import Synchronization

/// Suggests a larger `memory` while the reads of the last minute do not fit the block cache and the
/// machine has memory to spare. `@unchecked Sendable`: only `step` uses `workingSet`.
package final class MemoryAdvisor: Job, @unchecked Sendable {
    private static let periodNanoseconds: UInt64 = 5_000_000_000

    package let priority = JobPriority.idle
    /// 0: no suggestion.
    let suggestedByteCount = Atomic(0)
    private let engine: Engine
    private let limit: MemoryLimit?
    private var workingSet = WorkingSet()

    init(_ engine: Engine, limit: MemoryLimit?) { (self.engine, self.limit) = (engine, limit) }

    package func step() -> JobStep {
        let suggestion = workingSet.sample(engine).flatMap {
            Self.suggestion(
                wanted: $0, current: engine.options.memoryByteCount, limit: limit, available: Self.availableByteCount())
        }
        suggestedByteCount.store(suggestion ?? 0, ordering: .relaxed)
        return .poll(periodNanoseconds: Self.periodNanoseconds)
    }

    /// Leaves half of the available memory to the page cache. Nil if that gains less than a quarter.
    package static func suggestion(wanted: Int, current: Int, limit: MemoryLimit?, available: Int) -> Int? {
        let step = 64 << 20
        let byteCount = min(wanted + step - 1, limit?.memory.value ?? .max, current + available / 2) / step * step
        return byteCount >= current + current / 4 ? byteCount : nil
    }

    private static func availableByteCount() -> Int {
        let line = (try? TextFile.read("/proc/meminfo"))?.split(separator: "\n").first { $0.hasPrefix("MemAvailable:") }
        return (line.flatMap { Int($0.filter(\.isNumber)) } ?? 0) << 10
    }
}
