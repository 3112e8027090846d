/// How often one kind of operation retries each class of failure. `RetryState` adds the rules that
/// hold for all kinds.
package enum RetryPolicy: Sendable {
    /// An operation of a program: see "Failover" in clients/conformance/README.md. `retriesLost` is
    /// its option `retryReads` or `retryWrites`.
    case application(retriesLost: Bool)
    /// A request of a tool for which a user waits. It waits for a leader but not for a single node,
    /// and reports overload.
    case interactive
    case changeStream
    /// Batches that the node applies once, however often they are sent.
    case bulkWrite
    /// The transfer of a checkpoint, which any node can serve.
    case backup
    /// Waiting for a node to start.
    case startup

    /// Only the operation's time limit ends the retries.
    private static let unlimited: Int = .max
    /// The logins that succeed and are followed by UNAUTHENTICATED again. A refused login is final.
    private static let loginCountMax: Int = 40

    package func retryCountMax(_ failure: FailureClass, isWrite: Bool, isClustered: Bool) -> Int {
        switch (self, failure) {
        case (.application(let retriesLost), _):
            Self.applicationCountMax(failure, isWrite: isWrite, isClustered: isClustered, retriesLost: retriesLost)
        case (.interactive, .unauthenticated): 1
        case (.changeStream, .unauthenticated), (.bulkWrite, .unauthenticated): Self.loginCountMax
        case (.interactive, .corruption):
            Self.applicationCountMax(failure, isWrite: isWrite, isClustered: isClustered, retriesLost: true)
        default: waitsOut(failure, isClustered: isClustered) ? Self.unlimited : 0
        }
    }

    private func waitsOut(_ failure: FailureClass, isClustered: Bool) -> Bool {
        switch (self, failure) {
        case (.interactive, _) where !isClustered, (.changeStream, _) where !isClustered: false
        case (_, .unreachable), (_, .connectionLost), (_, .shuttingDown): true
        case (.interactive, _): [.notLeader, .leadershipChanged, .writeConcernTimeout, .staleRead].contains(failure)
        case (.changeStream, _): [.notLeader, .overloaded, .timeout, .staleRead, .subscriptionLost].contains(failure)
        case (.bulkWrite, _): [.notLeader, .leadershipChanged, .writeConcernTimeout, .overloaded, .timeout].contains(failure)
        default: [.overloaded, .timeout].contains(failure)
        }
    }

    private static func applicationCountMax(_ failure: FailureClass, isWrite: Bool, isClustered: Bool, retriesLost: Bool) -> Int {
        switch failure {
        case .unreachable: 10
        case .connectionLost where retriesLost: isWrite ? 5 : isClustered ? 3 : 1
        case .shuttingDown: isClustered ? 40 : 4
        case .notLeader: isClustered ? 40 : 8
        case .leadershipChanged where retriesLost: 5
        case .overloaded: 4
        case .staleRead where !isWrite: isClustered && retriesLost ? 3 : 1
        case .corruption where isClustered && retriesLost: 5
        case .unauthenticated: loginCountMax
        default: 0
        }
    }
}
