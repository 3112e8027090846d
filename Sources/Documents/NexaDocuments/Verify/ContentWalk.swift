// Hashes of all that a node holds at one LSN, one for each key space. Two nodes with the same content have the same hashes,
// whatever their tables and logs look like. One pass reads all keys in order; the catalog comes first, and names the other key
// spaces as of that LSN. It runs in steps, so that the thread can do other work in between.
//
// Costs: it reads everything, without filling the cache, and keeps only the names of the collections. Until the end, the snapshot
// keeps all that it shows from being removed.

import CSupport
import NexaStorage
import NexaSystem
import NexaWire

/// A walk over everything that a snapshot shows. Confined to one thread at a time.
package final class ContentWalk {
    /// A key space that has been read to its end.
    package struct Part: Hashable, Sendable {
        /// 0 is the catalog itself.
        package var id: UInt32
        package var database: String
        package var name: String
        package var hash: ContentHash
        /// For an index, the text that people see instead of `name`, which nodes of all versions compare.
        package var label: String?
    }

    package let lsn: LSN
    package private(set) var entryCount: UInt64 = 0
    package private(set) var byteCount: UInt64 = 0
    package private(set) var isDone = false
    private let methods: IndexAccessMethods
    private let snapshot: Snapshot
    private let entries: EngineIterator
    private var spaces: [UInt32: KeySpace] = [KeySpace.catalogID: .catalog]
    private var labels: [UInt32: String] = [:]
    private var current: (id: UInt32, hash: ContentHash)?
    private var hasBegun = false

    package init(_ engine: Engine, _ methods: IndexAccessMethods, at snapshot: Snapshot) {
        self.methods = methods
        self.snapshot = snapshot
        lsn = snapshot.lsn
        entries = engine.makeReader().makeIterator(lowerBound: nil, upperBound: nil, at: snapshot.lsn, fillCache: false)
    }

    /// Reads up to `entryCountMax` entries and `byteCountMax` bytes, at least one entry, and returns the key spaces that ended
    /// meanwhile.
    package func step(entryCountMax: Int, byteCountMax: UInt64) throws(StorageError) -> [Part] {
        var parts: [Part] = []
        if !hasBegun {
            hasBegun = true
            try entries.seekToFirst()
        }
        let byteLimit = byteCount + byteCountMax
        var left = entryCountMax
        while entries.isValid && left > 0 && byteCount < byteLimit {
            take(entries.key, entries.value, into: &parts)
            left -= 1
            try entries.next()
        }
        if !entries.isValid && !isDone {
            isDone = true
            finish(into: &parts)
            snapshot.release()
        }
        return parts
    }

    private func take(_ key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, into parts: inout [Part]) {
        let id = KeySpace.id(of: key) ?? KeySpace.catalogID
        if current?.id != id {
            finish(into: &parts)
            current = (id, ContentHash())
        }
        if id == KeySpace.catalogID, let made = CatalogRecord.keySpace(madeBy: key, value) { spaces[made.id] = made.space }
        if id == KeySpace.catalogID { labelIndex(key, value) }
        current!.hash.add(key: key, value: value)
        entryCount += 1
        byteCount += UInt64(key.count + value.count)
    }

    /// Collections precede indexes in the catalog's key order, so their names are known here.
    private func labelIndex(_ key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) {
        guard let index = methods.index(key: key, value: value, at: lsn),
            case .collection(let owner)? = spaces[index.header.collectionID]
        else { return }
        for (id, suffix) in index.keySpaces { labels[id] = "\(owner.database).\(owner.collection) index \(index.name)\(suffix)" }
    }

    private func finish(into parts: inout [Part]) {
        guard let (id, hash) = current else { return }
        current = nil
        let (database, name) =
            switch spaces[id] {
            case .catalog: ("", "catalog")
            case .collection(let name): (name.database, name.collection)
            // The catalog has no name for it. Nodes with the same content have the same hash here, too.
            case .index, nil: ("", "key space \(id)")
            }
        parts.append(Part(id: id, database: database, name: name, hash: hash, label: labels[id]))
    }
}
