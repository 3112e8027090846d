import NexaSystem

/// The keys and key ranges that a transaction has read, including those where it found nothing.
/// Safe to use from any thread, because a stream may read while another statement runs.
///
/// Intervals are coalesced in small groups and then deduplicated, so that repeating a read does not
/// grow it. A full sort is left to the commit.
package final class ReadSet: Sendable {
    /// Of one interval, beside its keys.
    private static let overheadByteCount: Int = 64
    private static let groupCount: Int = 128

    private let byteCountMax: Int
    private let lock = NexaLock()
    // Guarded by `lock`.
    nonisolated(unsafe) private var recent: [KeyInterval] = []
    nonisolated(unsafe) private var earlier: Set<KeyInterval> = []
    /// The ranges of scans in progress.
    nonisolated(unsafe) private var scans: [Int: KeyInterval] = [:]
    nonisolated(unsafe) private var lastHandle: Int = 0
    nonisolated(unsafe) private var usedByteCount: Int = 0

    /// Beyond `byteCountMax` it stops recording, and the transaction must not commit.
    package init(byteCountMax: Int) { self.byteCountMax = byteCountMax }

    package var byteCount: Int { lock.withLock { usedByteCount } }
    package var all: [KeyInterval] {
        lock.withLock { earlier.isEmpty && scans.isEmpty ? recent : recent + earlier + scans.values }
    }

    package func add(_ key: UnsafeRawBufferPointer) {
        lock.withLock {
            // A write usually follows a read of its key closely.
            guard !recent.suffix(4).contains(where: { $0.upper == nil && $0.lower.elementsEqual(key) }) else { return }
            append(KeyInterval(lower: Array(key)))
        }
    }

    package func add(from lower: [UInt8], below upper: [UInt8]) {
        lock.withLock { append(KeyInterval(lower: lower, upper: upper)) }
    }

    /// The whole range counts as read until `endScan` is called with the returned handle.
    package func beginScan(from lower: [UInt8], below upper: [UInt8]) -> Int? {
        lock.withLock {
            guard usedByteCount <= byteCountMax else { return nil }
            lastHandle += 1
            scans[lastHandle] = KeyInterval(lower: lower, upper: upper)
            return lastHandle
        }
    }

    /// The scan has stopped at `key`, so the rest of its range was not read. Nil: it has read all.
    package func endScan(_ handle: Int, at key: UnsafeRawBufferPointer?, isReverse: Bool) {
        lock.withLock {
            guard var range = scans.removeValue(forKey: handle) else { preconditionFailure("a scan ends once") }
            if let key { if isReverse { range.lower = Array(key) } else { range.upper = Array(key) + [0] } }
            // Even beyond the limit: a commit that has checked it may be about to validate.
            append(range, isForced: true)
        }
    }

    private func append(_ interval: KeyInterval, isForced: Bool = false) {
        guard usedByteCount <= byteCountMax || isForced else { return }
        usedByteCount += Self.byteCount(of: interval)
        recent.append(interval)
        // Once exceeded, the limit must stay so: a read may have been dropped.
        guard recent.count == Self.groupCount, usedByteCount <= byteCountMax else { return }
        for interval in recent { usedByteCount -= Self.byteCount(of: interval) }
        recent = KeyIntervals(recent).intervals.filter { !earlier.contains($0) }
        for interval in recent { usedByteCount += Self.byteCount(of: interval) }
        guard recent.count > Self.groupCount / 2 else { return }
        earlier.formUnion(recent)
        recent.removeAll(keepingCapacity: true)
    }

    private static func byteCount(of interval: KeyInterval) -> Int {
        overheadByteCount + interval.lower.count + (interval.upper?.count ?? 0)
    }
}
