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

    private static let policies: [(String, RetryPolicy)] = [
        ("write", .request(isIdempotent: false)), ("idempotent", .request(isIdempotent: true)), ("stream", .changeStream),
        ("import", .bulkWrite), ("backup", .backup), ("startup", .startup),
    ]

    private static func retrying(_ error: ClientError, isClustered: Bool) -> String {
        policies.filter { $1.decision(after: error, isClustered: isClustered) != .fail }.map(\.0).joined(separator: " ")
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
        #expect(RetryPolicy.bulkWrite.decision(after: hinted) == .retry(leader: Endpoint(host: "10.0.0.7", port: 6971)))
        #expect(RetryPolicy.bulkWrite.decision(after: Self.refusal("NOT_LEADER")) == .retry(leader: nil))
    }

    @Test func aLoginIsRepeatedOnlyWithCredentials() {
        for error in [Self.refusal("UNAUTHENTICATED"), Self.refusal("SUBSCRIPTION_LOST", .init("reason", "forbidden"))] {
            #expect(RetryPolicy.changeStream.decision(after: error, isClustered: false, canLogIn: true) == .logIn)
            #expect(RetryPolicy.changeStream.decision(after: error, isClustered: true, canLogIn: false) == .fail)
        }
    }

    @Test func delaysDoubleUpToTheirMaximum() {
        let now: ContinuousClock.Instant = .now
        var backoff = Backoff(.bulkWrite, limit: .seconds(60))
        #expect(
            (0..<7).map { _ in backoff.nextDelay(now: now) } == [50, 100, 200, 400, 800, 1000, 1000].map { .milliseconds($0) })
        backoff = Backoff(.changeStream, limit: .seconds(60))
        #expect((0..<3).map { _ in backoff.nextDelay(now: now) } == [0, 50, 50].map { .milliseconds($0) })
    }

    @Test func theLimitCountsFromTheFirstFailureAfterASuccess() {
        let start: ContinuousClock.Instant = .now
        var backoff = Backoff(.bulkWrite, limit: .seconds(10))
        #expect(backoff.nextDelay(now: start) == .milliseconds(50))
        #expect(backoff.nextDelay(now: start + .seconds(9)) == .milliseconds(100))
        #expect(backoff.nextDelay(now: start + .seconds(10)) == nil)
        backoff.reset()
        #expect(backoff.nextDelay(now: start + .seconds(20)) == .milliseconds(50))
        #expect(backoff.deadline == start + .seconds(30))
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
