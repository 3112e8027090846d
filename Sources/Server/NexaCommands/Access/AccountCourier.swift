import Glibc
import NexaBlockingClient
import NexaDocumentModel
import NexaDocuments
import NexaSettings
import NexaSystem
import NexaTLS
import NexaWire
import Synchronization

/// Carries the updates of an `AccountPlan` to other clusters, one after the other. Each plan has a
/// thread of its own, and its request is parked meanwhile, so an unreachable cluster delays no other.
final class AccountCourier: Sendable {
    /// For all clusters that a command has to reach.
    static let millisecondsMax: UInt64 = 8_000
    private static let threadCountMax: Int = 32

    /// Names this node in the path of an update, which ends where it meets a node again.
    let id: String = Placement.randomText()
    private let configuration: ServerConfiguration
    private let threadCount = Atomic<Int>(0)

    init(_ configuration: ServerConfiguration) { self.configuration = configuration }

    /// - Parameter path: the leaders that wait for this one.
    func send(_ plan: AccountPlan, path: [String] = [], within milliseconds: UInt64 = millisecondsMax) throws(DocumentError)
        -> AccountErrand
    {
        let errand = AccountErrand(plan, path: path + [id], milliseconds: min(milliseconds, Self.millisecondsMax))
        let isStarted: Bool =
            threadCount.add(1, ordering: .relaxed).newValue <= Self.threadCountMax
            && detachThread { [self] in
                errand.run(configuration)
                threadCount.subtract(1, ordering: .relaxed)
            }
        guard isStarted else {
            threadCount.subtract(1, ordering: .relaxed)
            throw DocumentError(
                .overloaded, "Too many changes of accounts are being sent to other clusters",
                details: [.init("retryable", .bool(true))])
        }
        return errand
    }
}

/// What a parked request keeps while other clusters receive its change.
struct AccountForwarding {
    let errand: AccountErrand
    /// Nil if the change has come from another cluster.
    var change: UserCommands.Change?
}

/// The delivery of one plan.
final class AccountErrand: Sendable {
    private typealias Delivery = AccountPlan.Delivery

    private static let connectTimeout: Duration = .seconds(2)
    /// What a leader keeps of its time, so that it can report the failure of the next one.
    private static let reserveMilliseconds: UInt64 = 500

    let plan: AccountPlan
    private let path: [String]
    private let start: UInt64 = MonotonicClock.nanoseconds()
    private let milliseconds: UInt64
    /// The delivery in progress, and the outcome of all.
    private let state = Mutex<(index: Int, cluster: Int, outcome: Result<Void, DocumentError>?)>((0, 0, nil))

    init(_ plan: AccountPlan, path: [String], milliseconds: UInt64) {
        invariant(!plan.deliveries.isEmpty, "an errand has something to deliver")
        (self.plan, self.path, self.milliseconds) = (plan, path, milliseconds)
    }

    private var elapsedMilliseconds: UInt64 { (MonotonicClock.nanoseconds() - start) / 1_000_000 }
    private var remainingMilliseconds: UInt64 { milliseconds - min(milliseconds, elapsedMilliseconds) }

    /// Returns once every cluster has committed its update. Until then it parks the request.
    func wait(_ call: inout Call) throws(DocumentError) {
        let (index, cluster, outcome) = state.withLock { $0 }
        if let outcome { return try outcome.get() }
        let delivery: Delivery = plan.deliveries[index]
        guard remainingMilliseconds > 0 else { throw failure(delivery, delivery.link.clusters[cluster], "it does not respond") }
        let pauseMilliseconds: UInt64 = min(50, 2 + elapsedMilliseconds / 8)
        throw call.waiting(for: .time, until: MonotonicClock.nanoseconds() + pauseMilliseconds * 1_000_000)
    }

    fileprivate func run(_ configuration: ServerConfiguration) {
        let outcome = Result { () throws(DocumentError) in try deliverAll(configuration) }
        state.withLock { $0.outcome = outcome }
    }

    private func deliverAll(_ configuration: ServerConfiguration) throws(DocumentError) {
        var connections: [[String]: ClientConnection] = [:]
        var settled: [[String]: AccountUpdate] = [:]
        for (index, delivery) in plan.deliveries.enumerated() {
            for (place, cluster) in delivery.link.clusters.enumerated() where settled[cluster.addresses] != delivery.update {
                state.withLock { ($0.index, $0.cluster) = (index, place) }
                if try deliver(delivery, to: cluster, &connections[cluster.addresses], configuration) {
                    settled[cluster.addresses] = delivery.update
                }
            }
        }
    }

    /// Finds the cluster's leader, and waits for an election if a member responds. Returns `settled`.
    private func deliver(
        _ delivery: Delivery, to cluster: AccountLink.Cluster, _ leader: inout ClientConnection?,
        _ configuration: ServerConfiguration
    ) throws(DocumentError) -> Bool {
        var options: ClientConnection.Options
        do throws(TLSFailure) { options = try .forOtherCluster(configuration, timeout: Self.connectTimeout) } catch {
            throw failure(delivery, cluster, "\(error)")
        }
        var (reason, hasMember): (String, Bool) = ("it does not respond", true)
        while hasMember, remainingMilliseconds > 0 {
            hasMember = false
            var endpoints: [Endpoint] =
                (leader.map { [$0.endpoint] } ?? []) + cluster.addresses.compactMap { Endpoint(parsing: $0) }
            var tried: [Endpoint] = []
            while remainingMilliseconds > 0, let endpoint = endpoints.first(where: { !tried.contains($0) }) {
                tried.append(endpoint)
                (options.timeout, options.connectTimeout) = (.milliseconds(remainingMilliseconds), Self.connectTimeout)
                do throws(ClientError) {
                    let connection: ClientConnection =
                        if let known = leader.take() { known } else { try Self.open(endpoint, options) }
                    let response: MessagePackValue = try connection.request(.updateAccountCopy, request(delivery)).payload
                    leader = connection
                    return response["settled"] == true
                } catch {
                    reason = "\(error)"
                    if let hint = error.leaderHint { endpoints.insert(hint, at: 0) }
                    guard case .refused(let refusal) = error else { continue }
                    guard Self.isTransient(refusal) else { return try judge(refusal, of: delivery, by: cluster) }
                    hasMember = true
                }
            }
            if hasMember { usleep(100_000) }
        }
        throw failure(delivery, cluster, reason)
    }

    /// A member that hangs costs a second, and not the time of the whole command.
    private static func open(_ endpoint: Endpoint, _ options: ClientConnection.Options) throws(ClientError) -> ClientConnection {
        let connection: ClientConnection = try ClientConnection.openWithoutLogin(endpoint, options)
        connection.shouldStopWaiting = { true }
        _ = try connection.request(.ping)
        connection.shouldStopWaiting = nil
        return connection
    }

    private static func isTransient(_ refusal: Refusal) -> Bool {
        [ErrorCode.notLeader, .overloaded, .shuttingDown, .writeConcernTimeout].contains { $0.rawValue == refusal.code }
    }

    /// A former owner that does not know the secret has nothing of the database any more.
    private func judge(_ refusal: Refusal, of delivery: Delivery, by cluster: AccountLink.Cluster) throws(DocumentError) -> Bool {
        let (name, addresses): (String, String) = (delivery.update.account.name, cluster.addresses.joined(separator: ","))
        let details: [MessagePackValue.Entry] = [
            .init("reason", "cluster"), .init("cluster", refusal.payload["cluster"] ?? cluster.addresses.moveValue),
        ]
        switch refusal.payload["reason"]?.stringValue {
        case "secret" where !cluster.leadsToOwner: return false
        case "separate":
            throw DocumentError(
                .conflict,
                "The change of '\(name)' must also apply on \(addresses), which has the database '\(delivery.link.database)', "
                    + "but \(refusal.message). To change an account here alone, run `nexadb user detach \(name)`",
                details: details)
        case "restored":
            throw delivery.link.failure(
                at: cluster, of: name, because: "that has no secret for the database, as after a restore",
                remedy: "To change the accounts on each cluster separately")
        case "cluster", "overtaken": throw DocumentError(.conflict, "On \(addresses): \(refusal.message)", details: details)
        default: throw failure(delivery, cluster, refusal.message)
        }
    }

    private func request(_ delivery: Delivery) -> MessagePackValue {
        let left: UInt64 = remainingMilliseconds
        let change: MessagePackValue = [
            "update": delivery.update.value, "generation": .uint(delivery.link.generation), "path": path.moveValue,
            "time_ms": .uint(left - min(left, Self.reserveMilliseconds)),
            "first_generation": .uint(plan.firstGenerations[delivery.link.secret] ?? 0),
        ]
        return ["database": .string(delivery.link.database), "secret": .string(delivery.link.secret), "change": change]
    }

    private func failure(_ delivery: Delivery, _ cluster: AccountLink.Cluster, _ reason: String) -> DocumentError {
        delivery.link.failure(
            at: cluster, of: delivery.update.account.name, because: "that has failed (\(reason))",
            remedy: "Repeat the command. If that cluster is gone for good")
    }
}

extension ClientConnection.Options {
    /// Another cluster is taken to use TLS if this node does, with the same CA.
    static func forOtherCluster(_ configuration: ServerConfiguration, timeout: Duration) throws(TLSFailure) -> Self {
        var options = Self()
        options.timeout = timeout
        guard configuration.replicationTLS || configuration.tlsFiles != nil else { return options }
        let own = configuration.tlsFiles.map { (certificate: $0.certificate, key: $0.key) }
        options.tls = try ClientTLS(authority: configuration.replicationTLSAuthority, identity: own)
        return options
    }
}
