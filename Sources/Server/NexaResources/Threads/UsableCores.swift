import Glibc
import NIOCore

/// The number of cores that this process can keep busy, which sizes its thread pools.
///
/// `System.coreCount` ignores the CPU affinity (`taskset`, systemd's `CPUAffinity=`) and reads a
/// quota only at the root of the cgroup hierarchy, where a container has it and a systemd service
/// (`CPUQuota=`) does not.
package enum UsableCores {
    /// Determined once, at first use.
    package static let count = min(System.coreCount, limit(reading: text) ?? .max)
    /// A quota sets `count`: the process may run on more cores, but is throttled if it does.
    package static let isQuota: Bool = count < text(of: "/proc/self/status").flatMap(affinityCount) ?? 0

    /// The lowest of the affinity's core count and the quotas of the process's cgroup and its
    /// ancestors, rounded up; nil if there is none. `read` returns the text of a file, if any.
    package static func limit(reading read: (String) -> String?) -> Int? {
        var limits = [read("/proc/self/status").flatMap(affinityCount)]
        // A line is `0::PATH` in cgroup v2 and `ID:CONTROLLERS:PATH` in v1.
        for line in (read("/proc/self/cgroup") ?? "").split(separator: "\n") {
            let fields = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
            guard fields.count == 3 else { continue }
            let names = fields[2].split(separator: "/")
            for depth in 0...names.count {
                let group = names.prefix(depth).map { "/\($0)" }.joined()
                if fields[1].isEmpty {
                    limits.append(quotaCount([read("/sys/fs/cgroup\(group)/cpu.max")]))
                } else if fields[1].split(separator: ",").contains("cpu") {
                    limits.append(quotaCount(["quota", "period"].map { read("/sys/fs/cgroup/cpu\(group)/cpu.cfs_\($0)_us") }))
                }
            }
        }
        return limits.compactMap { $0 }.filter { $0 > 0 }.min()
    }

    /// The bits of the hexadecimal mask in `Cpus_allowed: ff,0000000f`.
    private static func affinityCount(status: String) -> Int? {
        let label = "Cpus_allowed:"
        let mask = status.split(separator: "\n").first { $0.hasPrefix(label) }?.dropFirst(label.count)
        return mask?.compactMap(\.hexDigitValue).reduce(0) { $0 + $1.nonzeroBitCount }
    }

    /// The files hold a quota and its period. Without a limit the quota is `max` or -1.
    private static func quotaCount(_ files: [String?]) -> Int? {
        let numbers = files.flatMap { ($0 ?? "").split(whereSeparator: \.isWhitespace) }.compactMap { Int($0) }
        guard numbers.count == 2, numbers[0] > 0, numbers[1] > 0 else { return nil }
        return (numbers[0] - 1) / numbers[1] + 1
    }

    /// At most 64 KiB, far more than any of these files has.
    private static func text(of path: String) -> String? {
        guard let file = fopen(path, "re") else { return nil }
        defer { fclose(file) }
        var bytes = [UInt8](repeating: 0, count: 64 << 10)
        let byteCount = fread(&bytes, 1, bytes.count, file)
        return String(decoding: bytes[..<byteCount], as: UTF8.self)
    }
}
