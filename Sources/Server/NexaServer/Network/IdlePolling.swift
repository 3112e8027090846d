/// Decides when an event loop polls its sockets instead of sleeping (adaptive busy polling).
///
/// Waking a thread on an idle core takes tens of microseconds, and its CPU caches may have been
/// flushed meanwhile; together that costs as much as a search. So after a search that ran on the
/// loop, the loop polls briefly, provided that the previous search was followed by a request as
/// soon. A client that pauses costs one window, and other requests cause no polling.
package struct IdlePolling {
    package static let windowNanoseconds: UInt64 = 200_000

    /// The end of the last turn, if it ran a search.
    private var searchedAt: UInt64?
    private var wasFollowedSoon: Bool = false

    package init() {}

    /// Returns the time until which to poll after a turn that ran a search; nil: sleep at once.
    package mutating func searchEnded(at now: UInt64) -> UInt64? {
        searchedAt = now
        return wasFollowedSoon ? now + Self.windowNanoseconds : nil
    }

    /// Call when the wait after `searchEnded` has ended.
    package mutating func woke(at now: UInt64) {
        guard let searchedAt: UInt64 = searchedAt.take() else { return }
        wasFollowedSoon = now - searchedAt < Self.windowNanoseconds
    }
}
