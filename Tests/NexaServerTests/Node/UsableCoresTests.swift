import NexaResources
import Testing

struct UsableCoresTests {
    private func limit(_ files: [String: String]) -> Int? { UsableCores.limit { files[$0] } }

    @Test func countsTheBitsOfTheAffinityMask() {
        #expect(limit(["/proc/self/status": "Name:\tnexadb\nCpus_allowed:\t01,0000000d\nCpus_allowed_list:\t0,2-3,32\n"]) == 4)
    }

    @Test func takesTheLowestQuotaOfTheGroupAndItsAncestors() {
        var files = [
            "/proc/self/status": "Cpus_allowed:\tff\n", "/proc/self/cgroup": "0::/system.slice/nexadb.service\n",
            "/sys/fs/cgroup/system.slice/nexadb.service/cpu.max": "max 100000\n",
        ]
        #expect(limit(files) == 8)
        files["/sys/fs/cgroup/system.slice/nexadb.service/cpu.max"] = "250000 100000\n"
        #expect(limit(files) == 3)
        files["/sys/fs/cgroup/system.slice/cpu.max"] = "200000 100000\n"
        #expect(limit(files) == 2)
        files["/sys/fs/cgroup/cpu.max"] = "1000 100000\n"
        #expect(limit(files) == 1)
    }

    @Test func readsTheCPUControllerOfVersion1() {
        let files = [
            "/proc/self/cgroup": "4:cpuset:/other\n3:cpu,cpuacct:/a/b\n0::/\n",
            "/sys/fs/cgroup/cpu/a/b/cpu.cfs_quota_us": "-1\n", "/sys/fs/cgroup/cpu/a/b/cpu.cfs_period_us": "100000\n",
            "/sys/fs/cgroup/cpu/a/cpu.cfs_quota_us": "100000\n", "/sys/fs/cgroup/cpu/a/cpu.cfs_period_us": "50000\n",
            "/sys/fs/cgroup/cpu/other/cpu.cfs_quota_us": "1\n", "/sys/fs/cgroup/cpu/other/cpu.cfs_period_us": "1\n",
        ]
        #expect(limit(files) == 2)
    }

    @Test func ignoresMissingAndMalformedFiles() {
        #expect(limit([:]) == nil)
        let files = [
            "/proc/self/status": "Cpus_allowed:\n", "/proc/self/cgroup": "nonsense\n0::/\n", "/sys/fs/cgroup/cpu.max": "5 0",
        ]
        #expect(limit(files) == nil)
    }
}
