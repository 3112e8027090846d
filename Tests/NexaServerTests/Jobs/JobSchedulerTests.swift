import Dispatch
import NexaCommands
import NexaDocumentModel
import NexaDocuments
import NexaServer
import NexaWire
import Testing

struct JobQueueTests {
    @Test func busyJobsTakeTurnsAndANewOneWaitsForOneRound() {
        var queue = JobQueue<String> { _ in "" }
        for key in ["a", "b"] { queue.wake(key, at: 0) }
        var order = ""
        for now: UInt64 in 1...7 {
            guard case .run(let key) = queue.take(at: now) else { break }
            if now == 3 { queue.wake("c", at: now) }
            queue.finish(key, due: key == "c" ? nil : now, at: now)
            order += key
        }
        #expect(order == "ababcab")
    }

    @Test func databasesTakeTurnsHoweverManyJobsTheyHave() {
        var queue = JobQueue<String> { String($0.prefix(1)) }
        for key in ["a1", "a2", "a3", "b1"] { queue.wake(key, at: 0) }
        var order: [String] = []
        for now: UInt64 in 1...7 {
            guard case .run(let key) = queue.take(at: now) else { break }
            queue.finish(key, due: now, at: now)
            order.append(key)
        }
        #expect(order == ["a1", "b1", "a2", "b1", "a3", "b1", "a1"])
    }

    @Test func aJobWithoutADeadlineRunsOnlyWhenItIsWoken() {
        var queue = JobQueue<String> { _ in "" }
        for now: UInt64 in [0, 1 << 60] {
            queue.wake("a", at: now)
            #expect(queue.take(at: now) == .run("a"))
            queue.finish("a", due: .max, at: now)
            #expect(queue.take(at: .max) == .sleep(until: .max))
        }
    }

    @Test func aWakeUpEndsASleepOnceAndIsNotLostWhileTheJobRuns() {
        var queue = JobQueue<String> { _ in "" }
        queue.wake("a", at: 0)
        #expect(queue.take(at: 0) == .run("a"))
        queue.finish("a", due: 100, at: 1)
        #expect(queue.take(at: 2) == .sleep(until: 100))
        queue.wake("a", at: 3)
        #expect(queue.take(at: 3) == .run("a"))
        queue.wake("a", at: 4)
        #expect(queue.take(at: 200) == .sleep(until: .max))
        queue.finish("a", due: 900, at: 200)
        #expect(queue.take(at: 200) == .run("a"))
        queue.finish("a", due: nil, at: 201)
        #expect(queue.take(at: 1_000) == .sleep(until: .max))
    }
}

@Suite(.serialized) struct JobSchedulerTests {
    private final class ScriptedJob: Job {
        let priority: JobPriority
        let progress: JobProgress?
        private let body: () throws(DocumentError) -> JobStep

        init(_ priority: JobPriority, listedAs kind: String? = nil, _ body: @escaping () throws(DocumentError) -> JobStep) {
            self.priority = priority
            progress = kind.map { JobProgress($0, isRoutine: false) }
            self.body = body
        }

        func step() throws(DocumentError) -> JobStep { try body() }
    }

    @Test func aJobRunsBesideMoreEndlessOnesThanThereAreThreadsAndIsRetried() async throws {
        try await LoopbackNode.withNode { node in
            for _ in 0..<5 { node.context.jobs.scheduler.add(ScriptedJob(.bulk, listedAs: "endless") { .worked }) }
            let done = DispatchSemaphore(value: 0)
            var attemptCount = 0
            node.context.jobs.scheduler.add(
                ScriptedJob(.bulk) { () throws(DocumentError) in
                    attemptCount += 1
                    guard attemptCount > 1 else { throw DocumentError(.overloaded, "not now") }
                    done.signal()
                    return .done
                })
            #expect(done.wait(timeout: .now() + 60) == .success)
            #expect(attemptCount == 2)
            #expect(node.context.running.all.map(\.kind) == Array(repeating: "endless", count: 5))
        }
    }

    @Test func blockedJobsDoNotDelayAnotherPriority() async throws {
        try await LoopbackNode.withNode { node in
            let (gate, done) = (DispatchSemaphore(value: 0), DispatchSemaphore(value: 0))
            for priority: JobPriority in [.bulk, .bulk, .idle] {
                node.context.jobs.scheduler.add(
                    ScriptedJob(priority) {
                        gate.wait()
                        return .done
                    })
            }
            node.context.jobs.scheduler.add(
                ScriptedJob(.foreground) {
                    done.signal()
                    return .done
                })
            #expect(done.wait(timeout: .now() + 60) == .success)
            for _ in 0..<3 { gate.signal() }
        }
    }
}
