import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// The morsels ahead of a scan, in its order, and the workers that no helper is using.
///
/// The request's thread takes morsels from the front and helpers claim them from the back, as in a
/// work-stealing deque, so the two rarely want the same one.
///
/// `@unchecked Sendable`: guarded by `lock`; a claimed morsel and its worker belong to the helper.
final class MorselQueue: @unchecked Sendable {
    struct Status {
        var morselCount: Int
        var idleCount: Int
        var busyCount: Int
        var failureCount: Int
        /// Some morsel is claimed or finished.
        var isInUse: Bool
    }

    private let lock = NexaLock()
    private var morsels: [Morsel] = []
    private var idle: [MorselWorker] = []
    private var busyCount: Int = 0
    /// Morsels that a helper could not finish for another reason than time.
    private var failureCount: Int = 0

    var status: Status {
        lock.withLock {
            Status(
                morselCount: morsels.count, idleCount: idle.count, busyCount: busyCount, failureCount: failureCount,
                isInUse: !morsels.allSatisfy(\.isOpen))
        }
    }

    func add(_ morsel: Morsel) { lock.withLock { morsels.append(morsel) } }

    func add(_ worker: MorselWorker) { lock.withLock { idle.append(worker) } }

    /// The first morsel. It never waits: if a helper is still at it, the helper is interrupted and
    /// the result is a new morsel with the same range.
    func takeFirst() -> Morsel? {
        lock.withLock { () -> Morsel? in
            guard !morsels.isEmpty else { return nil }
            let morsel: Morsel = morsels.removeFirst()
            guard case .claimed(let worker) = morsel.state else { return morsel }
            worker.context.deadline = 0
            return Morsel(from: morsel.start, to: morsel.end, blockCount: morsel.blockCount)
        }
    }

    /// Interrupts the helpers, and frees the morsels and workers.
    func removeAll() {
        while takeFirst() != nil {}
        lock.withLock { idle.removeAll() }
    }

    /// On a helper thread: scans one morsel. False: there is none, or no worker.
    func step() -> Bool {
        guard let (morsel, worker) = claim() else { return false }
        var failure: DocumentError?
        do throws(DocumentError) { try worker.run(morsel) } catch {
            morsel.discard()
            failure = error
        }
        lock.withLock {
            morsel.state = .finished
            busyCount -= 1
            if let failure {
                if failure.code != .timeout { failureCount += 1 }
            } else if !morsels.isEmpty {
                idle.append(worker)
            }
        }
        return true
    }

    private func claim() -> (Morsel, MorselWorker)? {
        let deadline: UInt64 = MonotonicClock.nanoseconds() + MorselWorker.timeoutNanoseconds
        return lock.withLock { () -> (Morsel, MorselWorker)? in
            guard let morsel = morsels.last(where: \.isOpen),
                let worker = idle.popLast()
            else { return nil }
            morsel.state = .claimed(worker)
            worker.context.deadline = deadline
            busyCount += 1
            return (morsel, worker)
        }
    }
}
