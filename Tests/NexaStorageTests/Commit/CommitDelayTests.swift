import NexaStorage
import NexaSystem
import NexaTestKit
import Testing

/// A WAL writer on a simulated clock, with a disk whose syncs take 2 ms.
private struct Model {
    static let sync: UInt64 = 2_000_000

    var usesDelay = true
    /// The times at which commits will arrive, in ascending order.
    var arrivals: [UInt64]
    /// How long after its response a client commits again; nil: never.
    var roundTrip: UInt64?

    /// The mean latency of `count` commits, in syncs.
    mutating func meanLatency(count: Int) -> Double {
        var (delay, now, newest) = (CommitDelay(), UInt64(0), LSN(0))
        var (pending, latencies) = ([UInt64](), [UInt64]())
        func admit(until time: UInt64) {
            while let next = arrivals.first, next <= time {
                pending.append(arrivals.removeFirst())
                newest += 1
                delay.noteAssigned(newest, at: next)
            }
            now = time
        }
        while latencies.count < count {
            admit(until: pending.isEmpty ? max(now, arrivals[0]) : now)
            while usesDelay, let left = delay.remainingNanoseconds(at: now) {
                admit(until: min(now + left, arrivals.first ?? .max))
            }
            let (group, start) = (exchange(&pending, with: []), now)
            admit(until: start + Self.sync)
            delay.noteSync(recordCount: LSN(group.count), byteCount: 0, newest: newest, from: start, to: now)
            latencies += group.map { now - $0 }
            if let roundTrip { arrivals = (arrivals + group.indices.map { now + roundTrip + UInt64($0) * 1_000 }).sorted() }
        }
        return Double(latencies.reduce(0, +)) / Double(latencies.count) / Double(Self.sync)
    }
}

@Suite struct CommitDelayTests {
    @Test(arguments: [2, 4, 64], [50_000, 1_000_000] as [UInt64])
    func clientsThatWaitForResponsesShareOneSync(clientCount: Int, roundTrip: UInt64) {
        let arrivals = (0..<UInt64(clientCount)).map { $0 * 10_000 }
        var delayed = Model(arrivals: arrivals, roundTrip: roundTrip)
        var eager = Model(usesDelay: false, arrivals: arrivals, roundTrip: roundTrip)
        #expect(delayed.meanLatency(count: 500 * clientCount) < 1.1)
        #expect(eager.meanLatency(count: 500 * clientCount) > 1.45)
    }

    @Test func aSingleClientIsNeverDelayed() {
        var model = Model(arrivals: [0], roundTrip: 50_000)
        #expect(model.meanLatency(count: 500) == 1)
    }

    @Test(arguments: [0.2, 0.5, 1, 2, 5, 50]) func anOpenLoopLoadLosesLittle(commitsPerSync: Double) {
        var generator = SeededGenerator(seed: SeededGenerator.seed(default: 56))
        var (arrivals, time) = ([UInt64](), UInt64(0))
        while arrivals.count < 5_000 {
            time += Model.sync / 200
            if generator.chance(commitsPerSync / 200) { arrivals.append(time) }
        }
        var (delayed, eager) = (Model(arrivals: arrivals), Model(usesDelay: false, arrivals: arrivals))
        #expect(delayed.meanLatency(count: 4_000) < 1.02 * eager.meanLatency(count: 4_000))
    }
}
