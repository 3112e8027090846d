/// Finds the files with the memory limits of a process, for both versions of cgroups.
///
/// `/proc/PID/cgroup` has a line for each hierarchy: `0::/system.slice/nexadb.service` for version 2, `7:memory:/docker/1f…`
/// for version 1. The lowest limit of the group and its parents applies. In a container the path may be that on the host, while
/// only the top of the hierarchy is visible.
package enum CgroupMemory {
    /// The paths of files that may hold a limit; some of them do not exist.
    package static func limitPaths(membership: String) -> [String] {
        membership.split(separator: "\n").flatMap { line -> [String] in
            let parts = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
            guard parts.count == 3 else { return [] }
            if parts[0] == "0" && parts[1].isEmpty { return ways(up: parts[2], from: "/sys/fs/cgroup", file: "memory.max") }
            guard parts[1].split(separator: ",").contains("memory") else { return [] }
            return ways(up: parts[2], from: "/sys/fs/cgroup/memory", file: "memory.limit_in_bytes")
        }
    }

    /// The lowest limit in these files; nil: none. Without a limit version 2 writes `max`, version 1 a number above any memory
    /// size.
    package static func lowest(_ contents: [String]) -> UInt64? {
        contents.compactMap { UInt64($0.filter { !$0.isWhitespace }) }.filter { $0 < 1 << 60 }.min()
    }

    private static func ways(up path: Substring, from top: String, file: String) -> [String] {
        let names = path.split(separator: "/")
        return (0...names.count).reversed().map { ([top] + names.prefix($0).map(String.init) + [file]).joined(separator: "/") }
    }
}
