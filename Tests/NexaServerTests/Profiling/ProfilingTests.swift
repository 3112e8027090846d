import NexaTelemetry
import NexaTestKit
import NexaWire
import Testing

@Suite struct ProfilingTests {
    private func profile(_ shape: String, _ nanoseconds: UInt64, user: String? = nil) -> RequestProfile {
        let profile = RequestProfile(.query, arrival: 0)
        (profile.shape, profile.user, profile.times.execute, profile.examinedCount) = (shape, user, nanoseconds, 10)
        return profile
    }

    @Test func shapesAreSummedOverTheUsersThatAreVisible() {
        var log = SlowQueryLog()
        for (shape, nanoseconds, user) in [("a", 5, "ann"), ("b", 9, "ann"), ("a", 7, "bob"), ("a", 1, "ann")] {
            log.add(profile(shape, UInt64(nanoseconds), user: user), at: 0)
        }
        func totals(_ user: String?) -> [String] {
            log.shapes { user == nil || $0.user == user }.map {
                "\($0.last.profile.shape!) \($0.count) \($0.nanoseconds) \($0.nanosecondsMax) \($0.examinedCount!)"
            }
        }
        #expect(totals(nil) == ["a 3 13 7 30", "b 1 9 9 10"])
        #expect(totals("ann") == ["b 1 9 9 10", "a 2 6 5 20"])
        #expect(log.queries { $0.user == "ann" }.map(\.id) == [4, 2, 1])
    }

    @Test func theLogKeepsTheMostRecentQueriesAndShapes() {
        var log = SlowQueryLog()
        for number in 0..<700 {
            log.add(profile("frequent", 1), at: 0)
            log.add(profile("\(number)", 1), at: 0)
        }
        #expect(log.queries { _ in true }.map(\.id) == (401...1_400).reversed())
        let shapes = log.shapes { _ in true }
        #expect(Set(shapes.map(\.last.profile.shape)) == Set((201..<700).map { "\($0)" } + ["frequent"]))
        #expect(shapes[0].count == 700)
    }

    @Test func theWaitOfAResponseIsSplitWhereItBecameDurable() {
        for (durable, disk, replication) in [(5, 0, 20), (14, 4, 16), (40, 20, 0)] as [(UInt64, UInt64, UInt64)] {
            var times = RequestTimes(execute: 3)
            times.hold(from: 10, durable: durable, until: 30)
            times.fill(to: 25)
            #expect(times == RequestTimes(queue: 2, execute: 3, disk: disk, replication: replication))
        }
    }

    @Test func theSamplerKeepsItsRates() {
        var sampler = RequestSampler(seed: 35) { 99 }
        let samples = (0..<128_000).map { _ in sampler.next() }
        #expect(samples.count { $0.contains(.traced) } == 1_280)
        #expect((1_900...2_100).contains(samples.count { $0.contains(.timed) }))
    }

    @Test func countersSurviveEvictionFromTheirSlots() {
        var random = SeededGenerator(seed: 35)
        let load = CollectionLoad { $0 <= 40 }
        let meters = [load.makeMeter(slotCount: 4), load.makeMeter(slotCount: 16)]
        var expected: [UInt32: UInt64] = [:]
        for _ in 0..<5_000 {
            let (id, amount) = (UInt32(1 + random.below(40)), UInt64(random.below(9)))
            meters[random.below(2)].add(amount, to: .writes, of: id)
            expected[id, default: 0] += amount
        }
        #expect(load.counts.mapValues { $0[.writes] } == expected)
        // Dropped collections do not accumulate.
        for id in UInt32(41)..<5_000 { meters[0].add(1, to: .reads, of: id) }
        #expect(load.counts.count < 1_100)
        #expect(load.counts.filter { $0.key <= 40 }.mapValues { $0[.writes] } == expected)
    }
}
