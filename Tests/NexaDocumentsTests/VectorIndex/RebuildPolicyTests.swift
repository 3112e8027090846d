import NexaVectorIndex
import Testing

struct RebuildPolicyTests {
    /// The first second at which a rebuild of 1,000 vectors is due.
    private func firstDue(_ changeCount: (_ second: Int) -> Int) -> Int? {
        var policy = RebuildPolicy()
        return (0..<2_000).first {
            policy.isDue(changeCount: changeCount($0), vectorCount: 1_000, now: UInt64($0) * 1_000_000_000)
        }
    }

    @Test func fewChangesNeedNone() { #expect(firstDue { min($0, 250) } == nil) }

    @Test func manyChangesWaitForAPause() { #expect(firstDue { min($0, 10) * 100 } == 12) }

    @Test func aTrickleOfWritesDoesNotDeferIt() { #expect(firstDue { min($0, 10) * 100 + $0 } == 12) }

    @Test func writesWithoutAPausePutItOffForTenMinutes() { #expect(firstDue { $0 * 100 } == 603) }
}
