import NexaDocuments
import Testing

struct MoveThrottlesTests {
    private static let second: UInt64 = 1_000_000_000
    private let throttles = MoveThrottles()
    private let start: UInt64 = 100 * second

    @Test func writesGetTurnsAtTheRateUntilTheyAreTooFarAhead() {
        #expect(throttles.set(1_000, of: "shop", at: start))
        let turns: [MoveThrottles.Turn] = (0..<4).map { _ in throttles.takeTurn(in: "shop", byteCount: 100, at: start) }
        #expect(turns == [.now, .at(start + Self.second / 10), .at(start + Self.second / 5), .notYet])
        #expect(throttles.delayedCount == 2)
        #expect(throttles.takeTurn(in: "other", byteCount: 100, at: start) == .now)
    }

    @Test func aRenewalGivesNoTurnsBack() {
        _ = throttles.set(1_000, of: "shop", at: start)
        _ = throttles.takeTurn(in: "shop", byteCount: 1_000, at: start)
        #expect(!throttles.set(1_000, of: "shop", at: start + 1))
        #expect(throttles.takeTurn(in: "shop", byteCount: 1, at: start + 1) == .notYet)
    }

    @Test func aThrottleEndsUnlessItIsRenewed() {
        _ = throttles.set(1, of: "shop", at: start)
        _ = throttles.takeTurn(in: "shop", byteCount: 16 << 20, at: start + 4 * Self.second)
        #expect(!throttles.expire(at: start + 4 * Self.second))
        #expect(throttles.takeTurn(in: "shop", byteCount: 1, at: start + 5 * Self.second) == .now)
        #expect(throttles.expire(at: start + 5 * Self.second))
        #expect(!throttles.isActive)
    }
}
