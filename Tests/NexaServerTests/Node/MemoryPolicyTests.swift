import NexaServer
import Testing

@Suite struct MemoryPolicyTests {
    private static let (mebibyte, second) = (1 << 20, UInt64(1_000_000_000))

    @Test(arguments: [256, 1_024, 16_384])
    func theTargetIsBelowTheLimit(mebibytes: Int) {
        let limit = mebibytes * Self.mebibyte
        #expect((limit * 9 / 10..<limit).contains(MemoryPolicy(memoryByteCount: limit).targetByteCount))
    }

    @Test func aSmallLimitLeavesRoomForTheProgram() {
        #expect(MemoryPolicy(memoryByteCount: 32 * Self.mebibyte).targetByteCount > 64 * Self.mebibyte)
    }

    @Test func theCacheShrinksByWhatIsTooMuchAndGrowsAgainSlowly() {
        var policy = MemoryPolicy(memoryByteCount: 1_024 * Self.mebibyte)
        let target = policy.targetByteCount
        var trims = policy.look(resident: target, now: Self.second)
        #expect(!trims && policy.withheldByteCount == 0)
        trims = policy.look(resident: target + 100 * Self.mebibyte, now: 2 * Self.second)
        let withheld = policy.withheldByteCount
        #expect(trims && withheld > 100 * Self.mebibyte && withheld < 130 * Self.mebibyte)
        trims = policy.look(resident: target - Self.mebibyte, now: 10 * Self.second)
        #expect(!trims && policy.withheldByteCount == withheld, "not while the process is near the target")
        for look in 0..<100 { _ = policy.look(resident: target / 2, now: 11 * Self.second + UInt64(look) * Self.second / 50) }
        #expect((withheld / 2..<withheld).contains(policy.withheldByteCount))
        for look in 0..<20 { _ = policy.look(resident: target / 2, now: UInt64(20 + look) * Self.second) }
        #expect(policy.withheldByteCount == 0)
    }

    @Test func memoryThatTheCacheCannotMakeUpForLeadsToFewTrims() {
        var policy = MemoryPolicy(memoryByteCount: 1_024 * Self.mebibyte)
        var trimCount = 0
        // A minute, with a look every 20 ms.
        for now in stride(from: Self.second, to: 61 * Self.second, by: Int(Self.second / 50))
        where policy.look(resident: 2_048 * Self.mebibyte, now: now) {
            policy.noteTrim(resident: 2_048 * Self.mebibyte, now: now + 1_000_000)
            trimCount += 1
        }
        #expect((2...8).contains(trimCount) && policy.withheldByteCount == 512 * Self.mebibyte)
    }

    @Test func theCacheDoesNotPayForMemoryThatATrimReturns() {
        var policy = MemoryPolicy(memoryByteCount: 1_024 * Self.mebibyte)
        _ = policy.look(resident: policy.targetByteCount + 100 * Self.mebibyte, now: Self.second)
        policy.noteTrim(resident: policy.targetByteCount - 200 * Self.mebibyte, now: Self.second + 1_000_000)
        #expect(policy.withheldByteCount == 0)
    }

    @Test func growthBeyondTheLimitIsTrimmedAtTheNextLook() {
        var policy = MemoryPolicy(memoryByteCount: 1_024 * Self.mebibyte)
        _ = policy.look(resident: 2_048 * Self.mebibyte, now: Self.second)
        policy.noteTrim(resident: 1_000 * Self.mebibyte, now: Self.second + 1_000_000)
        let trims = policy.look(resident: 1_100 * Self.mebibyte, now: Self.second + Self.second / 50)
        #expect(trims)
    }

    @Test func aProcessFarBelowTheTargetIsLookedAtSeldom() {
        let policy = MemoryPolicy(memoryByteCount: 1_024 * Self.mebibyte)
        #expect(policy.restNanoseconds(resident: 30 * Self.mebibyte) == Self.second / 2)
        #expect(policy.restNanoseconds(resident: 1_024 * Self.mebibyte) == Self.second / 50)
    }
}
