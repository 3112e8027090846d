import NexaDoctor
import Testing

@Suite struct DoctorTests {
    private static let gibibyte: UInt64 = 1 << 30

    @Test(arguments: [(65_536, Finding.Verdict.good), (15_096, .good), (15_095, .remark), (1_024, .remark), (0, .remark)])
    func openFilesSufficeForAllConnections(limit: Int, verdict: Finding.Verdict) {
        let finding = OpenFilesCheck.finding(limit: limit, reserve: min(limit, 4_096), connectionCountMax: 11_000)
        #expect(finding.verdict == verdict)
        #expect((finding.advice == nil) == (verdict == .good))
    }

    @Test func memoryAboveTheLimitIsAProblem() {
        func finding(limit: Int, isGroup: Bool = true, advice: String?) -> Finding {
            MemoryCheck.finding(memory: 1 << 30, isFitted: false, peak: 5 << 28, limit: limit, isGroup: isGroup, advice: advice)
        }
        #expect(finding(limit: 2 << 30, advice: nil).verdict == .good)
        #expect(finding(limit: 1_124 << 20, advice: "less").verdict == .remark)
        let killed = finding(limit: 512 << 20, advice: "less")
        #expect(killed.verdict == .problem && killed.found.contains("cgroup is 512 MiB") && killed.advice == "less")
        let small = finding(limit: 1 << 30, isGroup: false, advice: "less")
        #expect(small.verdict == .problem && small.found.contains("the machine has 1 GiB"))
    }

    @Test func hugePagesOnRequestAreBest() {
        #expect(HugePagesCheck.finding(setting: "always [madvise] never\n").verdict == .good)
        #expect(HugePagesCheck.finding(setting: nil).verdict == .good)
        for (setting, mode) in [("[always] madvise never", "always: "), ("always madvise [never]", "never: ")] {
            let finding = HugePagesCheck.finding(setting: setting)
            #expect(finding.verdict == .remark && finding.found.hasPrefix(mode) && finding.advice != nil)
        }
    }

    @Test(arguments: [
        (0xEF53, Finding.Verdict.good, "ext4"), (0x0102_1994, .problem, "tmpfs"), (0x6969, .remark, "NFS"),
        (0x794C_7630, .remark, "overlay"), (0x1234, .remark, "unknown type"),
    ])
    func dataBelongsOnADisk(magic: UInt64, verdict: Finding.Verdict, word: String) {
        let facts = FileSystemFacts(
            magic: magic, isReadOnly: false, freeByteCount: 10 * Self.gibibyte, byteCount: 20 * Self.gibibyte)
        let finding = FileSystemCheck.finding(facts, directory: "/data")
        #expect(finding.verdict == verdict && finding.found.contains(word) && finding.found.contains("10 GiB of 20 GiB free"))
    }

    @Test func aDiskThatIsFullOrReadOnlyIsNamed() {
        var facts = FileSystemFacts(magic: 0xEF53, isReadOnly: false, freeByteCount: 1 << 20, byteCount: Self.gibibyte)
        #expect(FileSystemCheck.finding(facts, directory: "/data").verdict == .remark)
        facts.isReadOnly = true
        #expect(FileSystemCheck.finding(facts, directory: "/data").verdict == .problem)
    }

    @Test(arguments: [
        ([0.0004, 0.0005, 0.002], Finding.Verdict.good), ([0.02, 0.03, 0.04], .remark), ([0.0004, 0.0005, 0.9], .remark),
        ([0.000_001, 0.000_001, 0.000_002], .remark), ([], .remark),
    ])
    func syncsThatAreSlowOrTooGoodAreTold(seconds: [Double], verdict: Finding.Verdict) {
        #expect(SyncCheck.finding(seconds: seconds).verdict == verdict)
    }

    @Test func syncsAreToldInReadableTimes() {
        #expect(
            SyncCheck.finding(seconds: [0.0234, 0.0006, 0.00061]).found
                == "3 syncs, median 0.61 ms, maximum 23.4 ms")
        #expect(
            SyncCheck.finding(seconds: [0.000_001_5]).found.hasPrefix("1 syncs, median 1.5 us, maximum 1.5 us"))
    }

    @Test func theClockIsRightAndQuick() {
        func verdict(_ now: Int, _ isSynchronized: Bool?, _ source: String?) -> Finding.Verdict {
            ClockCheck.finding(ClockFacts(now: now, isSynchronized: isSynchronized, source: source)).verdict
        }
        #expect(verdict(0, true, "tsc") == .problem)
        #expect(verdict(1_800_000_000, true, "tsc") == .good && verdict(1_800_000_000, nil, nil) == .good)
        #expect(verdict(1_800_000_000, false, "kvm-clock") == .remark && verdict(1_800_000_000, true, "hpet") == .remark)
    }

    @Test func aPortOfTheNodeItselfIsNoProblem() {
        func finding(_ state: PortState, nodeRuns: Bool = false) -> Finding {
            PortCheck.finding(setting: "port", host: "::1", port: 6970, state: state, nodeRuns: nodeRuns)
        }
        #expect(finding(.free).verdict == .good && finding(.taken, nodeRuns: true).verdict == .good)
        let taken = finding(.taken)
        #expect(taken.verdict == .problem && taken.found.contains("[::1]:6970") && taken.advice?.contains(":6970") == true)
        #expect(finding(.refused("Permission denied"), nodeRuns: true).found.hasSuffix("Permission denied"))
    }
}
