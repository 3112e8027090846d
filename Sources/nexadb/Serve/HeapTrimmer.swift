// Gives freed memory back to the system while the process has more than the setting `memory` allows.
//
// The C library keeps freed memory for the thread that allocated it. When cached blocks of one size make way for those of another,
// as documents do for the clusters of a vector index, the process would grow to twice the setting. A trim takes some 50 ms for each
// GiB, during which other threads may wait for the allocator. So it is done only above the limit, and at most a twentieth of the time.

import CMachine
import Glibc
import NexaStorage

enum HeapTrimmer {
    /// The program itself, stacks and connections, which `memory` does not count.
    private static let allowanceByteCount = 32 << 20
    private static let restMicrosecondsMin: UInt64 = 500_000
    private static let retryNanoseconds: UInt64 = 10_000_000_000

    /// Starts a thread that lives as long as the process; none where there is no /proc.
    static func start(memoryByteCount: Int) {
        let figures = open("/proc/self/statm", O_RDONLY | O_CLOEXEC)
        guard figures >= 0 else { return }
        _ = NexaThread(name: "nexa-trim") {
            // What the last trim has left was in use: the next one waits until the process has grown, or for `retryNanoseconds`.
            var last = (byteCount: 0, time: UInt64(0))
            while true {
                let begin = MonotonicClock.nanoseconds()
                let usedByteCount = begin - last.time < retryNanoseconds ? last.byteCount : 0
                if residentByteCount(figures) - allowanceByteCount > max(memoryByteCount, usedByteCount) {
                    malloc_trim(0)
                    last = (residentByteCount(figures), begin)
                }
                usleep(UInt32(clamping: max(restMicrosecondsMin, 19 * (MonotonicClock.nanoseconds() - begin) / 1_000)))
            }
        }
    }

    /// The file stays open, because connections may have taken all other descriptors.
    private static func residentByteCount(_ figures: Int32) -> Int {
        var text = [UInt8](repeating: 0, count: 128)
        let count = max(0, pread(figures, &text, text.count, 0))
        let pages = String(decoding: text[..<count], as: UTF8.self).split(separator: " ").dropFirst().first
        return (pages.flatMap { Int($0) } ?? 0) * Int(getpagesize())
    }
}
