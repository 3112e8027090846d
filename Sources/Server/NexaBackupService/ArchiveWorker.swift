import Logging
import NexaBackup
import NexaCommands
import NexaDocumentModel
import NexaObjectStore
import NexaSettings
import NexaStorage
import NexaSystem

/// Runs an archive pass every `archive-interval`, and whenever a segment's worth of WAL is new.
///
/// The leader writes. A follower only follows the archive, unless that falls behind: the leader
/// may lack the setting, the route to the repository, or the records.
struct ArchiveWorker {
    private static let passByteCount: UInt64 = 16 << 20
    /// A follower waits two intervals and this long before it writes.
    private static let takeoverNanoseconds: UInt64 = 3_000_000_000
    private static let retryNanoseconds: ClosedRange<UInt64> = 250_000_000...10_000_000_000

    private let state: SharedState
    private var repository: NodeRepository
    private let interval: UInt64
    private var archiver: Archiver?
    private var completeUntil: Int64 = 0

    init(_ state: SharedState, store: any ObjectStore) {
        self.state = state
        repository = NodeRepository(store)
        interval = state.node.configuration.archiveInterval.nanoseconds
    }

    mutating func run() {
        let node: NodeContext = state.node
        var retry: UInt64 = Self.retryNanoseconds.lowerBound
        while !state.values.isStopping {
            let (start, logged): (UInt64, UInt64) = (MonotonicClock.nanoseconds(), node.engine.loggedByteCount)
            let (epoch, leads): (Epoch, Bool) = (node.engine.epoch, node.isLeader())
            guard attempt(isLast: false) else {
                state.wait(nanoseconds: retry)
                retry = min(2 * retry, Self.retryNanoseconds.upperBound, max(interval, Self.retryNanoseconds.lowerBound))
                continue
            }
            retry = Self.retryNanoseconds.lowerBound
            state.wait(nanoseconds: interval - min(interval, MonotonicClock.nanoseconds() - start)) { values in
                !values.steps.isEmpty || node.engine.loggedByteCount - logged >= Self.passByteCount || node.engine.epoch != epoch
                    || node.isLeader() != leads
            }
        }
        // The whole cluster may be stopping, so every member archives what is left.
        if archiver != nil { _ = attempt(isLast: true) }
        if case let next = state.values.archive?.next ?? 1, next <= state.committed {
            node.logger.warning(
                "stopping with WAL that is not archived; it is retained until the next start",
                metadata: ["from_lsn": "\(next)", "to_lsn": "\(state.committed)"])
        }
        state.update { $0.finishedThreadCount += 1 }
    }

    private mutating func attempt(isLast: Bool) -> Bool {
        guard state.position != nil else { return false }
        var failure: BackupError?
        do throws(BackupError) { if try !pass(isLast: isLast) { _ = try pass(isLast: isLast) } } catch {
            (failure, archiver) = (error, nil)
        }
        guard !state.values.isCancelled else { return false }
        state.report(failure?.description, was: state.values.status.archiveError, of: "archiving")
        state.update { values in
            values.status.archiveError = failure?.description
            values.status.archiveFailureCount += failure == nil ? 0 : 1
            if case .conflict? = failure { values.isInConflict = true } else if failure == nil { values.isInConflict = false }
        }
        return failure == nil
    }

    /// False if the pass has to be repeated for its head.
    private mutating func pass(isLast: Bool) throws(BackupError) -> Bool {
        // Everything that was acknowledged before `time` is at or before `lsn`.
        let (time, lsn): (Int64?, LSN) = (
            state.staleness.map { [now = state.observeClock()] in now - $0 }, state.node.engine.appliedLSN
        )
        for _ in 0..<50 where state.committed < lsn { state.wait(nanoseconds: 5_000_000, evenIfStopping: true) }
        guard let position = state.position else { return true }
        let now: Int64 = state.observeClock()
        if let archiver {
            try archiver.refresh(position)
        } else {
            archiver = try Archiver(state.node.engine, try repository.open(), at: position)
        }
        let archiver: Archiver = archiver!
        let hasStepped: Bool = try writeSteps(archiver, position.origin)
        publish(archiver)
        let takeover: UInt64 = 2 * interval + Self.takeoverNanoseconds
        let values: SharedState.Values = state.values
        let writes: Bool =
            position.leads || isLast || values.lag.nanoseconds(of: archiver.next, now: MonotonicClock.nanoseconds()) > takeover
            || state.node.engine.logByteCount(from: archiver.next) > UInt64(state.node.configuration.archiveLagByteCountMax.value)
                / 4 * 3
        if writes { try drain(archiver, position, now: now) }
        if !position.leads { completeUntil = try archiver.head()?.time ?? completeUntil }
        // After a step, `time` may be from before it.
        if let time, !hasStepped, state.hasAgreedClock, archiver.next > lsn,
            position.leads || time - completeUntil > (writes ? 0 : Int64(takeover / 1_000))
        {
            try archiver.writeHead(completeUntil: time, origin: position.origin)
            completeUntil = time
        }
        publish(archiver)
        return !hasStepped
    }

    /// Steps precede the segments and heads that are dated after them. Returns whether there were
    /// any.
    private mutating func writeSteps(_ archiver: Archiver, _ origin: Origin) throws(BackupError) -> Bool {
        if let (reading, bootTime, epoch) = state.values.firstReading {
            let elapsed = Int64(BootTime.microseconds() - bootTime)
            let step: ClockStep? = try archiver.step(before: reading, elapsed: elapsed, epoch: epoch)
            if let step { state.node.logger.warning("the clock has jumped", metadata: ["step": "\(step.description)"]) }
            state.update { ($0.steps, $0.firstReading) = ((step.map { [$0] } ?? []) + $0.steps, nil) }
        }
        let steps: [ClockStep] = state.values.steps
        for step in steps {
            try archiver.write(step, origin: origin)
            if step.isBackward { completeUntil = 0 }
            state.update { $0.steps.removeAll { $0 == step } }
        }
        return !steps.isEmpty
    }

    private func drain(_ archiver: Archiver, _ position: Archiver.Position, now: Int64) throws(BackupError) {
        while archiver.next <= position.committed {
            if state.values.isCancelled { throw .interrupted }
            try repository.requireSpace()
            switch try archiver.step(position, now: now) {
            case .caughtUp: break
            case .wrote(let byteCount): state.update { $0.status.archivedByteCount += UInt64(byteCount) }
            case .skipped(let lost):
                state.node.logger.error(
                    "gap in the archive: this node no longer has the WAL; moments from there to the next backup cannot be restored",
                    metadata: ["from_lsn": "\(lost.lowerBound)", "to_lsn": "\(lost.upperBound)"])
                state.update { $0.status.gapCount += 1 }
            }
            publish(archiver)
        }
    }

    private func publish(_ archiver: Archiver) {
        state.update {
            $0.archive = SharedState.ArchivePosition(
                next: archiver.next, contiguousFrom: archiver.contiguousFrom, completeUntil: completeUntil)
        }
    }
}
