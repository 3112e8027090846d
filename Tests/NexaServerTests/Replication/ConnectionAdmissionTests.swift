import NexaCluster
import NexaReplication
import Testing

@Suite struct ConnectionAdmissionTests {
    private func occupant(_ session: UInt64, isMember: Bool = false, isBusy: Bool = false, at: Microseconds = 0)
        -> ConnectionAdmission.Entry
    {
        ConnectionAdmission.Entry(session: SessionID(session), isMember: isMember, isBusy: isBusy, lastFrameAt: at)
    }

    @Test func fewDescriptorsLeaveRoomForMembersOnly() {
        let replicas = (0..<8).map { occupant(UInt64($0), isBusy: true) }
        #expect(ConnectionAdmission.decide(isMember: false, among: replicas, draining: 0, affordableCount: 8) == .refuse)
        #expect(ConnectionAdmission.decide(isMember: true, among: replicas, draining: 0, affordableCount: 8) == .admit)
    }

    private func decide(_ isMember: Bool, _ entries: [ConnectionAdmission.Entry], draining: Int = 0)
        -> ConnectionAdmission.Decision
    {
        ConnectionAdmission.decide(isMember: isMember, among: entries, draining: draining)
    }

    @Test func strangersLeaveRoomForMembers() {
        let strangers = (0..<UInt64(ConnectionAdmission.nonMemberCountMax)).map { occupant($0, isBusy: true) }
        #expect(decide(false, Array(strangers.dropLast())) == .admit)
        #expect(decide(false, strangers) == .refuse)
        #expect(decide(true, strangers) == .admit)
        // Those that have not left yet still take their places.
        #expect(decide(false, Array(strangers.dropLast(5)), draining: 5) == .refuse)
        let free = ConnectionAdmission.countMax - ConnectionAdmission.nonMemberCountMax
        #expect(decide(true, strangers, draining: free - 1) == .admit)
    }

    @Test func whoHasBeenIdleTheLongestMakesRoom() {
        var strangers = (0..<UInt64(ConnectionAdmission.nonMemberCountMax)).map { occupant($0, isBusy: true) }
        strangers[7] = occupant(7, at: 300)
        strangers[9] = occupant(9, at: 200)
        #expect(decide(false, strangers) == .replace(SessionID(9)))
        // One more at most, until it is gone.
        #expect(decide(false, strangers, draining: 1) == .refuse)
    }

    @Test func aMemberTakesThePlaceOfAStrangerFirstAndOfNobodyWhoFollows() {
        let free = ConnectionAdmission.countMax - ConnectionAdmission.nonMemberCountMax
        let strangers = (0..<UInt64(ConnectionAdmission.nonMemberCountMax)).map { occupant($0, at: 500) }
        let members = (0..<UInt64(free)).map { occupant(1_000 + $0, isMember: true, at: $0) }
        #expect(decide(true, strangers + members) == .replace(SessionID(0)))
        let busy = strangers.map { occupant($0.session.rawValue, isBusy: true) }
        #expect(decide(true, busy + members) == .replace(SessionID(1_000)))
        // A stranger never takes a member's.
        #expect(decide(false, busy + members) == .refuse)
        #expect(decide(true, busy + members.map { occupant($0.session.rawValue, isMember: true, isBusy: true) }) == .refuse)
    }

    @Test func silenceIsForThoseWhoFollowOrWait() {
        let silent = [
            occupant(1, at: 100), occupant(2, isBusy: true, at: 100), occupant(3, isMember: true, at: 100), occupant(4, at: 101),
        ]
        #expect(ConnectionAdmission.timedOut(silent, now: 100 + ConnectionAdmission.idleTimeout).isEmpty)
        #expect(ConnectionAdmission.timedOut(silent, now: 101 + ConnectionAdmission.idleTimeout) == [SessionID(1), SessionID(3)])
    }
}
