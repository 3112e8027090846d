// The engine as a follower: its log is the leader's log, record for record.
//
//     bytes ── hash, LSN, epoch, chain ──► chunk: expand, check payloads ──► log buffer + memtable ──► WAL writer (group fsync)
//
// Invariants: nothing of an input whose hashes, LSNs or epochs are wrong is appended; a payload that is no batch is not
// appended, nor is anything behind it; stored payloads are the leader's bytes, so the chain is the leader's, too. Positions
// move as they do for commits: `visible = acknowledged <= applied`.

import Glibc
import NexaSystem
import NexaWAL
import Synchronization

extension Engine {
    /// Commits are refused with `following`, and `appendReplicated` is taken.
    package var isFollowing: Bool { pipeline.gate.withLock { pipeline.state.pointee.isFollowing } }

    /// Readers see no record behind `lsn`, on disk or not: the leader may still lose it. `lsn` must not be below what they have
    /// seen. After an open, `witnessedLSN` says how far they had been allowed to see.
    package func show(upTo lsn: LSN) { pipeline.positions.show(upTo: lsn) }

    /// Has the records up to `lsn` synced now, even those of durability `os`: other nodes acknowledge
    /// only what this one has synced. Does not block.
    package func requestSync(upTo lsn: LSN) {
        guard lsn > durableLSN else { return }
        log.wantedLSN.max(lsn, ordering: .releasing)
        // Records that are not acknowledged yet have a writer, whose group must not be cut short.
        if acknowledgedLSN > durableLSN { wakeLog() }
    }

    /// The last record that readers may see once it is applied and on disk; `.max`: any.
    package var shownLSN: LSN { pipeline.positions.shown }

    /// Stops taking commits, and returns when everything committed so far is on disk. `beginEpoch` ends it.
    package func follow() throws(StorageError) {
        try appending.withLock { () throws(StorageError) in
            pipeline.gate.withLock {
                pipeline.state.pointee.isFollowing = true
                pipeline.gate.broadcast()
            }
            _ = pipeline.ring.wait(for: pipeline.positions.reserved, until: .max)
            try log.syncAll()
            replicatedInput.chain = nil
        }
    }

    /// Appends records in their transport layout (see `ReplicatedRecord`), which must continue the log, and applies them in
    /// memory; with `previousChain` the chain that the sender has in front of them must be the one here. Returns the last LSN.
    /// Nothing waits for the disk: call `flushLogInline` or `wakeLog` after the last input of a round, and acknowledge what the
    /// durability observer reports.
    ///
    /// One caller at a time makes progress; blocks while there is no room, however long: the leader sees the lag. After a fault
    /// everything that was appended is part of the leader's log, and reading may go on behind `reservedLSN` with a new
    /// connection.
    @discardableResult
    package func appendReplicated(
        _ input: UnsafeRawBufferPointer, previousChain: UInt64? = nil
    ) throws(ReplicationFault) -> LSN {
        try appending.withLock { () throws(ReplicationFault) in
            guard isFollowing else { throw .notFollowing }
            let start = try appendPoint()
            if let previousChain, previousChain != start.chain { throw .chainMismatch(lsn: start.lsn) }
            let end = try replicatedInput.verify(input, after: start)
            defer { replicatedInput.shrink() }
            var next = 0
            while next < replicatedInput.records.count {
                let chunk = try replicatedInput.prepareChunk(from: next, plan: plan)
                // If this or a later chunk fails, the chain is not known: it is then read from the log.
                replicatedInput.chain = nil
                do throws(StorageError) {
                    try pipeline.append(chunk, of: replicatedInput, history: epochs, catalogObservers: catalogObservers)
                } catch {
                    throw .storage(error)
                }
                next = chunk.records.upperBound
                background.noteCommit()
                guard pressureGauge.delays else { continue }
                delayWriter(byteCount: chunk.recordByteCount)
                guard chunk.recordByteCount >= LogOptions.bulkByteCount, bulkDelayNanoseconds > 0 else { continue }
                // The leader should not wait for what is already here.
                wakeLog()
                throttleBulkWriter()
            }
            replicatedInput.chain = (end.lsn, end.chain)
            return end.lsn
        }
    }

    /// Calls `body` for each catalog change that comes from the leader, in LSN order, when its operations are in the memtable and
    /// before they are visible; `payload` (see `BatchCursor`) is valid during the call. On the appending thread; it must not
    /// block.
    package func addCatalogObserver(
        _ body: @escaping @Sendable (_ lsn: LSN, _ payload: UnsafeRawBufferPointer) -> Void
    ) -> ObserverToken {
        catalogObservers.add(body)
    }

    package func removeCatalogObserver(_ token: ObserverToken) { catalogObservers.remove(token) }

    /// Where the next replicated record goes. Under `appending`.
    private func appendPoint() throws(ReplicationFault) -> LogPoint {
        let reserved = pipeline.positions.reserved
        if let known = replicatedInput.chain, known.lsn == reserved {
            return LogPoint(epoch: epoch, lsn: reserved, chain: known.chain)
        }
        do throws(StorageError) { try log.syncAll() } catch { throw .storage(error) }
        let durable = durablePoint
        invariant(durable.lsn == reserved, "everything reserved is synced")
        replicatedInput.chain = (durable.lsn, durable.chain)
        return LogPoint(epoch: epoch, lsn: durable.lsn, chain: durable.chain)
    }
}

extension CommitPipeline {
    /// Gives a chunk its place in the log and in the memtable. One thread at a time, while commits are refused.
    fileprivate func append(
        _ chunk: ReplicatedInput.Chunk, of input: ReplicatedInput, history: EngineEpochs,
        catalogObservers: LogObservers<UnsafeRawBufferPointer>
    ) throws(StorageError) {
        let records = input.records[chunk.records]
        let (firstLSN, lastLSN) = (records.first!.header.lsn, records.last!.header.lsn)
        gate.lock()
        do {
            try waitForRoom(
                recordByteCount: chunk.recordByteCount, tableByteCount: chunk.tableByteCount,
                rangeDeletes: chunk.rangeDeleteCount, recordCount: records.count, isPatient: true)
        } catch {
            gate.unlock()
            throw error
        }
        invariant(state.pointee.nextLSN == firstLSN, "a follower's log has one writer")
        state.pointee.nextLSN = lastLSN + 1
        state.pointee.delay.noteAssigned(lastLSN, at: MonotonicClock.nanoseconds())
        state.pointee.activeRangeDeletes += chunk.rangeDeleteCount
        state.pointee.batchCount += UInt64(records.count)
        for record in records {
            state.pointee.operationCount += UInt64(record.header.operationCount)
            state.pointee.batchByteCount += UInt64(record.header.rawByteCount)
            guard record.header.type == .epochStart else { continue }
            currentEpoch.store(record.header.epoch, ordering: .releasing)
            history.append(EpochStart(epoch: record.header.epoch, firstLSN: record.header.lsn))
        }
        let watched = state.pointee.watched
        let slot = state.pointee.active
        slot.promise(chunk.tableByteCount, for: firstLSN)
        let (buffer, place) = state.pointee.buffers.reserve(chunk.recordByteCount, lsn: lastLSN, needsSync: true)
        positions.noteReserved(lastLSN, recordCount: records.count)
        gate.unlock()

        var target = place
        for record in records {
            record.copy(to: target)
            target += record.header.recordByteCount
        }
        buffer.takeUnretainedValue().markFilled(chunk.recordByteCount)
        for (record, payload) in zip(records, input.payloads) where record.header.type != .epochStart {
            let written = Self.apply(payload, to: slot.table, lsn: record.header.lsn)
            if !written.isDisjoint(with: watched) { notifyWatches(record.header.lsn, payload) }
            if record.header.type == .ddl { catalogObservers.notify(record.header.lsn, payload) }
        }
        slot.settle(chunk.tableByteCount)
        ring.publishRun(through: lastLSN)
    }
}

extension ReplicatedRecord {
    /// Writes the record as it lies in the log, but for its seal.
    fileprivate func copy(to target: UnsafeMutableRawPointer) {
        let end = RecordHeader.portableOffset + bytes.count
        (target + RecordHeader.portableOffset).copyMemory(from: bytes.baseAddress!, byteCount: bytes.count)
        let padding = header.recordByteCount - end
        if padding > 0 { (target + end).initializeMemory(as: UInt8.self, repeating: 0, count: padding) }
    }
}
