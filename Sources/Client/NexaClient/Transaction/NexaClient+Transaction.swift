import NIOCore
import NexaRouting
import NexaWire

extension NexaClient {
    /// Runs `body` in a serializable transaction, commits it exactly once, and returns its result.
    ///
    /// ```swift
    /// try await client.transaction { transaction in
    ///     let stock = transaction.collection("stock")
    ///     guard try await stock.get("tea")?["left"]?.intValue ?? 0 > 0 else { throw SoldOut() }
    ///     try await stock.update("tea", ["$inc": ["left": -1]])
    /// }
    /// ```
    ///
    /// After a conflict, a lost connection, a failover or a move `body` runs again, even if it
    /// caught the error, so it should have no other side effects. If it throws, or one of its
    /// writes fails, nothing is committed. The transaction may have committed despite an error only
    /// if the error is `unknownOutcome`, or the task was cancelled during the commit.
    public func transaction<Result>(
        _ options: TransactionOptions = TransactionOptions(), isolation: isolated (any Actor)? = #isolation,
        _ body: (NexaTransaction) async throws -> Result
    ) async throws -> Result {
        guard scope == nil else { throw failedWrite(.unsupportedInTransaction("Another transaction")) }
        var plan = try TransactionPlan(options, configuration, now: NIODeadline.now().uptimeNanoseconds)
        while true {
            let scope = TransactionScope(client: self, plan: plan)
            do {
                let result = try await body(NexaTransaction(client: NexaClient(self, in: scope)))
                try await scope.commit()
                return result
            } catch {
                scope.abort()
                // `body` may have replaced a retryable error with one of its own.
                guard let failure = scope.retryableFailure, !Task.isCancelled else { throw error }
                let now = NIODeadline.now().uptimeNanoseconds
                guard let delay = plan.retry(after: failure, on: scope.cluster, now: now, random: .random(in: 0..<1)) else {
                    throw failure
                }
                do { try await Task.sleep(for: delay) } catch { throw NexaError.cancelled }
            }
        }
    }
}

/// What the attempts of one transaction share. Pure.
struct TransactionPlan: Sendable {
    let isReadOnly: Bool
    /// `NIODeadline` nanoseconds; `.max`: no limit.
    let deadline: UInt64
    let commitFields: StandingFields
    private(set) var need: Need
    /// The token of the last conflict, which is valid only on its cluster.
    private var conflict: (token: [UInt8], cluster: ObjectIdentifier)?
    private var redirects: Redirects = Redirects()
    /// Whether an unreachable cluster is followed by an attempt on the configured one.
    private(set) var mayFallBack: Bool = true
    private var attemptCount = 0
    private let attemptCountMax: Int

    /// With less time left, there is no further attempt: its timeout would hide the previous error.
    private static let attemptTimeMin = Duration.milliseconds(20)

    init(_ options: TransactionOptions, _ configuration: ClientConfiguration, now: UInt64) throws(NexaError) {
        attemptCountMax = options.maxAttempts ?? .max
        guard attemptCountMax >= 1 else { throw NexaError(.validation, "maxAttempts must be at least 1") }
        guard options.isReadOnly || options.readPreference ?? .primary == .primary else {
            throw NexaError(.validation, "Only a read-only transaction takes a read preference")
        }
        if options.isReadOnly, options.writeConcern != nil || options.writeConcernTimeout != nil || options.durability != nil {
            throw NexaError(.validation, "A read-only transaction takes no 'writeConcern', 'writeConcernTimeout' or 'durability'")
        }
        isReadOnly = options.isReadOnly
        deadline = (options.timeout ?? configuration.timeout).map { now &+ UInt64(max(0, $0.nanoseconds)) } ?? .max
        let preference = configuration.readConcern == .linearizable ? .primary : options.readPreference
        need = isReadOnly ? .read(preference ?? configuration.readPreference) : .write
        var concerns = configuration
        concerns.writeConcern = options.writeConcern ?? configuration.writeConcern
        concerns.writeConcernTimeout = options.writeConcernTimeout ?? configuration.writeConcernTimeout
        concerns.durability = options.durability ?? configuration.durability
        commitFields = .writes(concerns)
    }

    func retryToken(on cluster: Topology) -> [UInt8]? { conflict?.cluster == ObjectIdentifier(cluster) ? conflict?.token : nil }

    /// The delay before the next attempt; nil if there is none. `random` is in 0..<1.
    mutating func retry(after error: NexaError, on cluster: Topology, now: UInt64, random: Double) -> Duration? {
        // Neither a redirect nor the return to the configured cluster is a failed attempt.
        if error.code == "MOVED" || (mayFallBack && error.kind == .serverSelection) {
            mayFallBack = false
            return redirects.nextDelay(now: now, deadline: deadline, random: random)
        }
        attemptCount += 1
        if case .binary(let token) = error.details?["retry"] { conflict = (token, ObjectIdentifier(cluster)) }
        if error.code == "STALE_READ", isReadOnly { need = .read(.primary) }
        let backOff = error.kind == .overloaded ? BackOff.overloaded : .transaction
        let delay = backOff.delay(failures: attemptCount, random: (1 + random) / 2)
        let hasTime = now + UInt64((delay + Self.attemptTimeMin).nanoseconds) < deadline
        return hasTime && attemptCount < attemptCountMax ? delay : nil
    }
}

extension NexaError {
    static func unsupportedInTransaction(_ what: String) -> NexaError {
        NexaError(.server, "\(what) cannot be part of a transaction", code: "UNSUPPORTED")
    }

    static func transactionAborted(_ reason: String) -> NexaError {
        NexaError(.transactionAborted, "The transaction was aborted: \(reason)", code: "TRANSACTION_ABORTED")
    }

    static let transactionEnded = NexaError(.validation, "The transaction has ended")
    static let transactionOutOfTime = NexaError(.timeout, "The transaction did not finish in time, and was not committed")
}
