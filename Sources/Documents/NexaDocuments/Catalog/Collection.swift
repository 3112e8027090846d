import CSupport
import NexaDocumentModel
import NexaStorage
import NexaSystem
import Synchronization

/// One collection. Its id never changes, and is used again only by a collection that replaces this one.
/// A rename changes the names of this object, so that scans and index builds continue.
///
/// The id prefixes every key of the collection in the engine:
///
///     [ u32 BE collection id ][ key of the document, 1 to 1,024 bytes ]
///
/// Invariant: drops and renames commit and update `lostNameAt` under all key latches, and writers
/// call `checkName` under a latch. No document is therefore written after the range delete, and no
/// request commits under a name that has come to mean another collection.
package final class Collection: Sendable {
    package static let prefixByteCount = 4

    /// The names of a collection, in the forms in which requests compare them.
    private final class Naming: Sendable {
        let name: CollectionName
        /// Bytes of the database's name, then of the collection's.
        let bytes: [UInt8]
        let databaseByteCount: Int
        let hash: UInt64
        let since: LSN

        init(_ name: CollectionName, since: LSN) {
            self.name = name
            self.since = since
            bytes = Array(name.database.utf8) + Array(name.collection.utf8)
            databaseByteCount = name.database.utf8.count
            hash = Collection.nameHash(database: name.database, name: name.collection)
        }
    }

    /// When its definition last changed, as values of `latestVersion`; 0: never.
    struct Versions {
        /// The validator or any index.
        var definition: UInt64 = 0
        /// What a query returns from the same documents: a TTL, or `IndexTraits.definesFilters`.
        var semantics: UInt64 = 0
    }

    private static let versionCounter = Atomic<UInt64>(0)
    /// Counts the changes of all collections. Each is in effect before it is counted.
    static var latestVersion: UInt64 { versionCounter.load(ordering: .acquiring) }

    package let id: UInt32
    /// The collection's whole key space in the engine: its prefix, and the prefix of the next id.
    /// Stored, because Swift 6.3 miscompiles a new array that is never read (freed_arrays.py).
    package let keySpace: (lower: [UInt8], upper: [UInt8])
    /// Microseconds since 1970.
    package let createdAt: Int64
    /// For searches that skip invalid vectors in a field without an index.
    package let invalidVectorWarnings = WarningLimit()
    /// It is in `CollectionActivity`.
    let isNoted = Atomic<Bool>(false)
    /// Holds until `isRenamed`, and is read without a lock.
    private let firstNaming: Naming
    private let isRenamed = Atomic<Bool>(false)
    nonisolated(unsafe) private var laterNaming: Naming  // guarded by `indexLock`
    private let isValidated = Atomic<Bool>(false)
    nonisolated(unsafe) private var currentValidator: Validator?  // guarded by `indexLock`
    private let logsImages = Atomic<Bool>(false)
    private let baseValue = Atomic<UInt64>(0)
    /// 0: none declared yet.
    private let dimensions: Atomic<Int>
    /// The last `Catalog.version` in which it had another name; 0: none; `max`: it is dropped.
    private let lostNameAt = Atomic<UInt64>(0)
    private let isIndexed = Atomic<Bool>(false)
    private let isMaintained = Atomic<Bool>(false)
    private let isDelegated = Atomic<Bool>(false)
    private let indexLock = NexaLock()
    nonisolated(unsafe) private var currentIndexes = CollectionIndexes()  // guarded by `indexLock`
    private let hasTTLIndex = Atomic<Bool>(false)
    nonisolated(unsafe) private var currentVersions = Versions()  // guarded by `indexLock`

    init(id: UInt32, database: String, name: String, vectorDimensions: Int?, createdAt: Int64, namedAt: LSN = 0) {
        self.id = id
        keySpace = (CatalogRecord.bytes(of: id), CatalogRecord.bytes(of: id &+ 1))
        self.createdAt = createdAt
        firstNaming = Naming(CollectionName(database: database, collection: name), since: namedAt)
        laterNaming = firstNaming
        dimensions = Atomic(vectorDimensions ?? 0)
    }

    /// A placeholder for a dropped collection of these names. Nothing can be written or read through it.
    package static func dropped(database: String, name: String) -> Collection {
        let collection = Collection(id: 0, database: database, name: name, vectorDimensions: nil, createdAt: 0)
        collection.setDropped()
        return collection
    }

    static func nameHash(database: String, name: String) -> UInt64 {
        [database, name].reduce(0) { seed, text in
            Array(text.utf8).withUnsafeBytes { nexa_xxh3($0.baseAddress, $0.count, seed) }
        }
    }

    @inline(__always)
    private var naming: Naming { isRenamed.load(ordering: .acquiring) ? indexLock.withLock { laterNaming } : firstNaming }

    // Requests read these three. Without a rename they count no reference to the shared `Naming`.
    package var database: String { isRenamed.load(ordering: .acquiring) ? naming.name.database : firstNaming.name.database }
    package var name: String { isRenamed.load(ordering: .acquiring) ? naming.name.collection : firstNaming.name.collection }
    /// A hash of the names: a new collection with the names of a dropped one has the same.
    package var nameHash: UInt64 { isRenamed.load(ordering: .acquiring) ? naming.hash : firstNaming.hash }

    /// Both names, and an LSN since which the collection has had them: that of its last rename, or
    /// a later one.
    package var currentName: (name: CollectionName, since: LSN) {
        let naming: Naming = naming
        return (naming.name, naming.since)
    }

    func setName(_ name: CollectionName, at lsn: LSN) {
        let naming = Naming(name, since: lsn)
        indexLock.withLock { laterNaming = naming }
        isRenamed.store(true, ordering: .releasing)
    }

    /// Changes under all key latches, like the lists of indexes.
    @inline(__always)
    var hasValidator: Bool { isValidated.load(ordering: .relaxed) }

    package var validator: Validator? { hasValidator ? indexLock.withLock { currentValidator } : nil }

    private func setValidator(_ validator: Validator?) {
        indexLock.withLock {
            guard validator !== currentValidator else { return }
            currentValidator = validator
            didChange(semantics: false)
        }
    }

    /// Whether updates and deletes log a `BeforeImage`. Changes under all key latches.
    @inline(__always)
    package var hasBeforeImages: Bool { logsImages.load(ordering: .relaxed) }

    package internal(set) var settings: CollectionSettings {
        get { CollectionSettings(validator: validator, hasBeforeImages: hasBeforeImages) }
        set {
            setValidator(newValue.validator)
            logsImages.store(newValue.hasBeforeImages, ordering: .releasing)
        }
    }

    /// That of its database, which `CollectionTable` keeps here for requests.
    @inline(__always)
    package var revisionBase: RevisionBase { RevisionBase(unchecked: baseValue.load(ordering: .relaxed)) }

    func setRevisionBase(_ base: RevisionBase) { baseValue.store(base.value, ordering: .releasing) }

    /// Dimensions that every vector of the collection must have; nil until declared or until the first vector is stored.
    package var vectorDimensions: Int? {
        let value = dimensions.load(ordering: .acquiring)
        return value == 0 ? nil : value
    }

    /// Whether the collection was dropped. A handle outlives its collection; nothing can be written through it then.
    package var isDropped: Bool { hasLostName(since: .max) }

    /// Whether it was dropped, or renamed after `Catalog.version` had the given value.
    @inline(__always)
    package func hasLostName(since version: UInt64) -> Bool { lostNameAt.load(ordering: .acquiring) >= version }

    /// Throws `DocumentError.staleName` if a name that was resolved to this collection at `version`
    /// may no longer mean it. The result is final under a key latch or the catalog's lock.
    @inline(__always)
    package func checkName(resolvedAt version: UInt64) throws(DocumentError) {
        if hasLostName(since: version) { throw .staleName(of: self) }
    }

    @inline(__always)
    func isNamed(database: UnsafeRawBufferPointer, name: UnsafeRawBufferPointer) -> Bool {
        let naming: Naming = naming
        guard database.count == naming.databaseByteCount, database.count + name.count == naming.bytes.count else { return false }
        return naming.bytes.withUnsafeBytes { bytes in
            areEqual(UnsafeRawBufferPointer(rebasing: bytes[..<database.count]), database)
                && areEqual(UnsafeRawBufferPointer(rebasing: bytes[database.count...]), name)
        }
    }

    func setVectorDimensions(_ count: Int) {
        precondition(count > 0)
        dimensions.store(count, ordering: .releasing)
    }

    func setDropped() { loseName(at: .max) }

    /// Under the catalog's lock. Not `Atomic.max`, which in Swift 6.3 compares `UInt64`s as signed.
    func loseName(at version: UInt64) { lostNameAt.store(version, ordering: .releasing) }

    /// Whether there are `keptIndexes`.
    @inline(__always)
    package var hasKeptIndexes: Bool { isIndexed.load(ordering: .relaxed) }

    /// Whether writes have indexes of any kind to maintain or check. Changes under all key latches.
    @inline(__always)
    var hasEntries: Bool { isMaintained.load(ordering: .relaxed) }

    @inline(__always)
    package var hasDelegatedIndexes: Bool { isDelegated.load(ordering: .relaxed) }

    /// Whether documents of the collection expire; `ttl` tells which have.
    @inline(__always)
    package var hasTTL: Bool { hasTTLIndex.load(ordering: .relaxed) }

    @inline(__always)
    func withIndexes<Value>(_ body: (borrowing CollectionIndexes) -> Value) -> Value {
        indexLock.withLock { body(currentIndexes) }
    }

    /// Also to be called after the state or the TTL of an index has changed.
    func setIndexes(_ indexes: [any CatalogIndex]) {
        let new = CollectionIndexes(indexes)
        indexLock.withLock {
            let changesResults = new.changesResults(since: currentIndexes)
            currentIndexes = new
            didChange(semantics: changesResults)
        }
    }

    var versions: Versions { indexLock.withLock { currentVersions } }

    /// Under `indexLock`.
    private func didChange(semantics: Bool) {
        isValidated.store(currentValidator != nil, ordering: .releasing)
        hasTTLIndex.store(currentIndexes.ttl != nil, ordering: .releasing)
        isDelegated.store(!currentIndexes.delegated.isEmpty, ordering: .releasing)
        isIndexed.store(!currentIndexes.kept.isEmpty, ordering: .releasing)
        isMaintained.store(!currentIndexes.kept.isEmpty || !currentIndexes.delegated.isEmpty, ordering: .releasing)
        currentVersions.definition = Self.versionCounter.add(1, ordering: .acquiringAndReleasing).newValue
        if semantics { currentVersions.semantics = currentVersions.definition }
    }

    /// Writes the four bytes in front of every key.
    @inline(__always)
    package func writePrefix(to target: UnsafeMutableRawPointer) {
        target.storeBytes(of: id.bigEndian, as: UInt32.self)
    }

    /// Whether an engine's key is that of a document of the collection.
    func owns(_ engineKey: UnsafeRawBufferPointer) -> Bool {
        engineKey.count > Self.prefixByteCount && UInt32(bigEndian: engineKey.loadUnaligned(as: UInt32.self)) == id
    }
}

extension DocumentError {
    /// NO_SUCH_COLLECTION from a write that a drop or a rename has overtaken.
    @inline(never)
    package static func staleName(of collection: Collection) -> DocumentError {
        var error: DocumentError = Catalog.noSuchCollection(collection.name, database: collection.database)
        error.isStaleName = true
        return error
    }
}
