/// Checks what the system allows the node's process: open files, memory, huge pages.

package enum OpenFilesCheck {
    /// - Parameters:
    ///   - limit: the hard limit, to which a node raises its soft limit.
    ///   - reserve: the part of it that the node keeps from clients.
    ///   - connectionCountMax: the limits of the protocol and of HTTP together.
    package static func finding(limit: Int, reserve: Int, connectionCountMax: Int) -> Finding {
        let free = max(0, limit - reserve)
        let found = "at most \(limit), \(reserve) of them reserved"
        guard free < connectionCountMax else { return .good("open files", found) }
        return .remark(
            "open files", "\(found): \(free) connections, but the settings allow \(connectionCountMax)",
            do:
                "raise the hard limit above \(connectionCountMax + min(reserve * 2, 4_096)): LimitNOFILE= in the systemd unit, "
                + "`ulimit -Hn` in a shell, --ulimit nofile= for a container; or lower max-connections")
    }
}

package enum MemoryCheck {
    /// - Parameters:
    ///   - memory: the setting `memory`.
    ///   - peak: the most that the process uses with its settings.
    ///   - limit: the memory that it can use.
    ///   - advice: what to change if `peak` exceeds `limit`; the node logs the same.
    package static func finding(memory: Int, isFitted: Bool, peak: Int, limit: Int, isGroup: Bool, advice: String?) -> Finding {
        let place: String = (isGroup ? "the limit of the cgroup is " : "the machine has ") + Text.bytes(UInt64(limit))
        let setting: String = "memory \(Text.bytes(UInt64(memory)))\(isFitted ? ", fitted to this limit" : "")"
        let found: String = "\(place), the settings allow \(Text.bytes(UInt64(peak))) (\(setting))"
        guard let advice else { return .good("memory", found) }
        // The caches alone reach `memory`, without any heavy request.
        return memory >= limit ? .problem("memory", found, do: advice) : .remark("memory", found, do: advice)
    }

    /// For a running node that suggests this value of `memory`.
    package static func finding(suggested: String) -> Finding {
        .remark("block cache", "the data that the node reads does not fit, and memory is free", do: "set memory = \(suggested)")
    }
}

package enum HugePagesCheck {
    /// - Parameter setting: the content of `/sys/kernel/mm/transparent_hugepage/enabled`, such as `always [madvise] never`; nil
    /// if there is no such file.
    package static func finding(setting: String?) -> Finding {
        let name = "huge pages"
        guard let setting,
            let mode = setting.split(whereSeparator: { "[]".contains($0) }).dropFirst(setting.first == "[" ? 0 : 1).first
        else { return .good(name, "this system has no transparent huge pages") }
        let change =
            "echo madvise >/sys/kernel/mm/transparent_hugepage/enabled, and transparent_hugepage=madvise on the kernel command line"
        switch mode {
        case "madvise": return .good(name, "madvise: the node requests them where they help")
        case "always":
            return .remark(
                name, "always: sparsely used memory is allocated 2 MiB at a time, and requests stall during memory compaction",
                do: change)
        default: return .remark(name, "\(mode): writes to memtables are slower without them", do: change)
        }
    }
}
