import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// An index of any access method, as a collection holds it. Shared by all threads.
///
/// Invariant: what writers read of an index changes under all key latches (`Catalog.alter`).
package protocol CatalogIndex: AnyObject, Sendable {
    var header: IndexHeader { get }
    var name: String { get }
    var traits: IndexTraits { get }
    var state: IndexState { get }
    /// The fields of a CREATE_INDEX that creates the same index.
    var definitionFields: [MessagePackValue.Entry] { get }
    /// The ids under which it has keys, each with a suffix for its name in reports.
    var keySpaces: [(id: UInt32, suffix: String)] { get }
    /// Whether the leader runs `IndexAccessMethod.makeJob` for it.
    var needsJob: Bool { get }
    /// Whether its job is so far behind that batches have to wait.
    var delaysWrites: Bool { get }

    /// Takes over the state of a later version of its catalog entry, written at `lsn`. Returns
    /// false if `newer` has to replace it instead.
    func follow(_ newer: any CatalogIndex, at lsn: LSN) -> Bool
    /// The index for a collection that replaces its own (`Catalog.replaceCollection`).
    func successor() -> any CatalogIndex
    /// Adds to a batch that removes all its keys what it needs besides the entries of documents.
    /// Returns the fields of its catalog entry, or nil if they stay.
    func reinitialize(_ engine: Engine, in batch: WriteBatch) -> [MessagePackValue.Entry]?
    /// Throws if its collection may not declare vectors of these dimensions.
    func checkDeclaration(ofDimensions dimensions: Int, in collection: Collection) throws(DocumentError)
    /// Returns nil unless it can find the documents that a filter matches.
    func keyPath(for request: KeyPathRequest) throws(DocumentError) -> (any KeyAccessPath)?
    /// The state that clients see, and whether CREATE_INDEX still has to wait.
    func status(in collection: Collection, _ host: JobHost) -> (state: IndexState, isPending: Bool)
    /// Its own fields in LIST_INDEXES. `lsn` is raised to the position at which they were counted.
    func statistics(_ engine: Engine, at lsn: inout LSN) -> [MessagePackValue.Entry]
    /// Compares a ready index with the documents. Returns what is wrong, or nil.
    func verify(_ store: DocumentStore, _ collection: Collection) throws(DocumentError) -> String?
}

extension CatalogIndex {
    package var id: UInt32 { header.id }
    package var keySpaces: [(id: UInt32, suffix: String)] { [(header.id, "")] }
    package var needsJob: Bool { state == .building }
    package var delaysWrites: Bool { false }

    package func successor() -> any CatalogIndex { self }
    package func reinitialize(_ engine: Engine, in batch: WriteBatch) -> [MessagePackValue.Entry]? { nil }
    package func checkDeclaration(ofDimensions dimensions: Int, in collection: Collection) throws(DocumentError) {}
    package func keyPath(for request: KeyPathRequest) throws(DocumentError) -> (any KeyAccessPath)? { nil }
    package func statistics(_ engine: Engine, at lsn: inout LSN) -> [MessagePackValue.Entry] { [] }

    package func status(in collection: Collection, _ host: JobHost) -> (state: IndexState, isPending: Bool) {
        let state = state
        return (state, state == .building)
    }

    /// Whether it has entries, which every write maintains.
    package var isKept: Bool { if case .failed = state { false } else { true } }

    package func byteCount(in sizes: TableSizes, mayBlock: Bool = true) throws(StorageError) -> UInt64 {
        var total: UInt64 = 0
        for space in keySpaces { total += try sizes.byteCount(under: space.id, mayBlock: mayBlock) }
        return total
    }

    /// Adds range deletes of all its keys.
    package func removeKeys(from batch: WriteBatch) {
        for space in keySpaces { batch.deleteKeys(under: space.id) }
    }
}

/// The constant properties of an index.
package struct IndexTraits: Sendable {
    /// What messages call it.
    package let noun: String
    /// Completes "The index that 'hint' names", when the planner has not used it.
    package let hintRefusal: String
    /// The error of a CREATE_INDEX whose build has failed.
    package let failureCode: ErrorCode
    /// The meaning of filters depends on it, so its drop invalidates open transactions.
    package let definesFilters: Bool

    package init(noun: String, hintRefusal: String, failureCode: ErrorCode = .tooLarge, definesFilters: Bool = false) {
        self.noun = noun
        self.hintRefusal = hintRefusal
        self.failureCode = failureCode
        self.definesFilters = definesFilters
    }
}

///     building ──► ready      it has all entries, and queries use it
///        └───────► failed     it has none, and keeps the reason until it is dropped or created again
package enum IndexState: Sendable, Equatable {
    case building, ready
    case failed(String)

    package init?(stored entry: MessagePackValue) {
        switch entry["state"]?.stringValue {
        case "building": self = .building
        case "ready": self = .ready
        case "failed": self = .failed(entry["error"]?.stringValue ?? "")
        default: return nil
        }
    }

    package var name: String {
        switch self {
        case .building: "building"
        case .ready: "ready"
        case .failed: "failed"
        }
    }

    /// In a catalog entry and in LIST_INDEXES.
    package var fields: [MessagePackValue.Entry] {
        if case .failed(let reason) = self { return [.init("state", "failed"), .init("error", .string(reason))] }
        return [.init("state", .string(name))]
    }
}

extension WriteBatch {
    /// Adds a range delete of all keys that begin with an id.
    package func deleteKeys(under id: UInt32) {
        CatalogRecord.bytes(of: id).withUnsafeBytes { lower in
            CatalogRecord.bytes(of: id + 1).withUnsafeBytes { deleteRange(start: lower, end: $0) }
        }
    }
}
