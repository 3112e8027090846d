/// Decides when an event loop polls its sockets instead of sleeping (adaptive busy polling).
///
/// Waking a thread on an idle core takes tens of microseconds, and its CPU caches may have been
/// flushed meanwhile; together that costs as much as a search. So after a turn that has run a
/// search or given one request to the work pool, the loop polls briefly, provided that the previous
/// such turn was followed by an event as soon. A client that pauses costs one window, and point
/// requests cause no polling.
package struct IdlePolling {
    package static let windowNanoseconds: UInt64 = 200_000

    /// The end of the last turn, if polling may follow it.
    private var endedAt: UInt64?
    private var wasFollowedSoon: Bool = false

    package init() {}

    /// Returns the time until which to poll after such a turn; nil: sleep at once.
    package mutating func turnEnded(at now: UInt64) -> UInt64? {
        endedAt = now
        return wasFollowedSoon ? now + Self.windowNanoseconds : nil
    }

    /// Call when the wait after `turnEnded` has ended.
    package mutating func woke(at now: UInt64) {
        guard let endedAt: UInt64 = endedAt.take() else { return }
        wasFollowedSoon = now - endedAt < Self.windowNanoseconds
    }
}
