import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// Applies a `MoveChunk` on the target, with the entries of its indexes. Documents keep their bytes,
/// and no validator sees them. It can be repeated.
package struct ChunkWriter {
    private struct Entry {
        let collection: Collection
        let key: [UInt8]
        /// Empty: a delete.
        let value: UnsafeRawBufferPointer
        let isChannel: Bool

        var deletion: Entry { Entry(collection: collection, key: key, value: .none, isChannel: isChannel) }
    }

    /// Of one record, which holds the latches of its keys.
    private static let entryCountMax: Int = 500
    private static let byteCountMax: Int = 256 << 10

    private let worker: DocumentWorker
    private var options = WriteOptions()

    package init(_ worker: DocumentWorker) {
        self.worker = worker
        options.durability = .os
    }

    /// `collections` are in the order of the schema. The caller syncs the WAL.
    package func write(_ chunk: UnsafeRawBufferPointer, to collections: [Collection]) throws(DocumentError) {
        let (emptied, entries, receipts) = try parse(chunk, collections)
        for first in stride(from: 0, to: receipts.count, by: Self.entryCountMax) {
            try worker.store.idempotency.adopt(receipts[first...].prefix(Self.entryCountMax))
        }
        worker.changes.batch.passesFence = true
        defer { worker.changes.batch.passesFence = false }
        for place in emptied { try empty(place, of: collections) }
        do throws(DocumentError) {
            try write(entries)
        } catch {
            // Documents have exchanged unique values. Without their old versions, any order works.
            guard error.code == .duplicate else { throw error }
            try write(entries.filter { !$0.isChannel }.map(\.deletion))
            try write(entries)
        }
    }

    /// Deletes the documents and channels of a collection, a chunk at a time.
    private func empty(_ place: UInt64, of collections: [Collection]) throws(DocumentError) {
        var lastKey: [UInt8] = []
        repeat {
            let found = MoveChunk()
            lastKey = try found.scan([place], of: collections, after: lastKey, worker.engine).lastKey
            let bytes: [UInt8] = Array(found.batch.bytes)
            try bytes.span.withUnsafeBytes { chunk throws(DocumentError) in
                try write(try parse(chunk, collections).entries.map(\.deletion))
            }
        } while !lastKey.isEmpty
    }

    private func parse(_ chunk: UnsafeRawBufferPointer, _ collections: [Collection]) throws(DocumentError)
        -> (emptied: [UInt64], entries: [Entry], receipts: [NexaStorage.BatchOperation])
    {
        var (entries, cursor): ([Entry], BatchCursor) = ([], BatchCursor(chunk))
        var (keys, emptied): (Set<[UInt8]>, Set<UInt64>) = ([], [])
        var receipts: [NexaStorage.BatchOperation] = []
        while !cursor.isAtEnd {
            guard let operation = try? cursor.next() else { throw Self.malformed }
            if operation.kind == .put, Receipt.isKey(operation.key), operation.value.count == Receipt.valueByteCount {
                receipts.append(operation)
                continue
            }
            guard let place = MoveChunk.collectionID(ofKey: operation.key), collections.indices.contains(Int(place) - 1) else {
                throw Self.malformed
            }
            if operation.kind == .rangeDelete {
                guard entries.isEmpty, MoveChunk.emptiedID(by: operation) != nil else { throw Self.malformed }
                emptied.insert(UInt64(place))
                continue
            }
            let (collection, isChannel): (Collection, Bool) = (
                collections[Int(place) - 1], KeySpace.id(of: operation.key) == KeySpace.catalogID
            )
            let key: [UInt8] = MoveChunk.withKey(operation.key, in: collection.id) { Array($0) }
            let documentKey: UnsafeRawBufferPointer = DocumentWorker.documentKey(operation.key)
            guard keys.insert(key).inserted, isChannel || (1...NameRules.keyByteCountMax).contains(documentKey.count) else {
                throw Self.malformed
            }
            if operation.kind == .put, isChannel {
                guard (try? ChannelRecord(decoding: operation.value)) != nil else { throw Self.malformed }
            } else if operation.kind == .put {
                guard let document = DocumentView(key: documentKey, value: operation.value, lsn: 0),
                    BatchOperation.isStoredDocument(document.bytes), let id = findValue("_id", in: document.bytes),
                    DocumentKey.isKey(documentKey, of: id)
                else { throw Self.malformed }
            }
            entries.append(
                Entry(
                    collection: collection, key: key, value: operation.kind == .put ? operation.value : .none,
                    isChannel: isChannel))
        }
        return (emptied.sorted(), entries, receipts)
    }

    private func write(_ entries: [Entry]) throws(DocumentError) {
        var rest: ArraySlice<Entry> = entries[...]
        while !rest.isEmpty {
            var byteCount: Int = 0
            let first: ArraySlice<Entry> = rest.prefix(Self.entryCountMax).prefix { entry in
                defer { byteCount += entry.value.count }
                return byteCount < Self.byteCountMax
            }
            try commit(first)
            rest = rest.dropFirst(first.count)
        }
    }

    private func commit(_ entries: ArraySlice<Entry>) throws(DocumentError) {
        var (collections, ids): ([Collection], Set<UInt32>) = ([], [])
        for entry in entries where collections.last !== entry.collection && ids.insert(entry.collection.id).inserted {
            collections.append(entry.collection)
        }
        try worker.awaitIndexJobs(of: collections, options)
        worker.beginWrite()
        defer { worker.endWrite() }
        worker.stampNow()
        let note: ContiguousArray<UInt8> = ChangeNote.restored(at: worker.nowMicroseconds)
        try worker.withLatches(entries.map { $0.key.withUnsafeBytes(DocumentWorker.hash) }, options) { () throws(DocumentError) in
            try worker.guardingUniqueValues(of: collections, options) { () throws(DocumentError) in
                worker.changes.removeAll()
                for entry in entries {
                    try entry.key.span.withUnsafeBytes { key throws(DocumentError) in
                        try note.span.withUnsafeBytes { note throws(DocumentError) in try add(entry, key, note) }
                    }
                }
                if !worker.changes.isEmpty { _ = try worker.commitWrites(options) }
            }
        }
    }

    private func add(_ entry: Entry, _ key: UnsafeRawBufferPointer, _ note: UnsafeRawBufferPointer) throws(DocumentError) {
        guard !entry.isChannel else {
            return entry.value.isEmpty
                ? worker.changes.batch.delete(key: key) : worker.changes.batch.put(key: key, value: entry.value)
        }
        let old: DocumentView? = try worker.stored(key, at: .max, mayBlock: true, transaction: nil)
        if !entry.value.isEmpty {
            try worker.changes.put(key, value: entry.value, in: entry.collection, replacing: old, note: note, transaction: nil)
        } else if let old {
            try worker.changes.delete(key, in: entry.collection, old, at: worker.nowMicroseconds, transaction: nil)
        }
    }

    private static var malformed: DocumentError {
        DocumentError(.badRequest, "'entries' is malformed", details: [.init("field", "entries")])
    }
}
