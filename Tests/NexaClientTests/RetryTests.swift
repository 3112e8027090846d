import NexaClient
import NexaRouting
import NexaWire
import Testing

/// What is tried again, and what never is.
struct RetryTests {
    private let configuration = ClientConfiguration(hosts: [HostAddress(host: "h")])
    private let lost = NexaError(.connection, "lost")

    private func refusal(_ code: String, _ more: (String, DocumentValue)...) -> NexaError {
        NexaError(refusal: Document([("code", .string(code)), ("error", "no")] + more))
    }

    @Test func aReadIsSentOnceMore() {
        var state = OperationRetries(isWrite: false, configuration)
        #expect(state.error(after: lost, .unanswered)?.kind == nil)
        #expect(state.error(after: lost, .unanswered)?.kind == .connection)
    }

    @Test func aWriteWithoutAnOperationIDIsNeverSentAgain() {
        var state = OperationRetries(isWrite: true, configuration)
        #expect(state.error(after: lost, .unanswered)?.kind == .unknownOutcome)
    }

    @Test func aWriteWithAnOperationIDIsSentAgainAFewTimes() {
        var state = OperationRetries(isWrite: true, configuration)
        for _ in 0..<5 { #expect(state.error(after: lost, .unanswered, isRepeatable: true)?.kind == nil) }
        #expect(state.error(after: lost, .unanswered, isRepeatable: true)?.kind == .unknownOutcome)
    }

    /// A node that knows operation ids can't know of an attempt that had none.
    @Test func anAttemptWithoutIDForbidsLaterOnesWithID() {
        var state = OperationRetries(isWrite: true, configuration)
        _ = state.error(after: lost, .unanswered)
        #expect(state.error(after: lost, .unanswered, isRepeatable: true)?.kind == .unknownOutcome)
    }

    @Test func retriesCanBeSwitchedOff() {
        var configuration = configuration
        configuration.retriesReads = false
        configuration.retriesWrites = false
        var read = OperationRetries(isWrite: false, configuration)
        #expect(read.error(after: lost, .unanswered)?.kind == .connection)
        var write = OperationRetries(isWrite: true, configuration)
        #expect(write.error(after: lost, .unanswered, isRepeatable: true)?.kind == .unknownOutcome)
    }

    /// That a later attempt did nothing says nothing of the one that was lost.
    @Test(arguments: ["NOT_LEADER", "OVERLOADED", "SHUTTING_DOWN", "UNAUTHENTICATED"])
    func aRefusalAfterALossLeavesTheOutcomeUnknown(_ code: String) {
        var state = OperationRetries(isWrite: true, configuration)
        #expect(!state.isInDoubt)
        _ = state.error(after: lost, .unanswered, isRepeatable: true)
        #expect(state.isInDoubt)
        for _ in 0..<20 {
            guard let kind = state.error(after: refusal(code), .refused, isRepeatable: true)?.kind else { continue }
            #expect(kind == .unknownOutcome)
            return
        }
        Issue.record("it is tried for ever")
    }

    @Test func whatCouldNotBeSentAfterALossIsUnknownToo() {
        var state = OperationRetries(isWrite: true, configuration)
        _ = state.error(after: lost, .unanswered, isRepeatable: true)
        #expect(state.error(after: NexaError(.queueFull, ""), .notSent)?.kind == .unknownOutcome)
    }

    /// With its operation id the answer is that to the first attempt.
    @Test func anAnswerToTheRepetitionIsBelieved() {
        var state = OperationRetries(isWrite: true, configuration)
        _ = state.error(after: lost, .unanswered, isRepeatable: true)
        #expect(state.error(after: refusal("DUPLICATE"), .refused, isRepeatable: true)?.kind == .duplicateKey)
    }

    @Test func aReadIsNeverInDoubt() {
        var state = OperationRetries(isWrite: false, configuration)
        _ = state.error(after: lost, .unanswered)
        #expect(!state.isInDoubt)
        #expect(state.error(after: NexaError(.queueFull, ""), .notSent)?.kind == .queueFull)
    }

    @Test func aReadAsksForThePositionWhereItMayHaveBeenGivenUp() {
        let (position, a) = (SessionPosition(), HostAddress(host: "a"))
        let token = PositionToken(epoch: 1, lsn: 7)
        position.advance(to: token, by: a)
        #expect(position.needed(on: a, leads: true) == nil)
        #expect(position.needed(on: a, leads: false) == token)
        #expect(position.needed(on: HostAddress(host: "b"), leads: true) == token)
    }

    @Test func whatNeverLeftIsSentAgainWhateverItIs() {
        for isWrite in [false, true] {
            var state = OperationRetries(isWrite: isWrite, configuration)
            for _ in 0..<10 { #expect(state.error(after: lost, .notSent)?.kind == nil) }
            #expect(state.error(after: lost, .notSent)?.kind == .connection)
            var full = OperationRetries(isWrite: isWrite, configuration)
            #expect(full.error(after: NexaError(.queueFull, ""), .notSent)?.kind == .queueFull)
        }
    }

    @Test func anotherProtocolIsNotTriedTwice() {
        var state = OperationRetries(isWrite: false, configuration)
        let wrong = NexaError(.protocolViolation, "")
        #expect(state.error(after: wrong, .unanswered)?.kind == .protocolViolation)
    }

    @Test func anOverloadedNodeIsAskedFourMoreTimesEachLater() {
        var state = OperationRetries(isWrite: true, configuration)
        var delays: [Duration] = []
        for _ in 0..<4 {
            if case .retry(let delay)? = try? state.decide(after: refusal("OVERLOADED"), .refused, random: 0.5) {
                delays.append(delay)
            }
        }
        #expect(delays == [.milliseconds(5), .milliseconds(10), .milliseconds(20), .milliseconds(40)])
        #expect(state.error(after: refusal("OVERLOADED"), .refused)?.kind == .overloaded)
    }

    @Test func theLeaderThatARefusalNamesIsFollowedAndNotForEver() {
        var state = OperationRetries(isWrite: true, configuration)
        let moved = refusal("NOT_LEADER", ("leader", "other:7000"))
        for round in 0..<8 {
            guard case .findLeader(let delay)? = try? state.decide(after: moved, .refused, random: 0.5) else {
                Issue.record("round \(round) did not look for the leader")
                return
            }
            #expect(moved.leaderHint == HostAddress(host: "other", port: 7000))
            #expect((delay == .zero) == (round == 0))
        }
        #expect(state.error(after: moved, .refused)?.kind == .notLeader)
    }

    @Test func aStaleReadAsksTheLeaderOnce() {
        var state = OperationRetries(isWrite: false, configuration)
        #expect((try? state.decide(after: refusal("STALE_READ"), .refused)) == .askPrimary)
        #expect(state.error(after: refusal("STALE_READ"), .refused)?.kind == .staleRead)
    }

    @Test func aWriteThatTheNodeGaveUpOnMayHaveHappened() {
        var state = OperationRetries(isWrite: true, configuration)
        let error: NexaError? = state.error(after: refusal("TIMEOUT"), .refused)
        #expect(error?.kind == .unknownOutcome && error?.isTimeout == true && error?.code == "TIMEOUT")
    }

    @Test func everyOtherRefusalIsAnswered() {
        for (code, kind) in [
            ("DUPLICATE", NexaError.Kind.duplicateKey), ("CONFLICT", .conflict), ("BAD_FILTER", .validation),
            ("FORBIDDEN", .permission),
            ("UNAUTHENTICATED", .authentication), ("TOO_LARGE", .tooLarge), ("READ_ONLY", .readOnly), ("TOKEN_LOST", .staleRead),
            ("WRITE_CONCERN_TIMEOUT", .writeConcern), ("FROM_THE_FUTURE", .server),
        ] {
            var state = OperationRetries(isWrite: true, configuration)
            #expect(state.error(after: refusal(code), .refused, isRepeatable: true)?.kind == kind)
        }
    }

    @Test func backOffDoublesUpToItsLimitAndIsSpread() {
        let backOff = BackOff(base: .milliseconds(20), limit: .milliseconds(800))
        #expect(backOff.delay(failures: 1, random: 1) == .milliseconds(20))
        #expect(backOff.delay(failures: 4, random: 0.5) == .milliseconds(80))
        #expect(backOff.delay(failures: 1000, random: 1) == .milliseconds(800))
        #expect(backOff.delay(failures: 1000, random: 0) == .zero)
    }
}

extension OperationRetries {
    /// The operation's error; nil if it is tried again.
    fileprivate mutating func error(after error: NexaError, _ stage: FailedAttempt.Stage, isRepeatable: Bool = false)
        -> NexaError?
    {
        do throws(NexaError) {
            _ = try decide(after: error, stage, isRepeatable: isRepeatable)
            return nil
        } catch {
            return error
        }
    }
}
