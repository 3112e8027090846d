import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaReplication
import NexaStorage
import NexaSystem
import NexaWAL
import NexaWire
import Synchronization

/// The committed part of the WAL, as change streams see it.
package final class ChangeLog: Sendable {
    private static let refutedCountMax: Int = 16_384

    let store: DocumentStore
    let engine: Engine
    package let spaces: KeySpaces
    private let replicationState: ReplicationState
    private let isClustered: Bool
    /// Positions whose chain differs from this log's. Comparing needs the disk, so it ends the first
    /// subscription; the client's attempt to resume is then refused.
    private let refuted = Mutex<Set<ChangePosition>>([])

    init(_ store: DocumentStore, replicationState: ReplicationState, isClustered: Bool) {
        (self.store, engine, spaces) = (store, store.engine, KeySpaces(store))
        (self.replicationState, self.isClustered) = (replicationState, isClustered)
    }

    var committedLSN: LSN {
        let here = min(engine.durableLSN, engine.visibleLSN)
        return isClustered ? min(here, replicationState.committedLSN) : here
    }

    /// The position behind a record, with its chain only if that needs no disk.
    func position(at lsn: LSN) -> ChangePosition {
        let durable = engine.durablePoint
        return ChangePosition(history.position(at: lsn), chain: durable.lsn == lsn ? durable.chain : 0)
    }

    /// The position behind a durable record.
    func readPosition(at lsn: LSN) throws(StorageError) -> ChangePosition {
        ChangePosition(history.position(at: lsn), chain: try engine.chain(at: lsn) ?? 0)
    }

    /// Whether a committed record has this epoch, as far as the history reaches back.
    package func has(_ record: LogPosition) -> Bool { history.epoch(at: record.lsn).map { $0 == record.epoch } ?? true }

    /// Throws TOKEN_LOST if the chain of a durable position differs from this log's. Reads the disk.
    func verify(_ position: ChangePosition) throws(DocumentError) {
        guard position.chain != 0 else { return }
        let chain = try DocumentError.mapping { () throws(StorageError) in try engine.chain(at: position.nextLSN - 1) }
        if let chain, chain != position.chain { throw tokenLost(after: nil) }
    }

    func refute(_ position: ChangePosition) {
        refuted.withLock { positions in
            if positions.count == Self.refutedCountMax { positions = [] }
            positions.insert(position)
        }
    }

    /// Throws TOKEN_LOST unless the position is in this history or may still arrive. Returns whether
    /// it has arrived and is committed.
    func check(_ position: ChangePosition, isToken: Bool) throws(DocumentError) -> Bool {
        let (record, committed): (LogPosition, LSN) = (position.record, committedLSN)
        let view = replicationState.readView(engine, visible: engine.visibleLSN)
        if refuted.withLock({ $0.contains(position) }) { throw tokenLost(after: nil) }
        switch ReadGate.decide(ReadRequest(after: record), view) {
        case .tokenLost(let common): throw tokenLost(after: common)
        case .read: return record.lsn <= committed
        case .wait, .stale:
            // A leader has every record of its own epoch that a token can name.
            let isLost: Bool = isToken && replicationState.leads && record.epoch <= engine.epoch && record.lsn > engine.newestLSN
            guard isClustered, !isLost else { throw tokenLost(after: view.visible) }
            return false
        }
    }

    /// Throws HISTORY_LOST if the WAL no longer has the records after the position.
    func checkRetained(_ position: StreamPosition) throws(DocumentError) {
        guard let oldest = engine.oldestLogLSN, position.neededLSN ?? oldest < oldest else { return }
        let first = StreamPosition(ChangePosition(history.position(at: oldest - 1)), generation: position.generation)
        throw DocumentError(
            .historyLost,
            "The changes after this position are no longer in the log, which begins at LSN \(oldest): read the data again "
                + "(change-log-bytes sets the retention, or for a named consumer consumer-log-bytes)",
            details: [.init("oldest_lsn", .uint(oldest)), .init("resume_token", .binary(ResumeToken.encode(first)))])
    }

    /// As `DatabaseTenancy.past` for the records that the WAL still has. May read the disk.
    func searchPast(of position: StreamPosition, _ tenancy: DatabaseTenancy) throws(DocumentError) -> DatabaseTenancy.Past {
        let lsn: LSN = max(position.log.nextLSN, engine.oldestLogLSN ?? 0)
        return try DocumentError.mapping { () throws(StorageError) in try tenancy.searchPast(from: lsn) }
    }

    /// Moves a restricted user's position into the tenancy of its database, or throws HISTORY_LOST.
    /// Only a client that has received nothing is moved: another has state that the predecessor's drop
    /// would have ended.
    func enter(_ tenancy: DatabaseTenancy, from position: StreamPosition, past: DatabaseTenancy.Past) throws(DocumentError)
        -> StreamPosition
    {
        guard case .predecessor(let lsn) = past else { return position }
        var first = StreamPosition(self.position(at: lsn), generation: position.generation)
        guard position.log.record.lsn > 0, position.neededLSN != nil else {
            first.scanKey = position.scanKey
            return first
        }
        throw DocumentError(
            .historyLost,
            "The position precedes the drop or rename of an earlier database '\(tenancy.database)', whose changes the rights "
                + "for this one do not cover: read the data again",
            details: [.init("oldest_lsn", .uint(lsn + 1)), .init("resume_token", .binary(ResumeToken.encode(first)))])
    }

    private var history: EpochHistory { replicationState.readView(engine, visible: engine.visibleLSN).history }

    /// `common` is the last LSN that the histories share; nil: it is not known.
    private func tokenLost(after common: LSN?) -> DocumentError {
        DocumentError(
            .tokenLost,
            "The position is not part of this history\(common.map { ", which diverges after LSN \($0)" } ?? ""): read the data again",
            details: [.init("common_lsn", .uint(common ?? 0)), .init("epoch", .uint(history.lastEpoch))])
    }
}

extension LogTail {
    /// Calls `body` with the next record and its decompressed payload; an epoch start has none. The
    /// tail moves on only if `body` returns true. Throws `wouldBlock` if `memory` cannot cover the
    /// record. Returns false if the WAL no longer has it.
    func readRecord(
        _ expander: PayloadExpander, _ memory: inout MemoryReservation, _ body: (ChangeRecord) throws(StorageError) -> Bool
    ) throws(StorageError) -> Bool {
        guard let header = try nextHeader() else { return false }
        let (stored, raw) = (Int(header.storedByteCount), Int(header.rawByteCount))
        // The record, its expanded payload if it is compressed, and one event.
        let needed: Int = stored + (raw > stored ? raw : 0) + min(raw, 16 << 20)
        do { try memory.grow(to: min(needed, memory.context.accountant.policy.requestByteCountMax & ~0xFFFF)) } catch {
            throw .wouldBlock
        }
        return try visitNext { record throws(StorageError) in
            let isBatch = header.type == .batch || header.type == .ddl
            guard let payload = isBatch ? expander.expand(record.stored, header) : UnsafeRawBufferPointer(start: nil, count: 0)
            else {
                throw .corruption(
                    Corruption(
                        file: "log segment \(Hex.string(record.segmentID))", offset: record.offset, lsn: header.lsn - 1,
                        reason: "a payload cannot be decompressed", remedy: "Run `nexadb check` on the data directory"))
            }
            let before = chain ?? 0
            return try body(
                ChangeRecord(
                    position: LogPosition(epoch: header.epoch, lsn: header.lsn), isCatalog: header.type == .ddl,
                    chainInFront: before, chainBehind: LogChain.advanced(before, by: header.recordHash), payload: payload))
        }
    }
}
