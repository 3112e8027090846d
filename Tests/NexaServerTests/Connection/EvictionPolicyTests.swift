import NexaResources
import Testing

struct EvictionPolicyTests {
    /// The sizes that are evicted when all of `sizes` have been stalled for `milliseconds`, reporting in the order given.
    private func evicted(_ sizes: [Int], after milliseconds: UInt64, shortage: Int, waiterCount: Int = 1) -> [Int] {
        var policy = EvictionPolicy()
        var evicted: [Int] = []
        for now in stride(from: 0, through: milliseconds, by: 250) {
            evicted = sizes.filter { policy.evicts($0, stalled: now, shortage: shortage, waiterCount: waiterCount, now: now) }
        }
        return evicted
    }

    @Test func nobodyIsEvictedWithinTheGraceOrWhileNobodyWaits() {
        #expect(evicted([16 << 20], after: 1_750, shortage: 1 << 20).isEmpty)
        #expect(evicted([16 << 20], after: 10_000, shortage: 1 << 20, waiterCount: 0).isEmpty)
    }

    @Test func aLongQueueShortensTheGrace() {
        #expect(evicted([16 << 20], after: 1_000, shortage: 1 << 20, waiterCount: 5) == [16 << 20])
    }

    @Test func theLargestAreEvictedUntilTheShortageIsCovered() {
        let sizes = [1 << 20, 4 << 20, 16 << 20]
        #expect(evicted(sizes, after: 2_000, shortage: 10 << 20) == [16 << 20])
        #expect(evicted(sizes, after: 2_000, shortage: 18 << 20) == [4 << 20, 16 << 20])
    }

    @Test func progressDoesNotCountInTheWayOfAnotherDatabase() {
        var meter = StallMeter()
        #expect(meter.measure(0, at: 0, isInTheWay: true) == 0)
        #expect(meter.measure(4 << 20, at: 2_000, isInTheWay: true) == 2_000)
        #expect(meter.measure(5 << 20, at: 2_250) == 0)
    }

    @Test func aDatabaseGivesWayOnlyToOneThatHoldsLess() {
        var shares = OutputShares(harmlessByteCountMax: 2)
        shares.hold(20, for: "slow")
        shares.want(20, for: "slow")
        shares.hold(10, for: "other")
        #expect(shares.isBacklogged("slow") && !shares.isBacklogged("other"))
        #expect(!shares.keepsOthersWaiting("slow") && !shares.keepsOthersWaiting("other"))
        shares.want(5, for: "other")
        #expect(shares.keepsOthersWaiting("slow") && !shares.keepsOthersWaiting("other"))
        shares.want(-5, for: "other")
        #expect(!shares.keepsOthersWaiting("slow"))
    }

    @Test func aTrickleIsNoProgress() {
        var meter = StallMeter()
        let stalls = [(0, 0), (1_000, 500), (300_000, 1_000), (300_001, 1_250)].map { meter.measure($0.0, at: UInt64($0.1)) }
        #expect(stalls == [0, 500, 0, 250])
    }
}
