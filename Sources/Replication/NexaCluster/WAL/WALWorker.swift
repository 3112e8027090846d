// A thread that runs replication's blocking work in submission order. It appends and syncs the
// leader's batches, and runs other jobs, such as persisting a vote, only after the preceding appends
// are durable.
//
//     replication loop ─► queue ─► append, append, append ─► one write and fdatasync ─► onProgress
//
// This is the follower's group commit: batches accumulate during a sync, so groups grow with the
// load. On a slow disk the log thread syncs, with its commit delay, while this one appends.
// The upstream's send window bounds the queue. A second instance, which never appends, runs
// snapshot I/O.

import NIOCore
import NexaReplication
import NexaStorage
import NexaSystem

final class WALWorker: Sendable {
    private enum Work: Sendable {
        case append(ByteBuffer, previousChain: UInt64)
        case call(@Sendable () -> Void)
    }

    private let engine: Engine
    private let onProgress: @Sendable () -> Void
    private let onFailure: @Sendable (String) -> Void
    private let condition = NexaCondition()
    // Guarded by `condition`.
    nonisolated(unsafe) private var queue: [Work] = []
    nonisolated(unsafe) private var isStopped = false
    nonisolated(unsafe) private var jobStart: Microseconds?
    /// Appends since the last job were left to the log thread. Confined to the thread.
    nonisolated(unsafe) private var isLogThreadSyncing: Bool = false
    /// Started last, joined by `stop`.
    nonisolated(unsafe) private var thread: NexaThread?

    /// `onProgress` is called after each group of appends was flushed or left to the log thread.
    init(
        name: String = "nexa-follow", engine: Engine, onProgress: @escaping @Sendable () -> Void,
        onFailure: @escaping @Sendable (String) -> Void
    ) {
        self.engine = engine
        self.onProgress = onProgress
        self.onFailure = onFailure
        thread = NexaThread(name: name) { [unowned self] in processQueue() }
    }

    /// When the running job began. Its time in the queue is excluded: appends may wait for a flush.
    var jobStartedAt: Microseconds? { condition.withLock { jobStart } }

    /// Appends one batch. `previousChain` is the leader's chain hash before its first record.
    func append(_ records: ByteBuffer, previousChain: UInt64) { submit(.append(records, previousChain: previousChain)) }

    /// Runs `job` once all earlier work is complete and durable.
    func run(_ job: @escaping @Sendable () -> Void) { submit(.call(job)) }

    /// Runs `job` likewise and passes its result to `completion` on `eventLoop`, which must be the
    /// caller's loop.
    func run<Value: Sendable>(
        returningTo eventLoop: any EventLoop, _ job: @escaping @Sendable () -> Value, completion: @escaping (Value) -> Void
    ) {
        let completion = NIOLoopBound(completion, eventLoop: eventLoop)
        run {
            let value = job()
            eventLoop.execute { completion.value(value) }
        }
    }

    private func submit(_ work: Work) {
        condition.withLock {
            queue.append(work)
            condition.signal()
        }
    }

    /// Finishes the queued work and joins the thread.
    func stop() {
        condition.withLock {
            isStopped = true
            condition.signal()
        }
        thread?.join()
        thread = nil
    }

    private func processQueue() {
        var batch: [Work] = []
        while true {
            batch.removeAll(keepingCapacity: true)
            let hasWork = condition.withLock {
                while queue.isEmpty && !isStopped { condition.wait() }
                swap(&batch, &queue)
                return !batch.isEmpty
            }
            guard hasWork else { return }
            perform(batch)
        }
    }

    private func perform(_ batch: [Work]) {
        var hasAppended = false
        for work in batch {
            switch work {
            case .append(let records, let previousChain):
                do throws(ReplicationFault) {
                    try records.withRecords { bytes throws(ReplicationFault) in
                        _ = try engine.appendReplicated(bytes, previousChain: previousChain)
                    }
                    hasAppended = true
                } catch {
                    onFailure("\(error)")
                }
            case .call(let body):
                // A failure of the WAL is reported by the engine's durability observers.
                if hasAppended || isLogThreadSyncing { try? engine.waitDurable(engine.newestLSN) }
                (hasAppended, isLogThreadSyncing) = (false, false)
                condition.withLock { jobStart = Replica.now() }
                body()
                condition.withLock { jobStart = nil }
            }
        }
        guard hasAppended else { return }
        if engine.hasSlowSyncs {
            isLogThreadSyncing = true
            engine.wakeLog()
        } else {
            engine.flushLogInline()
        }
        onProgress()
    }
}

extension ByteBuffer {
    /// The readable bytes, for a call with typed errors.
    fileprivate func withRecords(
        _ body: (UnsafeRawBufferPointer) throws(ReplicationFault) -> Void
    ) throws(ReplicationFault) {
        try withUnsafeReadableBytes { bytes in Result { () throws(ReplicationFault) in try body(bytes) } }.get()
    }
}
