/// The change streams of a node: decides which WAL records are visible, and reads the newest into
/// memory once for all subscriptions.
///
///     log thread ── durable, committed ──► LoopPort ──► loop: polls its subscriptions
///                                                        │ ahead of the window: fill
///                                                        ▼
///                     pool thread: LogTail ──► ChangeWindow ──► all loops: emit events
///
/// Only records that every future leader must have are visible, so no event is ever rolled back.
/// Nothing here runs without subscriptions.

import Logging
import NexaCluster
import NexaDocuments
import NexaResources
import NexaStorage
import NexaSystem
import NexaWAL
import Synchronization

package final class ChangeFeed: Sendable {
    let spaces: KeySpaces
    package let counters = ChangeCounters()
    private let engine: Engine
    private let replicationState: ReplicationState
    private let isClustered: Bool
    private let logger: Logger
    private let lock = NexaLock()
    nonisolated(unsafe) private var window = ChangeWindow()  // guarded by `lock`
    nonisolated(unsafe) private var isFilling = false  // guarded by `lock`
    /// Used by the pool thread that runs `fill`, and under `lock` while `isFilling` is false.
    nonisolated(unsafe) private var tail: LogTail?
    /// Set once, before the first connection.
    nonisolated(unsafe) private var ports: [LoopPort] = []

    init(_ store: DocumentStore, replicationState: ReplicationState, isClustered: Bool, logger: Logger) {
        spaces = KeySpaces(store)
        engine = store.engine
        self.replicationState = replicationState
        self.isClustered = isClustered
        self.logger = logger
    }

    package func connect(_ ports: [LoopPort]) { self.ports = ports }

    /// The last record visible to subscriptions.
    package var shownLSN: LSN {
        let here = min(engine.durableLSN, engine.visibleLSN)
        return isClustered ? min(here, replicationState.committedLSN) : here
    }

    /// How many records the slowest subscription was behind at the last tick of its loop.
    package var lag: UInt64 {
        let oldest = ports.map(\.oldestChange).min() ?? .max
        let end = shownLSN + 1
        return end - min(oldest, end)
    }

    package func look(_ lsn: LSN) -> ChangeWindow.Look { lock.withLock { window.look(lsn) } }

    // MARK: Subscriptions

    /// Counts one more subscription, unless the node has `limit` already.
    package func admit(limit: Int) -> Bool {
        if counters.subscriptionCount.wrappingAdd(1, ordering: .relaxed).newValue <= limit { return true }
        leave()
        return false
    }

    package func leave() {
        guard counters.subscriptionCount.wrappingSubtract(1, ordering: .relaxed).newValue == 0 else { return }
        lock.withLock {
            // With no subscriptions left, free the window and close the WAL file. A deleted segment
            // would otherwise keep its disk space.
            if isFilling { return }
            window.restart(at: window.nextLSN)
            tail = nil
        }
    }

    // MARK: The window

    /// Starts reading the records from `lsn` on into the window, and wakes all loops when they are
    /// there.
    package func fill(from lsn: LSN, _ pool: WorkPool<Executor>) {
        let begins = lock.withLock {
            guard !isFilling else { return false }
            if lsn > window.nextLSN { window.restart(at: lsn) }
            isFilling = true
            return true
        }
        guard begins else { return }
        if !pool.submit({ [self] _ in fill() }) { lock.withLock { isFilling = false } }
    }

    /// A chunk ends after the record with which it reaches this size.
    private static let chunkByteCount = 512 << 10

    private func fill() {
        let start = lock.withLock { window.nextLSN }
        let limit = shownLSN
        if tail?.nextLSN != start { tail = engine.tail(from: start) }
        var chunk = ChangeChunk()
        var skipped: LSN?
        do throws(StorageError) {
            (chunk, skipped) = try read(tail!, upTo: limit)
        } catch {
            logger.error("the log cannot be read for change streams", metadata: ["error": "\(error)"])
            skipped = limit
        }
        if skipped != nil { tail = nil }
        lock.withLock {
            if !chunk.isEmpty { window.append(chunk) }
            // Subscriptions read from the files what the window leaves out: a record that is too
            // large, or one that could not be read.
            if let skipped { window.restart(at: skipped + 1) }
            if counters.subscriptionCount.load(ordering: .relaxed) == 0 {
                window.restart(at: window.nextLSN)
                tail = nil
            }
            isFilling = false
        }
        for port in ports { port.changesRead() }
    }

    /// The next records; `skipped` is the last one that the window leaves out.
    private func read(_ tail: LogTail, upTo limit: LSN) throws(StorageError) -> (chunk: ChangeChunk, skipped: LSN?) {
        let chunk = ChangeChunk()
        let expander = PayloadExpander()
        tail.admits = { Int(max($0.rawByteCount, $0.storedByteCount)) <= ChangeWindow.byteCountMax }
        var skipped: LSN?
        while tail.nextLSN <= limit, chunk.byteCount < Self.chunkByteCount, skipped == nil {
            let progress: LogTail.Progress
            do throws(StorageError) {
                progress = try tail.readRecord(upTo: limit, expander) { chunk.append($0) }
            } catch .wouldBlock {
                return (chunk, tail.nextLSN)
            }
            if case .gone(let oldest) = progress { skipped = max(oldest, tail.nextLSN) - 1 }
        }
        return (chunk, skipped)
    }
}

extension LogTail {
    /// Calls `body` with the next record and its decompressed payload. An epoch start has none.
    func readRecord(
        upTo limit: LSN, _ expander: PayloadExpander, _ body: (ChangeRecord) throws(StorageError) -> Void
    ) throws(StorageError) -> Progress {
        try read(upTo: limit, byteCountMax: 1) { record throws(StorageError) in
            let header = record.header
            let isBatch = header.type == .batch || header.type == .ddl
            guard let payload = isBatch ? expander.expand(record.stored, header) : UnsafeRawBufferPointer(start: nil, count: 0)
            else {
                throw .corruption(
                    Corruption(
                        file: "log segment \(Hex.string(record.segmentID))", offset: record.offset, lsn: header.lsn - 1,
                        reason: "a payload cannot be decompressed", remedy: "Run `nexadb check` on the data directory"))
            }
            let before = chain ?? 0
            try body(
                ChangeRecord(
                    position: LogPosition(epoch: header.epoch, lsn: header.lsn), isCatalog: header.type == .ddl,
                    chainInFront: before, chainBehind: LogChain.advanced(before, by: header.recordHash), payload: payload))
        }
    }
}
