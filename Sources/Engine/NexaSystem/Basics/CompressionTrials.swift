/// Which pieces of a stream of data are worth the try of compressing them.
///
/// A failed try costs a tenth of the time of a write of 1 KB, and neighbouring pieces are mostly alike. So after a failure some
/// pieces are stored uncompressed without a try, and twice as many after each further failure; after the first success every
/// piece is tried again.
package struct CompressionTrials {
    /// At most this many pieces in a row are stored without a try.
    package static let passCountMax = 63

    private var passCount = 0
    private var passesLeft = 0
    private var failedByteCount = 0

    package init() {}

    /// Whether to try the next piece. One more than twice as large as the last that failed is always tried: it may contain
    /// repetitions that the smaller one did not.
    package mutating func shouldTry(byteCount: Int) -> Bool {
        guard passesLeft > 0, byteCount <= 2 * failedByteCount else { return true }
        passesLeft -= 1
        return false
    }

    /// Notes how a try went.
    package mutating func note(byteCount: Int, succeeded: Bool) {
        if succeeded {
            self = CompressionTrials()
            return
        }
        passCount = min(2 * passCount + 1, Self.passCountMax)
        passesLeft = passCount
        failedByteCount = byteCount
    }
}
