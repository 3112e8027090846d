/// Walks log records in order and decodes those changes in them that a filter wants, from a position on. Knows nothing of files,
/// sockets or threads. Used by one thread at a time.

import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// A record of the log with its payload expanded; the bytes are borrowed.
package struct ChangeRecord {
    package var position: LogPosition
    /// Whether it changes the catalog.
    package var isCatalog: Bool
    /// The chain of the log (see `LogChain`) in front of the record, and behind it.
    package var chainInFront: UInt64
    package var chainBehind: UInt64
    package var payload: UnsafeRawBufferPointer

    package init(
        position: LogPosition, isCatalog: Bool, chainInFront: UInt64, chainBehind: UInt64, payload: UnsafeRawBufferPointer
    ) {
        self.position = position
        self.isCatalog = isCatalog
        self.chainInFront = chainInFront
        self.chainBehind = chainBehind
        self.payload = payload
    }
}

package struct ChangeDecoder {
    package enum Progress: Equatable, Sendable {
        /// All changes in the record were passed on.
        case done
        /// `body` has asked to stop; the position is after the last change that it got.
        case paused
        /// An operation has an id that neither the catalog nor this record explains: the log behind it has to be searched
        /// (`searches`). The operation was not passed on.
        case unknownKeySpace
        /// The position belongs to another history than this log.
        case otherHistory
        /// The payload is not a valid batch.
        case damaged
    }

    package let filter: ChangeFilter
    /// Position after the last change that was passed on.
    package private(set) var position: ChangePosition
    private let spaces: KeySpaces
    /// The collections of the ids that occurred lately; nil: the filter does not ask for their changes.
    private var wanted: [UInt32: CollectionName?] = [:]
    private static let wantedCountMax = 1024

    package init(_ filter: ChangeFilter, from position: ChangePosition, spaces: KeySpaces) {
        self.filter = filter
        self.position = position
        self.spaces = spaces
    }

    package var nextLSN: LSN { position.nextLSN }

    /// Passes the changes in the record `nextLSN` to `body`, with the position after each; `body` answers whether to go on.
    /// `searches`: the name of an unknown id is searched for in the log on disk.
    package mutating func decode(
        _ record: ChangeRecord, searches: Bool = false, _ body: (Change, ChangePosition) -> Bool
    ) throws(StorageError) -> Progress {
        precondition(record.position.lsn == nextLSN, "records are told in order")
        guard position.chain == 0 || position.chain == record.chainInFront else { return .otherHistory }
        let whole = ChangePosition(record.position, chain: record.chainBehind)
        var cursor = BatchCursor(record.payload)
        var index: UInt32 = 0
        var nextImage: UnsafeRawBufferPointer = .none
        while true {
            let operation: NexaStorage.BatchOperation
            do throws(MalformedBatch) {
                guard let next = try cursor.next() else { break }
                operation = next
            } catch {
                return .damaged
            }
            index += 1
            let image: UnsafeRawBufferPointer = exchange(&nextImage, with: BeforeImage.value(in: operation))
            guard index > position.toldCount else { continue }
            var change: Change?
            switch try look(operation, record, searches: searches) {
            case .unknown: return .unknownKeySpace
            case .nothing: change = nil
            case .change(let found): change = found
            }
            if !image.isEmpty, let key = change?.key { change?.before = DocumentView(key: key, value: image, lsn: 0) }
            let told =
                cursor.isAtEnd ? whole : ChangePosition(record.position, index: index, chain: record.chainInFront)
            let goesOn = change.map { body($0, told) } ?? true
            position = told
            if !goesOn { return .paused }
        }
        position = whole
        return .done
    }

    private enum Look {
        case nothing, unknown
        case change(Change)
    }

    private mutating func look(
        _ operation: NexaStorage.BatchOperation, _ record: ChangeRecord, searches: Bool
    ) throws(StorageError) -> Look {
        let key = operation.key
        guard key.count > Collection.prefixByteCount, operation.kind != .rangeDelete, let id = KeySpace.id(of: key) else {
            return .nothing
        }
        if id == KeySpace.catalogID {
            guard record.isCatalog else { return .nothing }
            return (operation.kind == .put ? rename(operation) ?? release(operation) : drop(operation)).map(Look.change)
                ?? .nothing
        }
        let name: CollectionName
        if let known = wanted[id] {
            guard let known else { return .nothing }
            name = known
        } else {
            var space = spaces.find(id, at: record.position.lsn)
            // The record that creates a collection may also hold documents of it, and may be read before the catalog has the
            // collection. An older record needs the search, which also finds the base of its revisions.
            if space == nil, record.isCatalog, spaces.knowsEnds(from: record.position.lsn) {
                space = CatalogRecord.keySpace(id, madeIn: record.payload)
            }
            if space == nil, searches { space = try spaces.search(id, from: record.position.lsn) }
            // If neither the catalog nor the rest of the log names the collection, no filter can ask for it.
            guard let space else { return searches ? .nothing : .unknown }
            if wanted.count >= Self.wantedCountMax { wanted.removeAll(keepingCapacity: true) }
            guard case .collection(let found) = space, filter.matches(found) else {
                wanted[id] = .some(nil)
                return .nothing
            }
            wanted[id] = found
            name = found
        }
        return documentChange(operation, name, record.position.lsn).map(Look.change) ?? .nothing
    }

    private func documentChange(_ operation: NexaStorage.BatchOperation, _ name: CollectionName, _ lsn: LSN) -> Change? {
        let key = DocumentWorker.documentKey(operation.key)
        var document: DocumentView?
        let kind: Change.Kind
        if operation.kind == .put {
            guard let view = DocumentView(key: key, value: operation.value, lsn: lsn) else { return nil }
            kind = view.flags.contains(.replaced) ? .update : .insert
            document = view.rebased(on: spaces.revisionBase(of: name, at: lsn))
        } else {
            kind = .delete
        }
        if let needed = kind.operation, !filter.operations.contains(needed) { return nil }
        return Change(
            kind: kind, database: name.database, collection: name.collection, key: key, document: document, note: operation.note)
    }

    /// A rename concerns the subscribers of the old name and those of the new one.
    private mutating func rename(_ operation: NexaStorage.BatchOperation) -> Change? {
        guard let (id, old) = CatalogRecord.nameEnded(by: operation),
            case .collection(let new)? = CatalogRecord.keySpace(madeBy: operation.key, operation.value)?.space
        else { return nil }
        wanted.removeValue(forKey: id)
        guard filter.matches(old) || filter.matches(new) else { return nil }
        return Change(
            kind: .renameCollection, database: old.database, collection: old.collection, key: .none, document: nil,
            note: operation.note, newName: new)
    }

    private func release(_ operation: NexaStorage.BatchOperation) -> Change? {
        guard CatalogRecord.kind(of: operation.key) == .placement, case let database = CatalogRecord.rest(of: operation.key).text,
            filter.database ?? database == database, Placement(stored: operation.value, at: 0)?.phase == .released
        else { return nil }
        return Change(kind: .release, database: database, collection: nil, key: .none, document: nil, note: operation.value)
    }

    private func drop(_ operation: NexaStorage.BatchOperation) -> Change? {
        guard operation.kind == .delete, let kind = CatalogRecord.kind(of: operation.key),
            let dropped = ChangeNote.drop(in: operation.note)
        else { return nil }
        switch (kind, dropped.collection) {
        case (.collection, let collection?):
            guard filter.matches(CollectionName(database: dropped.database, collection: collection)) else { return nil }
        case (.database, nil):
            guard filter.collection == nil, filter.database == nil || filter.database == dropped.database else { return nil }
        default: return nil
        }
        return Change(
            kind: kind == .collection ? .dropCollection : .dropDatabase, database: dropped.database,
            collection: dropped.collection, key: .none, document: nil, note: operation.note)
    }
}
