import NIOCore
import NexaServer
import Testing

struct TimerQueueTests {
    @Test func firesByDeadlineAndThenByInsertion() {
        var (queue, fired) = (TimerQueue(), [Int]())
        for (number, time) in [30, 10, 20, 10, 21].enumerated() {
            queue.insert(.init { _ in fired.append(number) }, at: .uptimeNanoseconds(UInt64(time)))
        }
        while let timer = queue.pop(at: .uptimeNanoseconds(20)) { timer.fire(isDue: true) }
        #expect(fired == [1, 3, 2])
        #expect(queue.deadline == .uptimeNanoseconds(21))
    }

    @Test func cancelledTimersNeitherFireNorAccumulate() {
        var (queue, fired) = (TimerQueue(), [Int]())
        for number in 0..<10_000 {
            let timer = TimerQueue.Timer { _ in fired.append(number) }
            queue.insert(timer, at: .uptimeNanoseconds(UInt64(number)))
            if number % 100 != 0 { timer.cancel() }
        }
        #expect(queue.count <= 200)
        while let timer = queue.pop(at: .distantFuture) { timer.fire(isDue: true) }
        #expect(fired == Array(stride(from: 0, to: 10_000, by: 100)))
        #expect(queue.deadline == nil)
    }
}
