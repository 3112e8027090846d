import NexaSystem

/// The keys and key ranges that a transaction has read, including those where it found nothing.
/// Safe to use from any thread, because a stream may read while another statement runs.
package final class ReadSet: Sendable {
    /// Of one interval, beside its keys.
    private static let overheadByteCount: Int = 64

    private let byteCountMax: Int
    private let lock: NexaLock = NexaLock()
    // Guarded by `lock`.
    nonisolated(unsafe) private var intervals: [KeyInterval] = []
    nonisolated(unsafe) private var usedByteCount: Int = 0

    /// Beyond `byteCountMax` it stops recording, and the transaction must not commit.
    package init(byteCountMax: Int) { self.byteCountMax = byteCountMax }

    package var byteCount: Int { lock.withLock { usedByteCount } }
    package var hasOverflowed: Bool { byteCount > byteCountMax }
    package var all: [KeyInterval] { lock.withLock { intervals } }

    package func add(_ key: UnsafeRawBufferPointer) {
        lock.withLock {
            // A write usually follows a read of its key closely.
            guard !intervals.suffix(4).contains(where: { $0.upper == nil && $0.lower.elementsEqual(key) }) else { return }
            _ = append(KeyInterval(lower: Array(key)))
        }
    }

    /// Returns the handle for `narrow`.
    @discardableResult
    package func add(from lower: [UInt8], below upper: [UInt8]) -> Int? {
        lock.withLock { append(KeyInterval(lower: lower, upper: upper)) }
    }

    /// A scan has stopped at `key`, so what follows was not read.
    package func narrow(_ handle: Int, through key: UnsafeRawBufferPointer) {
        lock.withLock {
            usedByteCount += max(0, key.count + 1 - (intervals[handle].upper?.count ?? 0))
            intervals[handle].upper = Array(key) + [0]
        }
    }

    /// A reverse scan has stopped at `key`.
    package func narrow(_ handle: Int, from key: UnsafeRawBufferPointer) {
        lock.withLock {
            usedByteCount += max(0, key.count - intervals[handle].lower.count)
            intervals[handle].lower = Array(key)
        }
    }

    private func append(_ interval: KeyInterval) -> Int? {
        guard usedByteCount <= byteCountMax else { return nil }
        usedByteCount += Self.overheadByteCount + interval.lower.count + (interval.upper?.count ?? 0)
        intervals.append(interval)
        return intervals.count - 1
    }
}
