import CSupport
import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire
import Synchronization

/// Incrementally deletes the expired documents of one collection, in passes over its TTL index.
///
/// Timestamps sort by time. Strings sort by local time, so expired ones can lie among up to two days
/// of others. A pass judges strings by their index entries, and reads:
///
/// - the oldest ones, until it has met `headAllowance` that have not expired;
/// - for each `TimeLayout` in use, those that have expired since the previous pass;
/// - after writes, the next part of a survey of all strings up to tomorrow, which finds new layouts
///   and strings that had expired when they were written.
///
/// Each step commits at most `documentCountMax` ordinary deletes in one WAL record, so followers,
/// change streams and other indexes see them like any other delete. After an error the sweep must be
/// discarded.
package final class TTLSweep {
    /// A range of engine keys that is read from its oldest date on.
    private struct Scan {
        var lower: [UInt8]
        var upper: [UInt8]
        /// How many more unexpired entries it may read in this pass.
        var allowance: Int = .max
        /// What exceeds the allowance is read by later passes.
        var isSurvey: Bool = false
        var isPostponed: Bool = false
    }

    /// The most documents that one record deletes.
    package static let documentCountMax = 256
    /// The most index entries that one step reads.
    private static let entryCountMax = 4_096
    private static let headAllowance: Int = 64
    /// Each costs a seek per pass. The strings of further layouts are left to the survey.
    private static let layoutCountMax: Int = 64
    /// No zone is this far from UTC.
    private static let daySeconds: Int64 = 86_400
    /// Strings beyond tomorrow have not been read, and come within reach as time passes.
    private static let quietSecondsMax: Int64 = 4_096

    /// The documents that this pass has deleted, and the entries that it has read.
    package private(set) var removedCount = 0
    package private(set) var entryCount = 0
    /// It may be replaced between two steps.
    package var worker: DocumentWorker
    package let collection: Collection
    package let index: Index
    private let isDescending: Bool
    /// The latest date that has expired for this pass.
    private var limit = Timestamp(seconds: 0, nanoseconds: 0)
    /// What remains of this pass, last first, and of the survey after it.
    private var scans: [Scan] = []
    private var postponed: [Scan] = []
    /// The state in which the last survey began. Another is due once that differs.
    private var surveyed: (lsn: LSN, wakeCount: Int, day: Int64)?
    /// The second of the oldest unexpired string that was read since then.
    private var earliest: Int64 = .max
    /// `since`: the second from which on its strings have yet to be read.
    private var layouts: [(layout: TimeLayout, since: Int64)] = []

    /// Begins the first pass. Nil if the index has no `expire_after` or is not ready.
    package init?(_ worker: DocumentWorker, _ collection: Collection, _ index: Index, surveyAllowance: Int = 4_096) {
        guard index.expireAfter != nil, index.state == .ready else { return nil }
        self.worker = worker
        self.collection = collection
        self.index = index
        isDescending = index.definition.keys[0].isDescending
        beginPass(surveyAllowance: surveyAllowance)
    }

    /// Call once the previous pass has ended. `surveyAllowance`: the unexpired entries that the
    /// survey may read in each of its two ranges.
    package func beginPass(surveyAllowance: Int) {
        (removedCount, entryCount) = (0, 0)
        guard let seconds = index.expireAfter else { return }
        limit = Timestamp(microseconds: worker.store.clock.expiryMicroseconds() - seconds * 1_000_000)
        let wakeCount: Int = index.header.wakeCount.load(ordering: .acquiring)
        let state = (lsn: worker.engine.appliedLSN, wakeCount: wakeCount, day: limit.seconds.floorDivided(by: Self.daySeconds))
        let isSurvey: Bool = postponed.isEmpty && (earliest <= limit.seconds || surveyed.map { $0 != state } ?? true)
        if isSurvey { (surveyed, earliest) = (state, .max) }
        let allowance: Int = max(Self.headAllowance, surveyAllowance)
        // This year's basic format sorts above the extended format, and a signed year below it.
        // `~` sorts above any suffix.
        let (year, tomorrow) = (TimeLayout.basic.prefix(at: limit.seconds).prefix(4), limit.seconds + Self.daySeconds)
        let heads: [Scan] = [("+", TimeLayout.extended), ("\(year)0101T", TimeLayout.basic)].map { lower, layout in
            var head: Scan = scan(.string(lower), .string(layout.prefix(at: tomorrow) + "~"))
            (head.allowance, head.isSurvey) = (isSurvey ? allowance : Self.headAllowance, isSurvey)
            return head
        }
        scans = postponed.map { Scan(lower: $0.lower, upper: $0.upper, allowance: allowance, isSurvey: true, isPostponed: true) }
        scans += heads + takeDueStrings() + [scan(Self.timestamp(.min), Self.timestamp(limit.seconds))]
        postponed = []
    }

    /// Disjoint ranges that have the strings of known layouts that have expired since the last call.
    private func takeDueStrings() -> [Scan] {
        var ranges: [(lower: String, upper: String)] = []
        for (number, (layout, since)) in layouts.enumerated() {
            let (lower, upper) = (layout.prefix(at: since), layout.prefix(at: limit.seconds))
            // Only with seconds can a fraction follow, which expires later than its prefix.
            if lower < upper || layout.hasSeconds { ranges.append((min(lower, upper), upper + "~")) }
            layouts[number].since = limit.seconds
        }
        var merged: [(lower: String, upper: String)] = []
        for range in ranges.sorted(by: <) {
            if let last = merged.last, range.lower <= last.upper {
                merged[merged.count - 1].upper = max(last.upper, range.upper)
            } else {
                merged.append(range)
            }
        }
        return merged.map { scan(.string($0.lower), .string($0.upper)) }
    }

    private func scan(_ oldest: MessagePackValue, _ latest: MessagePackValue) -> Scan {
        let prefix = CatalogRecord.bytes(of: index.id)
        return Scan(
            lower: prefix + Self.encoded(isDescending ? latest : oldest, isDescending),
            upper: prefix + Self.encoded(isDescending ? oldest : latest, isDescending) + [0xFF])
    }

    /// Deletes the next batch. Returns true at the end of the pass.
    package func step() throws(DocumentError) -> Bool {
        var keys: [[UInt8]] = []
        let (reader, end): (Reader, Int) = (worker.engine.makeReader(), entryCount + Self.entryCountMax)
        while keys.count < Self.documentCountMax, entryCount < end, var scan = scans.popLast() {
            do throws(StorageError) {
                if try read(&scan, reader, into: &keys, until: end) { continue }
            } catch { throw DocumentError(error) }
            if scan.allowance > 0 { scans.append(scan) } else if scan.isSurvey { postponed.append(scan) }
        }
        removedCount += try worker.purgeExpired(keys, of: collection, transaction: nil)
        return scans.isEmpty
    }

    /// After a pass: for how many seconds from its beginning no further document expires, unless
    /// one is written. It is a lower bound within a factor of two, and at most `quietSecondsMax`.
    package func quietSeconds() throws(DocumentError) -> Int64 {
        guard postponed.isEmpty, surveyed?.wakeCount == index.header.wakeCount.load(ordering: .acquiring) else { return 0 }
        var seconds: Int64 = max(0, min(earliest, limit.seconds + Self.quietSecondsMax + 1) - limit.seconds - 1)
        let all: Scan = scan(Self.timestamp(.min), Self.timestamp(limit.seconds + seconds))
        let oldest: [UInt8]? = try DocumentError.mapping { () throws(StorageError) in
            let entries = try seek(all, worker.engine.makeReader())
            return entries.isValid ? Array(entries.key) : nil
        }
        while let oldest, seconds > 0 {
            let due: Scan = scan(Self.timestamp(.min), Self.timestamp(limit.seconds + seconds))
            if oldest.lexicographicallyPrecedes(due.lower) || !oldest.lexicographicallyPrecedes(due.upper) { break }
            seconds /= 2
        }
        return seconds
    }

    private func seek(_ scan: Scan, _ reader: Reader) throws(StorageError) -> EngineIterator {
        let entries = reader.makeIterator(
            lowerBound: scan.lower, upperBound: scan.upper, at: worker.engine.appliedLSN, fillCache: !scan.isPostponed)
        try scan.upper.span.withUnsafeBytes { upper throws(StorageError) in
            try isDescending ? entries.seek(below: upper) : entries.seekToFirst()
        }
        return entries
    }

    /// Adds the keys of documents that may have expired. Returns true at the end of the range, and
    /// otherwise leaves the rest of it in `scan`.
    private func read(_ scan: inout Scan, _ reader: Reader, into keys: inout [[UInt8]], until end: Int) throws(StorageError)
        -> Bool
    {
        let entries: EngineIterator = try seek(scan, reader)
        while entries.isValid, scan.allowance > 0, keys.count < Self.documentCountMax, entryCount < end {
            let isExpired: Bool? = IndexEntry.values(entries.key, entries.value).flatMap(judge)
            if isExpired != false, let key = IndexEntry.documentKey(entries.key, entries.value) { keys.append(Array(key)) }
            if isExpired != true { scan.allowance -= 1 }
            entryCount += 1
            try isDescending ? entries.prev() : entries.next()
        }
        guard entries.isValid else { return true }
        if isDescending { scan.upper = Array(entries.key) + [0] } else { scan.lower = Array(entries.key) }
        return false
    }

    /// Whether an encoded value is an expired date; nil if only its document can tell, as for a
    /// timestamp or a truncated string. Notes the layout of a string.
    private func judge(_ encoded: UnsafeRawBufferPointer) -> Bool? {
        let mask: UInt8 = isDescending ? 0xFF : 0
        guard (3...Int(NEXA_ORDER_BYTES_KEPT)).contains(encoded.count), encoded[0] ^ mask == NEXA_ORDER_STRING.rawValue else {
            return nil
        }
        return withUnsafeTemporaryAllocation(byteCount: encoded.count - 2, alignment: 1) { text in
            for place in 0..<text.count { text[place] = encoded[place + 1] ^ mask }
            guard let (date, offset) = Timestamp.parse(UnsafeRawBufferPointer(text)) else { return false }
            if let layout = TimeLayout(UnsafeRawBufferPointer(text), offset: offset ?? 0) { note(layout) }
            if (date.seconds, date.nanoseconds) <= (limit.seconds, limit.nanoseconds) { return true }
            earliest = min(earliest, date.seconds)
            return false
        }
    }

    private func note(_ layout: TimeLayout) {
        guard !layouts.contains(where: { $0.layout == layout }) else { return }
        guard layouts.count < Self.layoutCountMax else {
            surveyed = nil
            return
        }
        // No unexpired string sorts below yesterday's, so the other scans reach those.
        layouts.append((layout, limit.seconds - Self.daySeconds - layout.offset))
    }

    private static func timestamp(_ seconds: Int64) -> MessagePackValue {
        let nanoseconds: UInt32 = seconds == .min ? 0 : 999_999_999
        return .ext(
            -1, withUnsafeBytes(of: nanoseconds.bigEndian) { Array($0) } + withUnsafeBytes(of: seconds.bigEndian) { Array($0) })
    }

    private static func encoded(_ value: MessagePackValue, _ isDescending: Bool) -> [UInt8] {
        var isCut = false
        return value.encoded().withUnsafeBytes { value in
            [UInt8](unsafeUninitializedCapacity: Int(NEXA_ORDER_BYTES_MAX)) { target, count in
                count = nexa_order_encode(value.baseAddress, value.count, isDescending, target.baseAddress, &isCut)
            }
        }
    }
}

extension DocumentWorker {
    /// Deletes those of the documents that have expired, in one WAL record unless their
    /// before-images are large. Returns their count.
    package func purgeExpired(_ keys: [[UInt8]], of collection: Collection, transaction: Transaction?) throws(DocumentError)
        -> Int
    {
        guard !keys.isEmpty else { return 0 }
        let engineKeys = keys.map { collection.keySpace.lower + $0 }
        let hashes = engineKeys.map { $0.withUnsafeBytes { Self.hash($0) } }
        var options = WriteOptions()
        options.transaction = transaction
        stampNow()
        return try withLatches(hashes, options) { () throws(DocumentError) -> Int in
            // Read under the latches, since the TTL may have been raised.
            guard !collection.isDropped, let ttl = collection.ttl else { return 0 }
            changes.removeAll()
            var count = 0
            var seen: Set<[UInt8]> = []
            let now = store.expiryMicroseconds(in: transaction)
            for (key, hash) in zip(engineKeys, hashes) where seen.insert(key).inserted {
                try key.span.withUnsafeBytes { key throws(DocumentError) in
                    guard let stored = try stored(key, hash: hash, at: .max, mayBlock: true, transaction: transaction),
                        ttl.isExpired(stored.bytes, at: now)
                    else { return }
                    try changes.delete(key, in: collection, stored, at: nowMicroseconds, transaction: transaction)
                    count += 1
                }
                guard collection.hasBeforeImages, changes.batch.byteCount > 1 << 20 else { continue }
                _ = try commitWrites(options)
                changes.removeAll()
            }
            if !changes.isEmpty { _ = try commitWrites(options) }
            return count
        }
    }

    /// Runs `write`. If it violates a unique index only because expired documents still own the
    /// values, deletes those documents and retries. `write` must therefore acquire all its latches
    /// itself, except idempotency latches, and rebuild its changes on each attempt.
    @inline(__always)
    package func purgingExpired<Result>(
        _ options: WriteOptions, _ write: () throws(DocumentError) -> Result
    ) throws(DocumentError) -> Result {
        // Bounded, because other clients may keep writing documents that are already expired.
        for _ in 0..<32 {
            do throws(DocumentError) { return try write() } catch {
                guard error.code == .duplicate, try purgeExpiredOwners(options) else { throw error }
            }
        }
        return try write()
    }

    /// Deletes the expired owners of the unique values that the write needs. Returns false if there
    /// are none.
    @inline(never)
    private func purgeExpiredOwners(_ options: WriteOptions) throws(DocumentError) -> Bool {
        let owners = changes.indexes.unique.expiredOwners
        if owners.isEmpty { return false }
        if !options.mayBlock { throw .mustOffload }
        for (id, owners) in Dictionary(grouping: owners, by: \.index.header.collectionID) {
            guard let collection = store.catalog.view.collection(id: id) else { continue }
            for start in stride(from: 0, to: owners.count, by: TTLSweep.documentCountMax) {
                _ = try purgeExpired(
                    owners[start...].prefix(TTLSweep.documentCountMax).map(\.key), of: collection,
                    transaction: options.transaction)
            }
        }
        return true
    }

    /// The document that a write sees under a key whose latch it holds, with its revision. An expired
    /// document is first deleted in a WAL record of its own, and the result is nil.
    @inline(__always)
    package func present(
        _ stored: DocumentView?, _ engineKey: UnsafeRawBufferPointer, in collection: Collection, mayBlock: Bool,
        transaction: Transaction?
    ) throws(DocumentError) -> DocumentView? {
        let stored: DocumentView? = stored?.rebased(on: collection.revisionBase)
        guard let stored, collection.hasTTL, let ttl = collection.ttl else { return stored }
        return try present(stored, engineKey, in: collection, ttl, mayBlock: mayBlock, transaction: transaction)
    }

    @inline(never)
    private func present(
        _ stored: DocumentView, _ engineKey: UnsafeRawBufferPointer, in collection: Collection, _ ttl: TTLPolicy, mayBlock: Bool,
        transaction: Transaction?
    ) throws(DocumentError) -> DocumentView? {
        let now = store.expiryMicroseconds(in: transaction)
        guard ttl.isExpired(stored.bytes, at: now) else { return stored }
        // Not added to `changes`, which holds the changes of the request.
        let removal = ChangeSet(store)
        try removal.delete(engineKey, in: collection, stored, at: now, transaction: transaction)
        if let transaction {
            transaction.workspace.apply(removal.batch)
            return nil
        }
        do throws(StorageError) { _ = try engine.commit(removal.batch, durability: .disk, mayBlock: mayBlock) } catch {
            throw DocumentError(error)
        }
        return nil
    }
}
