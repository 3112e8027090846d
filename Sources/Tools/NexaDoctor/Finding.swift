/// The result of one check of `nexadb doctor`: what it found, and what the user can do about it.
///
/// The checks in this module are functions of measured values, so that tests can check machines that do not exist. The
/// measurements are in `NexaTools`.
package struct Finding: Equatable, Sendable {
    package enum Verdict: String, Sendable {
        case good = "ok"
        /// The node works, but could work better.
        case remark = "look"
        /// The node does not start, loses data, or is killed by the system.
        case problem = "bad"
    }

    package let name: String
    package let verdict: Verdict
    package let found: String
    /// Nil if there is nothing to do.
    package let advice: String?

    private init(_ name: String, _ verdict: Verdict, _ found: String, _ advice: String?) {
        self.name = name
        self.verdict = verdict
        self.found = found
        self.advice = advice
    }

    static func good(_ name: String, _ found: String) -> Finding { Finding(name, .good, found, nil) }
    static func remark(_ name: String, _ found: String, do advice: String) -> Finding { Finding(name, .remark, found, advice) }
    static func problem(_ name: String, _ found: String, do advice: String) -> Finding { Finding(name, .problem, found, advice) }
}

/// Numbers in the form in which they are printed.
enum Text {
    /// 1536 as "1.5 KiB".
    static func bytes(_ count: UInt64) -> String {
        var (value, unit) = (Double(count), 0)
        while value >= 1_024, unit < 4 { (value, unit) = (value / 1_024, unit + 1) }
        return unit == 0 ? "\(count) B" : decimal(value) + [" KiB", " MiB", " GiB", " TiB"][unit - 1]
    }

    /// 0.0234 s as "23.4 ms".
    static func time(_ seconds: Double) -> String {
        if seconds < 0.000_1 { return decimal(seconds * 1_000_000) + " us" }
        return seconds < 1 ? decimal(seconds * 1_000) + " ms" : decimal(seconds) + " s"
    }

    /// Two decimal places below 1, otherwise one; without trailing zeros.
    private static func decimal(_ value: Double) -> String {
        let scale = value < 1 ? 100.0 : 10.0
        let rounded = (value * scale).rounded() / scale
        return rounded == rounded.rounded() ? "\(Int(rounded))" : "\(rounded)"
    }
}
