import NexaWire

/// The threads that execute requests off the event loops. Point requests have threads of their own, so they never queue behind
/// scans or large batches, and reads that wait for the disk never queue behind writes that wait for a flush.
/// Large writes have theirs, too: they cannot pause under their latches, and would keep scans from their slices.
final class RequestPools: Sendable {
    enum Lane: Equatable {
        case pointRead
        case pointWrite
        case largeWrite
        case work

        var isPoint: Bool { self == .pointRead || self == .pointWrite }

        /// A point request that turns out to need work memory moves to `largeWrite` or `work` afterwards.
        init(_ type: MessageType, payloadByteCount: Int) {
            let isSmall = payloadByteCount <= Executor.inlineBatchByteCountMax
            switch type {
            case .read: self = .pointRead
            case .multiRead where isSmall: self = .pointRead
            case .create, .update, .delete: self = payloadByteCount <= 256 << 10 ? .pointWrite : .largeWrite
            case .batchWrite: self = isSmall ? .pointWrite : .largeWrite
            case .importToon: self = .largeWrite
            default: self = .work
            }
        }
    }

    let work: WorkPool<Executor>
    private let largeWrites: WorkPool<Executor>
    private let pointReads: WorkPool<Executor>
    private let pointWrites: WorkPool<Executor>

    init(_ node: NodeContext, threadCount: Int) {
        func makePool(_ name: String) -> WorkPool<Executor> {
            WorkPool(name: name, threadCount: threadCount, capacity: 65_536) {
                Executor(node: node, mayBlock: true)
            } rest: {
                $0.releaseViews()
            }
        }
        work = makePool("nexa-io")
        largeWrites = makePool("nexa-batch")
        pointReads = makePool("nexa-read")
        pointWrites = makePool("nexa-write")
    }

    subscript(lane: Lane) -> WorkPool<Executor> {
        switch lane {
        case .pointRead: pointReads
        case .pointWrite: pointWrites
        case .largeWrite: largeWrites
        case .work: work
        }
    }

    func stop() {
        for pool in [pointReads, pointWrites, largeWrites, work] { pool.stop() }
    }
}
