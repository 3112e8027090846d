import NexaBlockingClient
import NexaWire
import Testing

@Suite struct RetryPolicyTests {
    private static func refusal(_ code: String, _ details: MessagePackValue.Entry...) -> ClientError {
        .refused(Refusal(payload: .map([.init("code", .string(code))] + details)))
    }

    private static func error(named name: String) -> ClientError {
        switch name {
        case "cannotConnect": .cannotConnect(Endpoint(), reason: "")
        case "timedOut": .timedOut(operation: "")
        case "disconnected": .disconnected(operation: "", reason: "")
        case "protocolViolation": .protocolViolation("")
        default: refusal(name)
        }
    }

    private static let operations: [(name: String, policy: RetryPolicy, isWrite: Bool, isRepeatable: Bool)] = [
        ("write", .interactive, true, false), ("idempotent", .interactive, true, true), ("stream", .changeStream, false, true),
        ("import", .bulkWrite, true, true), ("backup", .backup, false, true), ("startup", .startup, false, true),
    ]

    private static func retrying(_ error: ClientError, isClustered: Bool) -> String {
        operations.filter { operation in
            var retries: Retries = Retries(operation.policy, limit: .seconds(1), isWrite: operation.isWrite)
            let decision: RetryDecision = retries.decide(
                after: error, isRepeatable: operation.isRepeatable, isClustered: isClustered, canLogIn: false)
            return decision.delay != nil
        }.map(\.name).joined(separator: " ")
    }

    @Test(arguments: [
        ("cannotConnect", "write idempotent stream import backup startup"),
        ("SHUTTING_DOWN", "write idempotent stream import backup startup"),
        ("NOT_LEADER", "write idempotent stream import"),
        ("timedOut", "idempotent stream import backup startup"),
        ("disconnected", "idempotent stream import backup startup"),
        ("WRITE_CONCERN_TIMEOUT", "idempotent import"),
        ("OVERLOADED", "stream import backup startup"),
        ("TIMEOUT", "stream import backup startup"),
        ("STALE_READ", "write idempotent stream"),
        ("CORRUPTION", "idempotent"),
        ("SUBSCRIPTION_LOST", "stream"),
        ("UNAUTHENTICATED", ""), ("FORBIDDEN", ""), ("STORAGE_FAILED", ""), ("A_FUTURE_CODE", ""), ("protocolViolation", ""),
    ])
    func eachPolicyRetriesItsFailures(failure: String, retriedBy: String) {
        #expect(Self.retrying(Self.error(named: failure), isClustered: true) == retriedBy)
    }

    @Test func interactiveToolsDoNotWaitForASingleNode() {
        #expect(Self.retrying(Self.error(named: "cannotConnect"), isClustered: false) == "import backup startup")
    }

    @Test func notLeaderPassesOnItsHint() {
        let hinted: ClientError = Self.refusal("NOT_LEADER", .init("leader", "10.0.0.7:6971"))
        #expect(hinted.leaderHint == Endpoint(host: "10.0.0.7", port: 6971))
        #expect(Self.refusal("NOT_LEADER").leaderHint == nil)
    }

    @Test func aLoginIsRepeatedOnlyWithCredentials() {
        for error in [Self.refusal("UNAUTHENTICATED"), Self.refusal("SUBSCRIPTION_LOST", .init("reason", "forbidden"))] {
            var retries: Retries = Retries(.changeStream, limit: .seconds(1))
            #expect(retries.decide(after: error, isClustered: false, canLogIn: true) == .logInAgain)
            #expect(retries.decide(after: error, isClustered: true, canLogIn: false) == .fail)
        }
    }

    @Test func aRefusalAfterALostWriteLeavesItInDoubt() {
        var retries: Retries = Retries(.interactive, limit: .seconds(1), isWrite: true)
        #expect(retries.decide(after: Self.error(named: "disconnected"), isClustered: true, canLogIn: false).delay != nil)
        #expect(retries.decide(after: Self.refusal("OVERLOADED"), isClustered: true, canLogIn: false) == .failInDoubt)
    }

    @Test(arguments: [("cannotConnect", [20, 40, 80, 160, 320, 640, 800, 800]), ("NOT_LEADER", [0, 20, 40, 80, 160, 250, 250])])
    func delaysDoubleUpToTheirMaximum(failure: String, milliseconds: [Int]) {
        let now: ContinuousClock.Instant = .now
        var retries: Retries = Retries(.bulkWrite, limit: .seconds(60))
        let delays: [Duration?] = milliseconds.map { _ in retries.nextDelay(after: Self.error(named: failure), now: now) }
        #expect(delays == milliseconds.map { .milliseconds($0) })
    }

    @Test func theLimitCountsFromTheFirstFailureAfterASuccess() {
        let (start, error): (ContinuousClock.Instant, ClientError) = (.now, Self.error(named: "cannotConnect"))
        var retries: Retries = Retries(.bulkWrite, limit: .seconds(10))
        #expect(retries.nextDelay(after: error, now: start) == .milliseconds(20))
        #expect(retries.nextDelay(after: error, now: start + .seconds(9)) == .milliseconds(40))
        #expect(retries.nextDelay(after: error, now: start + .seconds(10)) == nil)
        retries.reset()
        #expect(retries.nextDelay(after: error, now: start + .seconds(20)) == .milliseconds(20))
        #expect(retries.deadline == start + .seconds(30))
    }

    @Test(arguments: [("OVERLOADED", 60, 2), ("OVERLOADED", 0, 1), ("FORBIDDEN", 60, 1)])
    func runStopsAtSuccessAtTheLimitOrAtAPermanentFailure(code: String, seconds: Int, expectedCount: Int) {
        var count: Int = 0
        let result: Int? = try? RetryPolicy.startup.run(for: .seconds(seconds)) { () throws(ClientError) in
            count += 1
            if count == 1 { throw Self.refusal(code) }
            return count
        }
        #expect(count == expectedCount)
        #expect(result == (expectedCount == 2 ? 2 : nil))
    }
}
