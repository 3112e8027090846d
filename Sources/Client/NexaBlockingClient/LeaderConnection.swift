import NexaWire

/// A connection for bulk writes, which waits out restarts, failovers, overload and moves of its
/// database. Unlike `FailoverConnection` it lets its user pipeline, so what it repeats must be
/// idempotent. Confined to one thread.
package final class LeaderConnection {
    private var topology: Topology
    private var connection: ClientConnection?
    /// The node of the last connection, and the failure that ended it.
    private var endpoint: Endpoint?
    private var lastFailure: ClientError?
    private var retries: Retries
    private let pause: ((Duration) -> Bool)?

    /// - Parameter leader: The node to try first.
    /// - Parameter limit: For how long failures are retried without a success in between.
    /// - Parameter pause: Sleeps before a retry, and returns false to give up.
    package init(_ topology: Topology, leader: Endpoint? = nil, limit: Duration, pause: ((Duration) -> Bool)? = nil) {
        self.topology = topology
        self.pause = pause
        endpoint = leader
        retries = Retries(.bulkWrite, limit: limit)
    }

    /// To the cluster of `other`.
    package convenience init(beside other: FailoverConnection, limit: Duration) {
        self.init(other.topology, leader: other.endpoint, limit: limit)
    }

    /// The node's `max-frame`.
    package func frameByteCountMax() throws(ClientError) -> Int {
        try retrying { connection throws(ClientError) in connection.hello.frameByteCountMax }
    }

    /// Calls `body`, which awaits a response, until it succeeds. Each failure closes the connection.
    package func perform<R>(_ body: (ClientConnection) throws(ClientError) -> R) throws(ClientError) -> R {
        let result: R = try retrying(body)
        retries.reset()
        return result
    }

    /// As `perform`, for a `body` whose success does not show that the node accepts requests.
    func retrying<R>(_ body: (ClientConnection) throws(ClientError) -> R) throws(ClientError) -> R {
        while true {
            do throws(ClientError) {
                return try body(try connected())
            } catch {
                guard let delay = delay(after: error), wait(for: delay) else { throw error }
            }
        }
    }

    private func connected() throws(ClientError) -> ClientConnection {
        if let connection { return connection }
        let opened: ClientConnection = try connect()
        opened.shouldStopWaiting = topology.failoverCheck(for: opened)
        connection = opened
        endpoint = opened.endpoint
        return opened
    }

    private func connect() throws(ClientError) -> ClientConnection {
        guard topology.isClustered, let endpoint else { return try topology.connectPreferringLeader() }
        guard let lastFailure else { return try topology.probe(endpoint) }
        guard let leader = try topology.findLeader(suspecting: endpoint) else { throw topology.mismatch ?? lastFailure }
        return leader
    }

    /// Nil if the failure is final.
    private func delay(after error: ClientError) -> Duration? {
        // A new connection logs in if the node has begun to require it. A refused CONNECT is final.
        let canLogIn: Bool = connection != nil && topology.hasCredentials
        connection = nil
        lastFailure = error
        if let redirect = Redirect(error), let delay = retries.nextRedirectDelay() {
            topology = redirect.topology(from: topology)
            endpoint = nil
            return delay
        }
        if let leader = error.leaderHint { topology.add(leader) }
        return retries.nextDelay(after: error, canLogIn: canLogIn)
    }

    private func wait(for delay: Duration) -> Bool {
        if let pause { return pause(delay) }
        sleep(for: delay)
        return true
    }
}
