import NexaRouting
import NexaWire

/// A change stream that resumes on the leader when its node dies, freezes or is cut off from the
/// cluster, and on another cluster when its database moves.
///
/// Invariant: `token` is the position after the last event received. Only committed writes become
/// events and a token is valid on every node, so no event is lost or repeated. Confined to one thread.
package final class ResumingChangeStream {
    private static let heartbeatMilliseconds: Int64 = 500
    /// A node that is cut off keeps sending heartbeats; only its staleness shows that events are missing.
    private static let stalenessSecondsMax: Double = 3

    private var topology: Topology
    private let fields: [MessagePackValue.Entry]
    private let notify: (String) -> Void
    private var connection: ClientConnection
    private var isSubscribed: Bool = false
    private var token: MessagePackValue?
    private var retries: Retries
    /// The nodes that were asked for `token` in vain. One rebuilt from a snapshot has a shorter log.
    private var withoutHistory: [Endpoint] = []

    /// - Parameter fields: The filter of SUBSCRIBE_CHANGES.
    package init(
        _ topology: Topology, fields: [MessagePackValue.Entry], resumeAfter token: [UInt8]?, notify: @escaping (String) -> Void
    ) throws(ClientError) {
        self.topology = topology
        self.fields = fields + [.init("heartbeat_ms", .int(Self.heartbeatMilliseconds))]
        self.token = token.map { .binary($0) }
        self.notify = notify
        retries = Retries(.changeStream, limit: topology.options.timeout)
        connection = try topology.connect()
    }

    /// Waits for the next change event.
    package func next() throws(ClientError) -> MessagePackValue {
        while true {
            do throws(ClientError) {
                if !isSubscribed { try subscribe() }
                if let event = try receive() { return event }
            } catch {
                try reconnect(after: error)
            }
        }
    }

    private func subscribe() throws(ClientError) {
        connection.shouldStopWaiting = topology.failoverCheck(for: connection)
        let position: [MessagePackValue.Entry] = token.map { [.init("resume_after", $0)] } ?? []
        let response: MessagePackValue = try connection.request(.subscribeChanges, .map(fields + position)).payload
        if token == nil { token = response["resume_token"] }
        (isSubscribed, withoutHistory) = (true, [])
    }

    /// Nil for a heartbeat, and for the response to the STATUS that each heartbeat triggers.
    private func receive() throws(ClientError) -> MessagePackValue? {
        let frame: Reply = try connection.receiveEvent()
        retries.reset()
        guard frame.type == .changeEvent else {
            let staleness: Double = frame.payload["replication"]?["staleness_seconds"]?.doubleValue ?? .infinity
            if staleness > Self.stalenessSecondsMax,
                let leader = topology.findLeader(otherThan: connection.endpoint, nodeID: connection.hello.nodeID)
            {
                move(to: leader)
            }
            return nil
        }
        token = frame.payload["resume_token"] ?? token
        guard frame.payload["operationType"] == "heartbeat" else { return frame.payload }
        if connection.isClustered { try connection.sendUnanswered(.status, .map([])) }
        return nil
    }

    private func reconnect(after failure: ClientError) throws(ClientError) {
        if let redirect = Redirect(failure) {
            guard let delay = retries.nextRedirectDelay() else { throw failure }
            sleep(for: delay)
            (topology, token, withoutHistory) = (redirect.topology(from: topology), redirect.resumeToken ?? token, [])
            return move(to: try topology.connectPreferringLeader())
        }
        if failure.code == "HISTORY_LOST" {
            withoutHistory.append(connection.endpoint)
            for endpoint in topology.endpoints where !withoutHistory.contains(endpoint) {
                if let other = try? topology.probe(endpoint) { return move(to: other) }
                withoutHistory.append(endpoint)
            }
        }
        let decision: RetryDecision = retries.decide(
            after: failure, isClustered: topology.isClustered, canLogIn: topology.hasCredentials)
        guard let deadline = retries.wait(for: decision) else { throw failure }
        if decision == .logInAgain { return move(to: try topology.open(connection.endpoint, topology.options)) }
        guard let leader = try topology.waitForLeader(until: deadline, suspecting: connection.endpoint) else {
            throw topology.mismatch ?? failure
        }
        move(to: leader)
    }

    private func move(to node: ClientConnection) {
        notify("resuming on \(node.endpoint)")
        connection = node
        isSubscribed = false
    }
}
