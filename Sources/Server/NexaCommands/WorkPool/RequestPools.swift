import NexaResources
import NexaSettings
import NexaStorage
import NexaSystem
import NexaWire
import Synchronization

/// The thread pools that execute requests off the event loops, isolated to avoid head-of-line
/// blocking. Point requests never queue behind scans or large batches, and reads that wait for the
/// disk never queue behind writes that wait for a flush. Large writes also have their own threads:
/// they cannot yield under their latches and would starve scans. Both run at a lower CPU priority
/// than point requests.
package final class RequestPools: Sendable {
    package enum Lane: Equatable {
        case pointRead
        case pointWrite
        case largeWrite
        /// A large write whose validator or update has costly patterns.
        case costlyWrite
        case work

        package var isPoint: Bool { self == .pointRead || self == .pointWrite }

        /// A point request that turns out to need work memory moves to `largeWrite` or `work`
        /// afterwards.
        init(_ type: MessageType, payloadByteCount: Int) {
            let isSmall = payloadByteCount <= BatchWriteCommand.inlineBatchByteCountMax
            switch type {
            case .read, .begin, .abort: self = .pointRead
            case .commit, .advanceConsumer, .openChannel, .dropChannel: self = .pointWrite
            case .multiRead where isSmall: self = .pointRead
            case .create, .update, .delete: self = payloadByteCount <= 256 << 10 ? .pointWrite : .largeWrite
            case .batchWrite, .channelWrite: self = isSmall ? .pointWrite : .largeWrite
            case .importToon, .moveInWrite: self = .largeWrite
            default: self = .work
            }
        }
    }

    /// The stack and scratch memory of a spare thread, taken from the block cache.
    private static let threadByteCount: Int = 128 << 10

    private final class Counter: Sendable {
        let value: Atomic<Int> = Atomic(0)
    }

    package let activeDatabases = ActiveDatabases()
    package let work: WorkPool<Executor>
    /// For the steps of TLS handshakes; nil without TLS.
    package let handshakes: WorkPool<Void>?
    private let largeWrites: WorkPool<Executor>
    private let costlyWrites: WorkPool<Executor>
    private let pointReads: WorkPool<Executor>
    private let pointWrites: WorkPool<Executor>

    package init(_ node: NodeContext, threadCount: Int) {
        // 16 with 256 MiB, 64 from 1 GiB on.
        let spareCount: Int = min(max(node.configuration.memory.value >> 24, 16), 64)
        // A block and its response take up to 32 MiB, so this is an eighth of `memory`.
        let largeBlockCount: Int = max(node.configuration.memory.value >> 28, 2)
        func makePool(
            _ name: String, spareCount: Int, isBulk: Bool = false, isThrottled: @escaping @Sendable () -> Bool = { false }
        ) -> WorkPool<Executor> {
            let started = Counter()
            return WorkPool(
                name: name, threadCount: threadCount, spareCount: spareCount, largeBlockCount: largeBlockCount, capacity: 65_536
            ) {
                if isBulk { NexaThread.lowerPriority(to: .bulk) }
                let isSpare: Bool = started.value.add(1, ordering: .relaxed).newValue > threadCount
                if isSpare { node.engine.lendCache(Self.threadByteCount) }
                return Executor(node: node, mayBlock: true)
            } rest: {
                $0.releaseViews()
            } isThrottled: {
                isThrottled()
            }
        }
        work = makePool("nexa-io", spareCount: spareCount, isBulk: true)
        handshakes = node.tls.map { _ in WorkPool(name: "nexa-tls", threadCount: threadCount, capacity: 16_384) {} }
        // Admission control: a point write waits for the batch ahead of it in the WAL, and a low
        // priority only makes that batch slower. So batches leave cores free, also for their flush.
        largeWrites = makePool("nexa-batch", spareCount: 1, isBulk: true) { node.engine.hasPointWriters }
        costlyWrites = makePool("nexa-pattern", spareCount: 1, isBulk: true) { node.engine.hasPointWriters }
        pointReads = makePool("nexa-read", spareCount: 4 * spareCount)
        pointWrites = makePool("nexa-write", spareCount: spareCount)
    }

    package subscript(lane: Lane) -> WorkPool<Executor> {
        switch lane {
        case .pointRead: pointReads
        case .pointWrite: pointWrites
        case .largeWrite: largeWrites
        case .costlyWrite: costlyWrites
        case .work: work
        }
    }

    package func stop() {
        for pool in [pointReads, pointWrites, largeWrites, costlyWrites, work] { pool.stop() }
        handshakes?.stop()
    }
}
