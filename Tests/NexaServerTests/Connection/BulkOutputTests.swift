import NexaResources
import NexaServer
import Testing

struct BulkOutputTests {
    /// Runs pieces of 100 µs, one in each turn, for half a second of simulated time.
    @Test(arguments: [(["a"], 2, 1.0), (["a", "b"], 2, 0.25), (["a", "b"], 4, 0.5), (["a", "b"], 8, 1.0)])
    func streamsArePacedOnlyOnASharedSmallMachine(active: [String], coreCount: Int, share: Double) {
        var (output, databases, now, busy): (BulkOutput, ActiveDatabases, UInt64, UInt64) = (
            BulkOutput(), ActiveDatabases(), 0, 0
        )
        output.pace(while: databases, coreCount: coreCount)
        for name in active + active { databases.note(name, at: 0) }
        while now < 500_000_000 {
            now += output.pause(at: now)
            output.charge(from: now, to: now + 100_000)
            output.endTurn()
            (now, busy) = (now + 100_000, busy + 100_000)
        }
        #expect(abs(Double(busy) / Double(now) - share) < 0.01)
        #expect(!databases.isShared(at: 1_000_000_000))
    }

    @Test func oneLongPieceCausesOnlyAShortPause() {
        var (output, databases) = (BulkOutput(), ActiveDatabases())
        output.pace(while: databases, coreCount: 2)
        for name in ["a", "b"] { databases.note(name, at: 0) }
        output.charge(from: 0, to: 100_000_000)
        #expect(output.pause(at: 100_000_000) == 2_000_000)
    }

    @Test func databasesTakeTurnsAndEachKeepsItsOrder() {
        var (output, done) = (BulkOutput(), [String]())
        output.charge(from: 0, to: 1_000_000)
        func add(_ names: String...) {
            for name in names {
                let isPostponed = output.postpone({ done.append(name) }, of: String(name.prefix(1)), at: 0)
                #expect(isPostponed)
            }
        }
        add("a1", "a2", "a3", "b1", "a4", "c1", "b2")
        for _ in 0..<3 { output.next(isFirst: true, at: 0)?() }
        add("c2", "a5")
        while let work = output.next(isFirst: true, at: 0) { work() }
        #expect(done == ["a1", "b1", "c1", "a2", "b2", "c2", "a3", "a4", "a5"])
    }
}
