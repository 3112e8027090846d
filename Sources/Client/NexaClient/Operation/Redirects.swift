import NIOCore

/// Paces the redirects of one operation. They go in a circle while the source has released a
/// database and the target does not own it yet.
struct Redirects: Sendable {
    /// The time that a node gets for its response. An attempt with less would leave a write in
    /// doubt.
    static let responseMilliseconds: Int = 50

    private var count: Int = 0

    /// Counts a redirect, and returns the delay before it is followed; nil if the time is over.
    mutating func nextDelay(now: UInt64, deadline: UInt64, random: Double) -> Duration? {
        count += 1
        guard count > 1 else { return .zero }
        let delay: Duration = BackOff.leaderless.delay(failures: count - 1, random: (1 + random) / 2)
        return now + UInt64((delay + .milliseconds(Self.responseMilliseconds)).nanoseconds) < deadline ? delay : nil
    }

    /// Waits until `moved` may be followed. Throws it if the time is over.
    mutating func wait(after moved: NexaError, deadline: UInt64) async throws(NexaError) {
        let now: UInt64 = NIODeadline.now().uptimeNanoseconds
        guard let delay = nextDelay(now: now, deadline: deadline, random: .random(in: 0..<1)) else { throw moved }
        guard delay > .zero else { return }
        do { try await Task.sleep(for: delay) } catch { throw .cancelled }
    }
}
