import NexaResources
import Testing

struct FairQueueTests {
    private func drain(_ queue: inout FairQueue<String>, now: UInt64 = 0) -> [String] {
        var jobs: [String] = []
        while let next = queue.take(now: now) { jobs.append(next.job) }
        return jobs
    }

    private func run<Job>(_ queue: inout FairQueue<Job>, nanoseconds: UInt64) -> Job? {
        guard let next = queue.take(now: 0) else { return nil }
        queue.finish(next.ticket, nanoseconds: nanoseconds)
        return next.job
    }

    @Test func databasesGetEqualTimeWhateverTheirConnectionsAndTheLengthOfTheirJobs() throws {
        var queue = FairQueue<Int>()
        let shares = (0..<65).map { _ in ClientShare() }
        var turns = [Int](repeating: 0, count: 65)
        func add(_ client: Int) { _ = queue.add(client, of: client == 0 ? "small" : "greedy", for: shares[client]) }
        for client in shares.indices { add(client) }
        for _ in 0..<(128 + 512) {
            let taken = queue.take(now: 0)
            let (client, ticket) = try #require(taken)
            turns[client] += 1
            add(client)
            queue.finish(ticket, nanoseconds: client == 0 ? 2_000_000 : 8_000_000)
        }
        #expect(turns == [512] + Array(repeating: 2, count: 64))
    }

    @Test func aDatabaseThatWasIdleSavesNoTime() {
        var queue = FairQueue<String>()
        for _ in 0..<102 { _ = queue.add("a", of: "a", for: nil) }
        for _ in 0..<100 { _ = run(&queue, nanoseconds: 5_000_000) }
        for _ in 0..<4 { _ = queue.add("b", of: "b", for: nil) }
        let order = (0..<6).compactMap { _ in run(&queue, nanoseconds: 5_000_000) }
        #expect(order.first == "b" && order.prefix(5).count { $0 == "a" } == 2)
    }

    @Test func onlyADatabaseWithoutARunningJobIsShutOut() {
        var queue = FairQueue<String>()
        for job in ["a1", "a2"] { _ = queue.add(job, of: "a", for: nil) }
        var seen = [queue.isNextShutOut()]
        _ = queue.take(now: 0)
        seen.append(queue.isNextShutOut())
        for job in ["b1", "b2"] { _ = queue.add(job, of: "b", for: nil) }
        seen.append(queue.isNextShutOut())
        _ = queue.take(now: 0)
        seen.append(queue.isNextShutOut())
        #expect(seen == [false, false, true, false])
    }

    @Test func oneClientsBacklogDoesNotDelayAnother() {
        var queue = FairQueue<String>()
        let (busy, other) = (ClientShare(), ClientShare())
        for job in ["a1", "a2", "a3"] { _ = queue.add(job, for: busy) }
        _ = queue.add("b1", for: other)
        #expect(drain(&queue) == ["a1", "b1", "a2", "a3"])
    }

    @Test func theClientThatHadLessTimeGoesFirst() {
        var queue = FairQueue<String>()
        let (heavy, light) = (ClientShare(), ClientShare())
        _ = queue.add("earlier", for: heavy)
        _ = run(&queue, nanoseconds: 50_000_000)
        _ = queue.add("heavy", for: heavy)
        for job in ["light1", "light2"] { _ = queue.add(job, for: light) }
        #expect(drain(&queue) == ["light1", "light2", "heavy"])
    }

    /// Twenty newcomers wait at all times, so an equal share is 100 of the 2,100 turns.
    @Test(arguments: [false, true]) func newcomersDoNotStarveTheOneThatStays(areDatabases: Bool) throws {
        var queue = FairQueue<Bool>()
        let old = ClientShare()
        var (newcomerCount, turnCount): (Int, Int) = (0, 0)
        func add(isOld: Bool) {
            newcomerCount += 1
            _ = queue.add(isOld, of: areDatabases && !isOld ? "d\(newcomerCount)" : "d", for: isOld ? old : ClientShare())
        }
        for place in 0...20 { add(isOld: place == 20) }
        for _ in 0..<2100 {
            let next: Bool? = run(&queue, nanoseconds: 3_000_000)
            let isOld: Bool = try #require(next as Bool?)
            if isOld { turnCount += 1 }
            add(isOld: isOld)
        }
        #expect((80...120).contains(turnCount))
    }

    @Test func threadTimeIsSharedByWeight() throws {
        var queue = FairQueue<Int>()
        let shares = [ClientShare(), ClientShare()]
        shares[1].weight = 10
        var turns = [0, 0]
        for client in 0..<2 { _ = queue.add(client, for: shares[client]) }
        for _ in 0..<110 {
            let next = run(&queue, nanoseconds: 5_000_000)
            let client = try #require(next)
            turns[client] += 1
            _ = queue.add(client, for: shares[client])
        }
        #expect(turns == [10, 100])
    }

    @Test func jobsThatHaveToEndGoFirstAndRunOnce() {
        var queue = FairQueue<String>()
        _ = queue.add("first", for: nil, deadline: 100)
        _ = queue.add("late", for: nil, deadline: 5)
        let killed = queue.add("killed", for: nil, deadline: 100)
        queue.expedite(killed)
        #expect(drain(&queue, now: 10) == ["killed", "late", "first"])
        queue.expedite(killed)
        #expect(queue.count == 0)
        #expect(drain(&queue, now: 200).isEmpty)
    }
}
