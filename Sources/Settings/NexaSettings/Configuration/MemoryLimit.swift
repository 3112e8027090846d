import Glibc

/// The memory that a process can use: the lowest limit of its control groups, or physical memory.
package struct MemoryLimit: Equatable, Sendable {
    package let byteCount: Int
    package let isControlGroup: Bool

    package init(physical: Int, controlGroup: Int?) {
        byteCount = min(physical, controlGroup ?? .max)
        isControlGroup = byteCount < physical
    }

    /// - Parameter process: A process id or `self`.
    package init(process: String) {
        let membership: String = (try? TextFile.read("/proc/\(process)/cgroup")) ?? ""
        let limits: [String] = CgroupMemory.limitPaths(membership: membership).compactMap { try? TextFile.read($0) }
        let physical: Int = sysconf(Int32(_SC_PHYS_PAGES)) * Int(getpagesize())
        self.init(physical: physical > 0 ? physical : .max, controlGroup: CgroupMemory.lowest(limits).map { Int($0) })
    }

    /// The largest `memory` for this limit: four fifths of it, in whole mebibytes.
    package var memory: ByteCount { ByteCount(max((byteCount / 5 * 4 + 4) >> 20, 16) << 20) }

    package var text: String {
        "\(isControlGroup ? "the cgroup limit" : "physical memory") of \(ByteCount((byteCount >> 20) << 20).text)"
    }
}
