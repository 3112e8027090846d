import NexaResources
import Testing

struct FairQueueTests {
    private func drain(_ queue: inout FairQueue<String>, now: UInt64 = 0) -> [String] {
        var jobs: [String] = []
        while let next = queue.take(now: now) { jobs.append(next.job) }
        return jobs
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
        queue.charge(heavy, nanoseconds: 50_000_000)
        _ = queue.add("heavy", for: heavy)
        for job in ["light1", "light2"] { _ = queue.add(job, for: light) }
        #expect(drain(&queue) == ["light1", "light2", "heavy"])
    }

    @Test func threadTimeIsSharedByWeight() throws {
        var queue = FairQueue<Int>()
        let shares = [ClientShare(), ClientShare()]
        shares[1].weight = 10
        var turns = [0, 0]
        for client in 0..<2 { _ = queue.add(client, for: shares[client]) }
        for _ in 0..<110 {
            let next = queue.take(now: 0)
            let client = try #require(next).job
            turns[client] += 1
            queue.charge(shares[client], nanoseconds: 5_000_000)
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
