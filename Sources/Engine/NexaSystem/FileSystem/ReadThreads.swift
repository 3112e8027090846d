/// Executes batches of reads in parallel on threads, where io_uring is unavailable. Threads start on
/// demand and are shared by all batches. The caller reads too, so a batch proceeds without them.
package final class ReadThreads: Sendable {
    package static let threadCountMax: Int = 32

    /// `@unchecked Sendable`: the counts are guarded by `condition`, and each buffer belongs to the
    /// thread that took its place.
    private final class Batch: @unchecked Sendable {
        private let reads: [FileRead]
        private let condition = NexaCondition()
        private var takenCount: Int = 0
        private var finishedCount: Int = 0
        private var results: [Bool]

        init(_ reads: [FileRead]) {
            self.reads = reads
            results = Array(repeating: false, count: reads.count)
        }

        /// Executes reads until all are taken.
        func work() {
            condition.lock()
            while takenCount < reads.count {
                let place: Int = takenCount
                takenCount += 1
                condition.unlock()
                let isComplete: Bool = reads[place].execute()
                condition.lock()
                results[place] = isComplete
                finishedCount += 1
                if finishedCount == reads.count { condition.signal() }
            }
            condition.unlock()
        }

        func wait() -> [Bool] {
            condition.withLock {
                while finishedCount < reads.count { condition.wait() }
                return results
            }
        }
    }

    /// Apart from its owner, so that the threads do not keep the owner alive. `@unchecked Sendable`:
    /// guarded by `condition`.
    private final class Queue: @unchecked Sendable {
        let condition = NexaCondition()
        /// One entry for each thread that a batch can use.
        var requests: [Batch] = []
        var threads: [NexaThread] = []
        var busyCount: Int = 0
        var isStopping: Bool = false

        func run() {
            condition.lock()
            while !isStopping {
                guard !requests.isEmpty else {
                    condition.wait()
                    continue
                }
                let batch: Batch = requests.removeFirst()
                busyCount += 1
                condition.unlock()
                batch.work()
                condition.lock()
                busyCount -= 1
            }
            condition.unlock()
        }
    }

    private let queue = Queue()

    package init() {}

    deinit {
        queue.condition.withLock { queue.isStopping = true }
        queue.condition.broadcast()
        for thread: NexaThread in queue.threads { thread.join() }
    }

    /// As `FileSystem.read`.
    package func read(_ reads: [FileRead], completion: (Int, Bool) -> Void) {
        // The kernel starts on all reads first. A fast disk has finished most of them by the second
        // pass, which saves their context switches.
        var places: [Int] = Array(reads.indices)
        for pass: Int in 0..<2 {
            places = places.filter { place in
                let read: FileRead = reads[place]
                if read.file.readCached(into: read.buffer, at: read.offset) {
                    completion(place, true)
                    return false
                }
                if pass == 0 { read.file.readAhead(read.offset..<read.offset + UInt64(read.buffer.count)) }
                return true
            }
        }
        guard !places.isEmpty else { return }
        let batch = Batch(places.map { reads[$0] })
        request(min(places.count - 1, Self.threadCountMax), for: batch)
        let results: [Bool] = DiskWait.during {
            batch.work()
            return batch.wait()
        }
        queue.condition.withLock { queue.requests.removeAll { $0 === batch } }
        for (place, isComplete) in zip(places, results) { completion(place, isComplete) }
    }

    private func request(_ threadCount: Int, for batch: Batch) {
        queue.condition.withLock {
            queue.requests += repeatElement(batch, count: threadCount)
            while queue.threads.count < min(queue.busyCount + queue.requests.count, Self.threadCountMax),
                let thread = NexaThread.startIfPossible(name: "nexa-disk", { [queue] in queue.run() })
            {
                queue.threads.append(thread)
            }
        }
        for _ in 0..<threadCount { queue.condition.signal() }
    }
}
