import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaSettings
import NexaStorage
import NexaSystem
import NexaWAL
import NexaWire
import Synchronization

/// The turns that a subscription runs alone in the pool: it reads WAL files, and for a live query
/// its collection.
///
/// A live query reads its matches in key order from a snapshot. Its position says that the client
/// has the matches up to a key, as of an LSN. To continue on a newer snapshot, on any node, it first
/// replays the WAL up to that snapshot for those keys only. So each document is reported exactly
/// once, and no snapshot outlives a slow client.
///
/// `@unchecked Sendable`: owned by a pool thread while its subscription is `inPool`, else by the
/// event loop.
package final class CatchUp: @unchecked Sendable {
    private struct Scan {
        let snapshot: StatementSnapshot
        /// The last key that `cursor` has returned.
        var key: [UInt8]
        var cursor: QueryCursor?
    }

    private static let turnNanoseconds: UInt64 = 10_000_000
    /// A file whose reader grew beyond this for a record is closed after the turn.
    private static let keptRecordByteCountMax: Int = 1 << 20
    private static let scanByteCountMax: Int = 1 << 20
    /// An expired document stays in the result until its delete is in the WAL. This is the year 1.
    private static let beforeAnyExpiry: Int64 = -62_135_596_800_000_000

    /// The events of the last turn, and its result.
    package let output = OutputBytes(capacity: 64)
    package private(set) var turn: StreamTurn
    package let context: WorkContext
    private let writer: EventWriter
    private let filter: [UInt8]
    private let avoidsSort: Bool
    private let log: ChangeLog
    private let counters: ChangeCounters
    /// Empty if the subscription covers all databases.
    package var database: String { writer.selector.scope.database ?? "" }
    private var tail: LogTail?
    private var keepsFile = false
    private var scan: Scan?

    package init(_ subscription: ChangeSubscription, _ feed: ChangeFeed) {
        (writer, filter, avoidsSort) = (subscription.writer, subscription.liveFilter, subscription.avoidsSort)
        (log, counters) = (feed.log, feed.counters)
        turn = StreamTurn(subscription.machine.position)
        context = WorkContext(feed.log.store.memory, .restartable)
        context.database = writer.selector.scope.database ?? ""
    }

    /// Whether it keeps work memory or a temporary file between turns.
    package var holdsWorkMemory: Bool { context.memoryByteCount > 0 || context.temporaryByteCount > 0 }

    /// Whether that is more than a scan in key order needs.
    package var holdsSort: Bool { context.memoryByteCount > Self.scanByteCountMax || context.temporaryByteCount > 0 }

    deinit { if keepsFile { counters.closeFile() } }

    /// Runs one turn, bounded in output and time. If `context` has to wait afterwards and there is
    /// no output, run it again after the wait.
    package func run(from start: StreamPosition, verifies: Bool) {
        turn = StreamTurn(start)
        output.removeAll()
        context.endWait()
        do throws(DocumentError) {
            if verifies, start.neededLSN != nil, try !verify() { return }
            guard try entersTenancy() else { return }
            if start.scanKey == nil { try replay(through: log.committedLSN) } else { try continueScan() }
            if turn.position.scanKey == nil { scan = nil }
            if scan?.cursor == nil { return context.finish() }
            try context.settle()
        } catch {
            scan = nil
            if error.isDeferral { return }
            context.finish()
            let isGone: Bool = turn.position.neededLSN ?? .max < log.engine.oldestLogLSN ?? 0
            let isOfLog: Bool = start.scanKey == nil || error.code == .corruption || error.code == .storageFailed
            turn.outcome = isGone ? .lost(.slow) : isOfLog ? .lost(.logUnreadable) : .failed(error)
        }
    }

    /// Whether the client's chain is that of this log.
    private func verify() throws(DocumentError) -> Bool {
        let position: ChangePosition = turn.position.log
        let chain = try DocumentError.mapping { () throws(StorageError) in try log.engine.chain(at: position.nextLSN - 1) }
        if chain == position.chain { return true }
        if chain != nil { log.refute(position) }
        turn.outcome = .lost(chain == nil ? .slow : .historyChanged)
        return false
    }

    /// Returns false if the turn is over, because a predecessor's changes lie ahead.
    private func entersTenancy() throws(DocumentError) -> Bool {
        guard let tenancy = writer.tenancy.withLock({ $0 }) else { return true }
        let past: DatabaseTenancy.Past = try log.searchPast(of: turn.position, tenancy)
        do throws(DocumentError) { turn.position = try log.enter(tenancy, from: turn.position, past: past) } catch {
            turn.outcome = .failed(error)
            return false
        }
        return true
    }

    private var tenancyEndLSN: LSN? { writer.tenancy.withLock { $0?.endLSN } }

    // MARK: The WAL

    private func replay(through committed: LSN) throws(DocumentError) {
        let end: LSN = tenancyEndLSN ?? .max
        let last: LSN = min(committed, end)
        var memory = MemoryReservation(context, for: "The change stream")
        var decoder = ChangeDecoder(writer.selector.scope, from: turn.position.log, spaces: log.spaces)
        let (expander, deadline) = (PayloadExpander(), MonotonicClock.nanoseconds() &+ Self.turnNanoseconds)
        var (progress, isLarge) = (ChangeDecoder.Progress.done, false)
        defer { keepFile(!isLarge && decoder.nextLSN <= last) }
        while progress == .done, decoder.nextLSN <= last {
            guard output.byteCount < EventWriter.turnByteCount, MonotonicClock.nanoseconds() < deadline else { return }
            if tail?.nextLSN != decoder.nextLSN { tail = log.engine.tail(from: decoder.nextLSN) }
            do throws(StorageError) {
                let isThere: Bool = try tail!.readRecord(expander, &memory) { record throws(StorageError) in
                    isLarge = isLarge || record.payload.count > Self.keptRecordByteCountMax
                    progress = try decoder.decode(record, searches: true) { change, position in
                        writer.write(change, at: position, &turn, to: output) && output.byteCount < EventWriter.turnByteCount
                    }
                    return decoder.nextLSN > record.position.lsn
                }
                if !isThere {
                    turn.outcome = .lost(.slow)
                    return
                }
            } catch {
                throw context.mustWait ? .mustWait : DocumentError(error)
            }
            if progress == .done { turn.position.log = decoder.position }
        }
        switch progress {
        case .done: turn.outcome = decoder.nextLSN > end ? .tenancyEnded : .caughtUp
        case .paused: break
        case .otherHistory: turn.outcome = .lost(.historyChanged)
        case .damaged, .unknownKeySpace: turn.outcome = .lost(.logUnreadable)
        }
    }

    /// Thousands of subscriptions may be catching up, and each open file has a buffer.
    private func keepFile(_ isUseful: Bool) {
        if keepsFile { counters.closeFile() }
        keepsFile = isUseful && !DescriptorBudget().isExhausted && counters.openFile()
        if !keepsFile { tail = nil }
    }

    // MARK: The collection

    private func continueScan() throws(DocumentError) {
        let (key, reached): ([UInt8], LSN) = (turn.position.scanKey!, turn.position.log.record.lsn)
        if scan?.key != key || scan?.snapshot.data.lsn ?? 0 < reached {
            scan = nil
            scan = Scan(snapshot: StatementSnapshot(log.store, atLeast: reached, expiry: Self.beforeAnyExpiry), key: key)
        }
        let lsn: LSN = scan!.snapshot.data.lsn
        guard lsn <= log.committedLSN else {
            turn.outcome = .waiting(lsn)
            return
        }
        let isPastTenancy: Bool = tenancyEndLSN ?? .max <= lsn
        if turn.position.log.nextLSN <= lsn || isPastTenancy {
            // A client that has nothing yet needs none of the earlier changes, except a release.
            if key.isEmpty, !isPastTenancy,
                scan!.snapshot.catalog.placement(of: database)?.isCurrent(turn.position.generation) ?? true
            {
                turn.position.log = try DocumentError.mapping { () throws(StorageError) in try log.readPosition(at: lsn) }
            } else {
                try replay(through: lsn)
                if case .caughtUp = turn.outcome { turn.outcome = .more }
                return
            }
        }
        if try readMatches() { return }
        turn.position.scanKey = nil
        writer.write(marker: "ready", at: turn.position, to: output)
        turn.eventCount += 1
        turn.outcome = .caughtUp
    }

    /// Returns whether there are more.
    private func readMatches() throws(DocumentError) -> Bool {
        let name = CollectionName(database: writer.selector.scope.database!, collection: writer.selector.scope.collection!)
        if scan!.cursor == nil {
            guard let collection = scan!.snapshot.catalog.collection(database: name.database, name: name.collection) else {
                return false
            }
            var spec = QuerySpec()
            (spec.shape, spec.page) = (writer.format.shape, scan!.key.isEmpty ? .first : .behindKey(scan!.key))
            if avoidsSort { spec.hint = IndexDefinition.noIndexName }
            let (bytes, snapshot): ([UInt8], Snapshot) = (filter, scan!.snapshot.data)
            let cursor: QueryCursor = try bytes.span.withUnsafeBytes { filter throws(DocumentError) in
                spec.filter = filter
                return try QueryCursor(log.store, collection, spec, at: snapshot, context)
            }
            scan!.cursor = cursor
        }
        let cursor: QueryCursor = scan!.cursor!
        cursor.encode = { [self] (document, output) throws(DocumentError) in
            turn.position.scanKey = Array(document.key)
            if try writer.report(Change(initial: document, in: name), at: turn.position, to: output) { turn.eventCount += 1 }
        }
        defer {
            cursor.encode = nil
            cursor.park()
            scan?.key = turn.position.scanKey!
        }
        let budget = StepBudget(byteCountMax: EventWriter.turnByteCount, nanoseconds: Self.turnNanoseconds)
        return try cursor.next(into: output, budget: budget).outcome != .done
    }
}
