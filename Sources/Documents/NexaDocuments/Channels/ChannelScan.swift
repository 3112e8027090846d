import NexaDocumentModel
import NexaStorage
import NexaSystem

/// Reads the entries of channels in key order. It may wait for the disk, and its iterator makes a
/// bulk load sort its memtable, so nothing on the path of a batch uses it.
package struct ChannelScan {
    private let engine: Engine

    package init(_ engine: Engine) { self.engine = engine }

    /// Visits the channels of one collection, or of all, as of `lsn`.
    package func each(
        of collectionID: UInt32?, at lsn: LSN,
        _ body: (_ collectionID: UInt32, _ name: String, ChannelRecord) throws(DocumentError) -> Void
    ) throws(DocumentError) {
        let lower: [UInt8] = collectionID.map { ChannelRecord.key($0) } ?? ChannelRecord.prefix
        try engine.waitUntilApplied(lsn, mayBlock: true)
        let snapshot: Snapshot = engine.makeSnapshot(atLeast: lsn)
        defer { snapshot.release() }
        let entries = engine.makeReader().makeIterator(
            lowerBound: lower, upperBound: KeySpace.upperBound(ofPrefix: lower), at: snapshot.lsn)
        try DocumentError.mapping { () throws(StorageError) in try entries.seekToFirst() }
        while entries.isValid {
            let rest = UnsafeRawBufferPointer(rebasing: entries.key.dropFirst(ChannelRecord.prefix.count))
            let name = String(decoding: rest.dropFirst(MemoryLayout<UInt32>.size), as: UTF8.self)
            try body(KeySpace.id(of: rest) ?? KeySpace.catalogID, name, try ChannelRecord(decoding: entries.value))
            try DocumentError.mapping { () throws(StorageError) in try entries.next() }
        }
    }

    /// The ids of those `collections` that have channels. The caller holds the catalog's lock,
    /// without which no channel is created.
    func idsWithChannels(among collections: ArraySlice<Collection>) throws(DocumentError) -> Set<UInt32> {
        var ids: Set<UInt32> = []
        try each(of: collections.count == 1 ? collections.first?.id : nil, at: engine.newestLSN) { id, _, _ in ids.insert(id) }
        return ids.intersection(collections.lazy.map(\.id))
    }

    /// Adds the removal of their channels to a batch that drops `collections`.
    func addDrops(of collections: ArraySlice<Collection>, to batch: WriteBatch) throws(DocumentError) {
        for id in try idsWithChannels(among: collections).sorted() {
            let lower: [UInt8] = ChannelRecord.key(id)
            let upper: [UInt8] = KeySpace.upperBound(ofPrefix: lower)
            lower.withUnsafeBytes { lower in upper.withUnsafeBytes { batch.deleteRange(start: lower, end: $0) } }
        }
    }
}
