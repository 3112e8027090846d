/// Credit-based flow control of one stream. Times are in milliseconds of the event loop's clock.
package struct StreamCredit {
    private static let chunkCountMax = 1_000_000
    /// The number of chunks that the client still accepts.
    private var chunkCount = 2
    /// Arrival of the last chunk from the pool.
    package private(set) var spentAt: UInt64 = 0

    package var isAvailable: Bool { chunkCount > 0 }
    package var exhaustedSince: UInt64? { isAvailable ? nil : spentAt }

    mutating func grant(_ count: Int) { chunkCount = min(chunkCount + count, Self.chunkCountMax) }

    mutating func spend(at now: UInt64) {
        assert(isAvailable, "a stream sends a chunk only against credit")
        chunkCount -= 1
        spentAt = now
    }
}
