import NexaWire

/// A MOVED response: see "Moved databases" in docs/reference/protocol.md.
///
/// The tools send one request at a time, so the latest redirect is the newest and `generation` is
/// not needed. Nor is the position: they connect to the other cluster's leader.
package struct Redirect {
    private static let endpointCountMax: Int = 32

    package let database: String
    let endpoints: [Endpoint]
    /// Continues a change stream that the move has ended.
    let resumeToken: MessagePackValue?

    /// Nil for any other error, and for a MOVED without a usable address.
    package init?(_ error: ClientError) {
        guard case .refused(let refusal) = error, refusal.code == "MOVED", let database = refusal.payload["database"]?.stringValue
        else { return nil }
        self.database = database
        resumeToken = refusal.payload["resume_token"]
        endpoints = (refusal.payload["cluster"]?.arrayValue ?? []).prefix(Self.endpointCountMax).compactMap { address in
            address.stringValue.flatMap { $0.isEmpty ? nil : Endpoint(parsing: $0) }
        }
        if endpoints.isEmpty { return nil }
    }

    /// The cluster that it names, with the credentials and options of `sender`.
    package func topology(from sender: Topology) -> Topology { Topology(endpoints, sender.options) }

    /// Paces redirects, which go in a circle during a cutover. The first is followed at once,
    /// whatever the limit.
    package static func backoff(limit: Duration) -> Backoff { Backoff(.redirect, limit: max(limit, .milliseconds(1))) }
}
