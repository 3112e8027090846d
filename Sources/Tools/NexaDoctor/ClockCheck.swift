/// The expiry of documents, the validity of certificates and the staleness of followers depend on the clock.

package struct ClockFacts: Sendable {
    /// Seconds since 1970.
    package var now: Int
    /// Whether the clock is synchronised according to the kernel; nil: unknown.
    package var isSynchronized: Bool?
    /// The kernel's clock source, such as `tsc`; nil: unknown.
    package var source: String?

    package init(now: Int, isSynchronized: Bool?, source: String?) {
        self.now = now
        self.isSynchronized = isSynchronized
        self.source = source
    }
}

package enum ClockCheck {
    /// 2026-01-01: this program is newer than that, so an earlier time is wrong.
    private static let plausibleMin = 1_767_225_600
    /// Clock sources that are read without a system call.
    private static let quickSources: Set<String> = ["tsc", "kvm-clock", "hyperv_clocksource_tsc_page", "arch_sys_counter"]

    package static func finding(_ facts: ClockFacts) -> Finding {
        let name = "clock"
        let follow = "synchronise it with systemd-timesyncd or chrony: timedatectl set-ntp true"
        if facts.now < plausibleMin {
            return .problem(name, "it is years in the past: certificates are rejected and documents do not expire", do: follow)
        }
        if let source = facts.source, !quickSources.contains(source) {
            return .remark(
                name, "the clock source is \(source), which requires a system call for each read",
                do:
                    "see /sys/devices/system/clocksource/clocksource0/available_clocksource, and why the kernel disabled a faster source (dmesg)"
            )
        }
        switch facts.isSynchronized {
        case true?: return .good(name, "synchronised")
        case false?: return .remark(name, "not synchronised, according to the kernel", do: follow)
        case nil: return .good(name, "set; the kernel does not report whether it is synchronised")
        }
    }
}
