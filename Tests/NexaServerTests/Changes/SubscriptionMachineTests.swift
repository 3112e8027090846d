import NexaCommands
import NexaDocuments
import NexaSystem
import Testing

struct SubscriptionMachineTests {
    private static func at(_ lsn: LSN, chain: UInt64 = 0, scanKey: [UInt8]? = nil) -> StreamPosition {
        StreamPosition(ChangePosition(LogPosition(epoch: 1, lsn: lsn), chain: chain), scanKey: scanKey)
    }

    private final class Script {
        var machine: SubscriptionMachine

        init(_ position: StreamPosition, _ trust: SubscriptionMachine.Trust = .verified, heartbeat: UInt64? = nil) {
            machine = SubscriptionMachine(position, trust: trust, heartbeatMilliseconds: heartbeat, now: 0)
        }

        func poll(_ committed: LSN, canSend: Bool = true, hasRecord: Bool = true) -> SubscriptionMachine.Action {
            machine.poll(canSend: canSend, committed: committed) { _ in hasRecord }
        }

        func sent(_ position: StreamPosition, _ outcome: StreamTurn.Outcome) -> SubscriptionMachine.Action {
            machine.sent(StreamTurn(position).ending(outcome), now: 0)
        }

        func tick(_ now: UInt64, oldest: LSN = 1, isStale: Bool = false) -> SubscriptionMachine.Action {
            machine.tick(now, canSend: true, committed: 100, oldestLSN: oldest, isStale: isStale)
        }
    }

    @Test func sleepsUntilItsRouteWakesIt() {
        let script = Script(Self.at(5))
        #expect(script.poll(9) == .emit)
        #expect(script.sent(Self.at(9), .caughtUp) == .none)
        #expect(script.poll(50) == .none)
        script.machine.wake()
        #expect(script.poll(50, canSend: false) == .none)
        #expect(script.poll(50) == .emit)
    }

    @Test func catchesUpAloneAndRejoins() {
        let script = Script(Self.at(5))
        script.machine.fellBehind()
        for (lsn, outcome) in [(7, StreamTurn.Outcome.more), (9, .caughtUp)] {
            #expect(script.poll(9) == .offload)
            #expect(script.poll(9) == .none)
            script.machine.returned(hasEvents: true)
            #expect(script.poll(9, canSend: false) == .none)
            #expect(script.poll(9) == .deliver)
            #expect(script.sent(Self.at(LSN(lsn)), outcome) == .none)
        }
        #expect(script.poll(12) == .emit)
    }

    @Test func droppedEventsAreWrittenAgain() {
        let script = Script(Self.at(5))
        script.machine.fellBehind()
        #expect(script.poll(9) == .offload)
        script.machine.returned(hasEvents: true)
        script.machine.dropHeld()
        #expect(script.poll(9) == .offload)
        #expect(script.machine.position == Self.at(5))
    }

    @Test func aTokenIsAwaitedThenPlacedThenVerified() {
        let script = Script(Self.at(20, chain: 7), .ahead)
        #expect(script.poll(19) == .wake(at: 20))
        script.machine.wake()
        #expect(script.poll(20, hasRecord: false) == .end(.historyChanged))
        #expect(script.poll(20) == .offload, "also when no record follows it")
        script.machine.returned(hasEvents: true)
        #expect(script.sent(Self.at(20, chain: 7), .caughtUp) == .none)
        #expect(script.poll(20) == .emit)
    }

    @Test func aLiveQueryWaitsForItsSnapshotToCommit() {
        let script = Script(Self.at(5, scanKey: []))
        #expect(script.tick(0, oldest: 50) == .none, "it needs no earlier record")
        #expect(script.poll(5) == .offload)
        script.machine.returned(hasEvents: true)
        #expect(script.sent(Self.at(5, scanKey: []), .waiting(8)) == .wake(at: 8))
        script.machine.wake()
        #expect(script.poll(8) == .offload)
    }

    @Test func onlyASubscriptionWithWorkIsSlow() {
        let script = Script(Self.at(5))
        #expect(script.tick(0, oldest: 7) == .end(.slow))
        #expect(script.sent(Self.at(5), .caughtUp) == .none)
        #expect(script.tick(0, oldest: 7) == .none)
    }

    @Test func aLiveQueryThatWaitsForItsSnapshotStaysIdleUntilTheCommit() {
        let position = Self.at(5, scanKey: [1])
        let script = Script(position)
        #expect(script.poll(9) == .offload)
        script.machine.returned(hasEvents: true)
        #expect(script.sent(position, .waiting(12)) == .wake(at: 12))
        #expect(!script.machine.canAdvance(committed: 11))
        #expect(script.machine.canAdvance(committed: 12))
        #expect(script.machine.logFailed(isStale: false) == .fail)
    }

    @Test func aFailedLogEndsAStreamOnlyOnAMemberThatHasSentAll() {
        let script = Script(Self.at(5))
        #expect(script.machine.logFailed(isStale: true) == .none)
        #expect(script.sent(Self.at(9), .caughtUp) == .none)
        #expect(script.machine.logFailed(isStale: false) == .none)
        #expect(script.machine.logFailed(isStale: true) == .end(.stale))
    }

    @Test func aStaleNodeSendsNoHeartbeat() {
        let script = Script(Self.at(5), heartbeat: 500)
        #expect(script.sent(Self.at(5), .caughtUp) == .none)
        #expect(script.tick(499) == .none)
        #expect(script.tick(500) == .heartbeat)
        #expect(script.tick(999) == .none)
        #expect(script.tick(1_000, isStale: true) == .end(.stale))
    }
}
