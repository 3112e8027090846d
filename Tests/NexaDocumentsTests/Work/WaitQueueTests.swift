import NexaDocumentModel
import Testing

struct WaitQueueTests {
    private let timeout: UInt64 = 1_000
    private let duration: UInt64 = 100_000

    /// One server in virtual time. Each client sends its next request when the last has ended.
    private func simulate(clientCount: UInt64, cost: UInt64) -> (completed: UInt64, timedOut: Int) {
        var queue = WaitQueue<UInt64>()
        var deadlines = (0..<clientCount).map { $0 * timeout / clientCount }
        var running: (client: UInt64, start: UInt64)?
        var result = (completed: UInt64(0), timedOut: 0)
        for now in 0..<duration {
            for client in 0..<clientCount {
                let ran = running?.client == client ? now - running!.start : 0
                guard ran == cost || now == deadlines[Int(client)] else { continue }
                if ran == cost {
                    result.completed += 1
                } else if now >= timeout {
                    result.timedOut += 1
                    queue.noteTimeout(waited: timeout - ran, ran: ran, now: now)
                }
                if running?.client == client { running = nil }
                queue.remove { $0 == client }
                deadlines[Int(client)] = now + timeout
                queue.add(client, client: client, deadline: now + timeout)
            }
            if running == nil { running = queue.take(now: now) { _ in true }.map { ($0, now) } }
        }
        return result
    }

    /// Each waiter is its own deadline.
    @Test func databasesTakeTurnsAndSoDoTheClientsOfEach() {
        var queue = WaitQueue<UInt64>()
        for client: UInt64 in [1, 1, 1, 2, 3] { queue.add(client, database: "greedy", client: client, deadline: .max) }
        for _ in 0..<2 { queue.add(9, database: "small", client: 9, deadline: .max) }
        #expect(order(queue, at: 0) == [1, 9, 2, 9, 3, 1, 1])
    }

    private func queue(_ deadlines: [UInt64]) -> WaitQueue<UInt64> {
        deadlines.reduce(into: WaitQueue()) { $0.add($1, client: $1, deadline: $1) }
    }

    private func order(_ queue: WaitQueue<UInt64>, at now: UInt64) -> [UInt64] {
        Array(sequence(state: queue) { $0.take(now: now) { _ in true } })
    }

    @Test(arguments: [30, 64] as [UInt64], [50, 300, 800] as [UInt64])
    func overloadKeepsTheThroughput(clientCount: UInt64, cost: UInt64) {
        #expect(simulate(clientCount: clientCount, cost: cost).completed >= duration / cost * 9 / 10)
    }

    @Test func aLoadThatFitsTheTimeoutLosesNoRequest() {
        #expect(simulate(clientCount: 19, cost: 50).timedOut == 0)
    }

    @Test func underOverloadTheLastArrivalGoesFirstUnlessItHasLittleTime() {
        var queue = queue([100, 90, 20])
        queue.noteTimeout(waited: 10, ran: 100, now: 0)
        #expect(order(queue, at: 0) == [90, 100, 20])
    }

    @Test func aTimeoutChangesTheOrderForAsLongAsItsRequestWaited() {
        var queue = queue([100, 150, .max, 300])
        queue.noteTimeout(waited: 10, ran: 100, now: 0)
        #expect(order(queue, at: 9) == [.max, 300, 150, 100])
        #expect(order(queue, at: 10) == [100, 150, .max, 300])
        queue.noteTimeout(waited: 10, ran: 1, now: 10)
        #expect(order(queue, at: 10) == [100, 150, .max, 300])
    }
}
