import NexaClientConfiguration
import NexaWire

/// A MOVED response: see "Moved databases" in docs/reference/protocol.md.
package struct Redirect: Sendable {
    private static let hostCountMax: Int = 128

    package let database: String
    /// Nodes of the cluster that it names; at least one, and none twice.
    package let hosts: [HostAddress]
    /// That cluster has only a part of the database's history, and is not its owner.
    package let isHistory: Bool
    /// A read on that cluster must wait for this position.
    package let position: PositionToken?
    /// Continues a change stream that the move has ended.
    package let resumeToken: MessagePackValue?
    let generation: Int64

    /// Nil for any other error, and for a MOVED without a usable address.
    package init?(payload: MessagePackValue) {
        guard payload["code"] == "MOVED", let database = payload["database"]?.stringValue else { return nil }
        var hosts: [HostAddress] = []
        for address in (payload["cluster"]?.arrayValue ?? []).prefix(Self.hostCountMax) {
            if let host = HostAddress(reported: address.stringValue), !hosts.contains(host) { hosts.append(host) }
        }
        guard !hosts.isEmpty else { return nil }
        (self.database, self.hosts) = (database, hosts)
        isHistory = payload["history"] == true
        if let epoch = payload["epoch"]?.intValue, let lsn = payload["lsn"]?.intValue {
            position = PositionToken(epoch: UInt64(clamping: epoch), lsn: UInt64(clamping: lsn))
        } else {
            position = nil
        }
        resumeToken = payload["resume_token"]
        generation = payload["generation"]?.intValue ?? 0
    }
}

/// Paces the redirects of one operation. They go in a circle while the source has released a
/// database and the target does not own it yet.
package struct Redirects: Sendable {
    /// The time that a node gets for its response. An attempt with less would leave a write in doubt.
    package static let responseMilliseconds: Int = 50

    private var count: Int = 0

    package init() {}

    /// Counts a redirect, and returns the delay before it is followed; nil if the time is over. The
    /// first is followed at once, whatever the time. `random` is in 0...1.
    package mutating func nextDelay(timeLeft: Duration, random: Double) -> Duration? {
        count += 1
        guard count > 1 else { return .zero }
        let delay: Duration = BackOff.leaderless.delay(failures: count - 1, random: (1 + random) / 2)
        return delay + .milliseconds(Self.responseMilliseconds) < timeLeft ? delay : nil
    }
}
