import CSupport
import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// Incrementally deletes the expired documents of one collection by scanning its TTL index.
///
/// Each step commits at most `documentCountMax` ordinary deletes in one WAL record, so followers,
/// change streams and other indexes see them like any other delete.
package final class TTLSweep {
    /// The most documents that one record deletes.
    package static let documentCountMax = 256
    /// The most index entries that one step reads.
    private static let entryCountMax = 4_096

    package private(set) var removedCount = 0
    private let worker: DocumentWorker
    private let reader: Reader
    package let collection: Collection
    package let index: Index
    /// The engine key ranges of the index that remain to be scanned.
    private var ranges: [(lower: [UInt8], upper: [UInt8])]

    /// Nil if the index has no `expire_after` or is not ready.
    package init?(_ worker: DocumentWorker, _ collection: Collection, _ index: Index) {
        guard let seconds = index.expireAfter, index.state == .ready else { return nil }
        self.worker = worker
        self.collection = collection
        self.index = index
        reader = worker.engine.makeReader()
        let limit = worker.store.clock.expiryMicroseconds() / 1_000_000 - seconds
        ranges = Self.dates(through: limit).map { lower, upper in
            let isDescending = index.definition.keys[0].isDescending
            let bounds = [lower, upper].map { Self.encoded($0, isDescending) }
            let prefix = CatalogRecord.bytes(of: index.id)
            return (prefix + bounds[isDescending ? 1 : 0], prefix + bounds[isDescending ? 0 : 1] + [0xFF])
        }
    }

    /// Deletes the next batch. Returns true once the sweep has read the entries of all documents
    /// that had expired when it began.
    package func step() throws(DocumentError) -> Bool {
        guard let range = ranges.last else { return true }
        var keys: [[UInt8]] = []
        var entryCount = 0
        let entries = reader.makeIterator(lowerBound: range.lower, upperBound: range.upper, at: worker.engine.appliedLSN)
        do throws(StorageError) {
            try entries.seekToFirst()
            while entries.isValid && keys.count < Self.documentCountMax && entryCount < Self.entryCountMax {
                if let key = IndexEntry.documentKey(entries.key, entries.value) { keys.append(Array(key)) }
                entryCount += 1
                try entries.next()
            }
            if entries.isValid { ranges[ranges.count - 1].lower = Array(entries.key) } else { ranges.removeLast() }
        } catch {
            throw DocumentError(error)
        }
        removedCount += try worker.purgeExpired(keys, of: collection, transaction: nil)
        return ranges.isEmpty
    }

    /// The value ranges, of strings and of timestamps, that cover all dates through this second.
    private static func dates(through seconds: Int64) -> [(MessagePackValue, MessagePackValue)] {
        // Truncated to seconds; `~` sorts above any suffix. A time in a zone ahead of UTC, or one
        // without seconds, may sort up to a day later, where a later sweep finds it.
        let second = String(TimestampFormatter.text(of: Timestamp(seconds: seconds, nanoseconds: 0)).prefix(19))
        // This year's basic format sorts above the extended format, and a signed year below it.
        let basic = second.filter { $0 != "-" && $0 != ":" }
        return [
            (.string("+"), .string(second + "~")),
            (.string(second.prefix(4) + "0101T"), .string(basic + "~")),
            (timestamp(.min), timestamp(seconds)),
        ]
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
    /// Deletes those of the documents that have expired, in one WAL record. Returns their count.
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
            }
            if count > 0 { _ = try commitWrites(options) }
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

    /// The document that a write sees under a key whose latch it holds. An expired document is
    /// first deleted in a WAL record of its own, and the result is nil.
    @inline(__always)
    package func present(
        _ stored: DocumentView?, _ engineKey: UnsafeRawBufferPointer, in collection: Collection, mayBlock: Bool,
        transaction: Transaction?
    ) throws(DocumentError) -> DocumentView? {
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
