import NIOCore
import NexaRouting

extension Redirects {
    /// `now` and `deadline` are `NIODeadline` nanoseconds.
    mutating func nextDelay(now: UInt64, deadline: UInt64, random: Double) -> Duration? {
        nextDelay(timeLeft: .nanoseconds(deadline - min(now, deadline)), random: random)
    }

    /// Waits until `moved` may be followed. Throws it if the time is over.
    mutating func wait(after moved: NexaError, deadline: UInt64) async throws(NexaError) {
        let now: UInt64 = NIODeadline.now().uptimeNanoseconds
        guard let delay = nextDelay(now: now, deadline: deadline, random: .random(in: 0..<1)) else { throw moved }
        guard delay > .zero else { return }
        do { try await Task.sleep(for: delay) } catch { throw .cancelled }
    }
}
