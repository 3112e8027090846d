import NexaServer
import Testing

struct IdlePollingTests {
    @Test func pollsOnlyWhileRequestsFollowSearchesClosely() {
        var (polling, now) = (IdlePolling(), UInt64(1_000))
        let windows = [50_000, 199_000, 200_000, 5_000_000, 10_000, 10_000].map { (gap: UInt64) -> UInt64? in
            let window = polling.turnEnded(at: now).map { $0 - now }
            polling.woke(at: now + gap)
            now += gap + 100_000
            return window
        }
        #expect(windows == [nil, 200_000, 200_000, nil, nil, 200_000])
    }
}
