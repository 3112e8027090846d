import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// The entries that a batch adds to unique indexes, and whether another document has one of them already.
///
/// A writer that adds some holds the latches of those indexes from the check to the commit (`DocumentWorker.withUniqueLatches`),
/// so of two writers of one value the second one sees the entry of the first. These latches are taken after those of keys, in
/// ascending order, so they cannot deadlock. A batch of several documents takes them before it applies the first one, and checks
/// each entry against its own earlier changes, too.
final class UniqueValues {
    struct Addition {
        let index: Index
        /// The key of the entry in the engine.
        let key: [UInt8]
    }

    private(set) var additions: [Addition] = []
    /// The latches of the indexes are held, so each addition is checked at once.
    var isGuarded = false
    /// The batch replaces all that is stored, so stored entries are ignored.
    var replacesAll = false
    /// What a guarded batch has changed so far, by the keys of entries: the document that has the entry now, or nil if it was
    /// removed.
    private var states: [[UInt8]: [UInt8]?] = [:]
    /// What the current document has changed in `states`, with the values before that.
    private var journal: [(key: [UInt8], before: [UInt8]??)] = []
    private let store: DocumentStore
    /// Expired documents that still hold a value which the batch needs: `DocumentWorker.purgingExpired` removes them.
    private(set) var expiredOwners: [(key: [UInt8], index: Index)] = []
    /// A reader of its own, because the document that the worker's reader has read last is still in use.
    private(set) lazy var reader: Reader = {
        holdsReader = true
        return store.engine.makeReader()
    }()
    private var holdsReader = false

    /// The memory of `additions` and `states`.
    private(set) var byteCount: Int = 0
    /// Of one entry, beside its bytes: two arrays and a slot of a table.
    static let overheadByteCount: Int = 128

    init(_ store: DocumentStore) { self.store = store }

    func removeAll() {
        byteCount = 0
        if !additions.isEmpty { additions.removeAll() }
        if !states.isEmpty { states.removeAll() }
        journal.removeAll()
        if !expiredOwners.isEmpty { expiredOwners.removeAll() }
    }

    /// To be called before the entries of the next document.
    func begin() { journal.removeAll(keepingCapacity: true) }

    /// Takes back the changes of the current document, which is not written.
    func undo() {
        for (key, before) in journal.reversed() { states[key] = before }
        journal.removeAll()
    }

    private func set(_ key: [UInt8], _ owner: [UInt8]?) {
        let before: [UInt8]?? = states[key]
        if before == nil { byteCount += Self.overheadByteCount + key.count + (owner?.count ?? 0) }
        journal.append((key, before))
        states[key] = .some(owner)
    }

    /// Releases the engine's memory.
    func releaseReader() { if holdsReader { reader.release() } }

    func release() {
        removeAll()
        releaseReader()
    }

    /// Notes an entry that a document gets; DUPLICATE if it is known to be taken.
    func add(_ values: UnsafeRawBufferPointer, of documentKey: UnsafeRawBufferPointer, in index: Index, transaction: Transaction?)
        throws(DocumentError)
    {
        let key = IndexEntry.withKey(values, .none, index.id) { Array($0) }
        guard isGuarded else {
            byteCount += Self.overheadByteCount + key.count
            return additions.append(Addition(index: index, key: key))
        }
        if let state = states[key] {
            if let owner = state { throw Self.duplicate(owner, index) }
        } else if !replacesAll {
            try check(key, index, mayBlock: true, transaction: transaction)
        }
        set(key, Array(documentKey))
    }

    /// Notes an entry that a document loses.
    func remove(_ values: UnsafeRawBufferPointer, in index: Index) {
        if isGuarded { set(IndexEntry.withKey(values, .none, index.id) { Array($0) }, nil) }
    }

    /// Checks the additions that were noted without the latches, which have to be held now. The last step before the commit:
    /// DUPLICATE also if there are `expiredOwners`, which have to be removed first.
    func checkAdditions(mayBlock: Bool, transaction: Transaction?) throws(DocumentError) {
        for addition in additions { try check(addition.key, addition.index, mayBlock: mayBlock, transaction: transaction) }
        if let (owner, index) = expiredOwners.first { throw Self.duplicate(owner, index) }
    }

    private func check(_ key: [UInt8], _ index: Index, mayBlock: Bool, transaction: Transaction?) throws(DocumentError) {
        let owner: [UInt8]?
        do throws(StorageError) {
            owner = try key.span.withUnsafeBytes { key throws(StorageError) -> [UInt8]? in
                guard
                    let stored = try reader.get(
                        key, hash: DocumentWorker.hash(key), at: .max, mayBlock: mayBlock, transaction: transaction)
                else {
                    return nil
                }
                return Array(IndexEntry.documentKey(key, stored.bytes) ?? .none)
            }
        } catch {
            throw DocumentError(error)
        }
        guard let owner else { return }
        guard try isExpired(owner, index, mayBlock: mayBlock, transaction: transaction) else {
            throw Self.duplicate(owner, index)
        }
        expiredOwners.append((owner, index))
    }

    /// Whether a document has expired. It cannot be removed here, because the latches of other documents are held.
    private func isExpired(_ documentKey: [UInt8], _ index: Index, mayBlock: Bool, transaction: Transaction?)
        throws(DocumentError) -> Bool
    {
        guard let collection = store.catalog.view.collection(id: index.header.collectionID), let ttl = collection.ttl else {
            return false
        }
        let key = collection.keySpace.lower + documentKey
        do throws(StorageError) {
            return try key.span.withUnsafeBytes { key throws(StorageError) -> Bool in
                // A document that is missing was removed after its entry was read.
                guard
                    let stored = try reader.get(
                        key, hash: DocumentWorker.hash(key), at: .max, mayBlock: mayBlock, transaction: transaction)
                else {
                    return true
                }
                let now: Int64 = store.expiryMicroseconds(in: transaction)
                return ttl.isExpired(UnsafeRawBufferPointer(rebasing: stored.bytes.dropFirst()), at: now)
            }
        } catch {
            throw DocumentError(error)
        }
    }

    static func duplicate(_ owner: [UInt8], _ index: Index) -> DocumentError {
        let key = DocumentKey(bytes: owner)
        return DocumentError(
            .duplicate, "Document '\(key)' has the same value, and index '\(index.definition.name)' is unique",
            details: [.init("id", key.value), .init("index", .string(index.definition.name))])
    }
}
