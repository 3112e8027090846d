import NexaSystem

/// Computes values on threads, ahead of a consumer that takes them in order. At most `window` are
/// in progress or waiting. The owner must call `stop`.
final class Prefetcher<Value: Sendable>: Sendable {
    private let count: Int
    private let window: Int
    private let condition = NexaCondition()
    // Guarded by `condition`.
    nonisolated(unsafe) private var results: [Int: Result<Value, BackupError>] = [:]
    nonisolated(unsafe) private var startedCount: Int = 0
    nonisolated(unsafe) private var takenCount: Int = 0
    nonisolated(unsafe) private var isStopped: Bool = false
    /// Used by the owner only.
    nonisolated(unsafe) private var threads: [NexaThread] = []

    init(count: Int, threadCount: Int, window: Int, _ produce: @escaping @Sendable (Int) throws(BackupError) -> Value) {
        self.count = count
        self.window = window
        threads = (0..<min(count, threadCount)).map { _ in
            NexaThread(name: "nexa-restore") { [unowned self] in
                while let index = claim() {
                    let result: Result<Value, BackupError> = Result { () throws(BackupError) in try produce(index) }
                    condition.withLock {
                        results[index] = result
                        condition.broadcast()
                    }
                }
            }
        }
    }

    private func claim() -> Int? {
        condition.withLock {
            while !isStopped && startedCount < count && startedCount >= takenCount + window { condition.wait() }
            guard !isStopped, startedCount < count else { return nil }
            startedCount += 1
            return startedCount - 1
        }
    }

    /// Returns the next value. Calls `poll` first, and ten times a second while it waits.
    func next(poll: () throws(BackupError) -> Void) throws(BackupError) -> Value {
        while true {
            try poll()
            let result: Result<Value, BackupError>? = condition.withLock {
                if results[takenCount] == nil { _ = condition.wait(nanoseconds: 100_000_000) }
                guard let result = results.removeValue(forKey: takenCount) else { return nil }
                takenCount += 1
                condition.broadcast()
                return result
            }
            if let result { return try result.get() }
        }
    }

    /// Waits for the values in progress and starts no more.
    func stop() {
        condition.withLock {
            isStopped = true
            condition.broadcast()
        }
        for thread in threads { thread.join() }
        threads = []
    }
}
