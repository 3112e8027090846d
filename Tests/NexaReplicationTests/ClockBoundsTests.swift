import NexaReplication
import NexaSystem
import NexaTestKit
import Testing

@Suite struct ClockBoundsTests {
    @Test func aNodeWithoutPeersTrustsItsClock() {
        let bounds = ClockBounds(peers: [], tolerance: 10)
        #expect(bounds.offset(own: 5_000) == 5_000 && bounds.expiryOffset(own: -5_000) == -5_000)
    }

    @Test func ofTwoClocksTheEarlierOneExpiresDataAndTheLaterOneStampsIt() {
        let bounds = ClockBounds(peers: [100...120], tolerance: 10)
        #expect(bounds.expiryOffset(own: 5_000) == 120 && bounds.offset(own: 5_000) == 5_000)
        #expect(bounds.expiryOffset(own: -5_000) == -5_000 && bounds.offset(own: -5_000) == 100)
    }

    @Test(arguments: [5_000, -5_000] as [Int64])
    func ofTwoClocksThatOnceAgreedTheOneThatJumpedIsIgnored(jump: Int64) {
        let ownJumped = ClockBounds(peers: [0...0], lastAgreed: 0, tolerance: 0)
        #expect(ownJumped.offset(own: jump) == 0 && ownJumped.expiryOffset(own: jump) == 0)
        let peerJumped = ClockBounds(peers: [jump...jump], lastAgreed: 0, tolerance: 0)
        #expect(peerJumped.offset(own: 0) == 0 && peerJumped.expiryOffset(own: 0) == 0)
        #expect(peerJumped.offset(own: jump) == jump && peerJumped.expiryOffset(own: jump) == jump, "both were set")
    }

    /// With exact clocks and no tolerance, expiry goes by the lower median, and timestamps by the upper.
    @Test func clampingYieldsTheMedian() {
        var random = SeededGenerator(seed: 7)
        for _ in 0..<2_000 {
            let clocks = (0...random.below(7)).map { _ in Int64(random.below(50)) }
            let (own, sorted) = (clocks[0], clocks.sorted())
            let bounds = ClockBounds(peers: clocks.dropFirst().map { $0...$0 }, tolerance: 0)
            let (lower, upper) = (sorted[(sorted.count - 1) / 2], sorted[sorted.count / 2])
            #expect(bounds.expiryOffset(own: own) == lower, "\(clocks)")
            #expect(bounds.offset(own: own) == upper, "\(clocks)")
        }
    }

    /// It has had no stream, so its first sweep would otherwise go by its own clock.
    @Test func aLeaderThatHasJustStartedHasTheClocksOfItsVoters() {
        var bench = Bench("a", of: ["a", "b", "c"])
        var response = bench.reply(of: "b", epoch: 0, isGranted: false, isPreVote: true)
        response.report = NodeReport(name: "b", address: "b:1", allowedVersion: .latest)
        response.report?.clock = 60_000_000...60_000_000
        bench.tell(.peer(NodeID(name: "b"), .voteResponse(response)))
        let expiry = Int64(bench.now) + bench.node.clockBounds.expiryOffset(own: 86_400_000_000)
        #expect((60_000_000...70_000_000).contains(expiry))
    }

    @Test func theFirstVoteResponsesCorrectAClockThatIsSecondsAhead() {
        var bench = Bench("a", of: ["a", "b", "c"])
        for name in ["b", "c"] {
            var response = bench.reply(of: name, epoch: 0, isGranted: false, isPreVote: true)
            response.report = NodeReport(name: name, address: "\(name):1", allowedVersion: .latest)
            response.report?.clock = 60_000_000...60_000_000
            bench.tell(.peer(NodeID(name: name), .voteResponse(response)), after: 10_000)
        }
        let time = Int64(bench.now) + bench.node.clockBounds.offset(own: 63_000_000 - Int64(bench.now))
        #expect((60_000_000...60_100_000).contains(time))
    }
}
