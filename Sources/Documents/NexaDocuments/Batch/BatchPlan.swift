import NexaDocumentModel
import NexaStorage
import NexaTable
import NexaWire

/// What one item of a batch is to do, found out before any latch is taken.
struct BatchItem {
    enum Operation {
        /// Both store a new document; `put` may also replace an old one.
        case create, put
        /// A `create` that is exempt from the validator.
        case restore
        case update, delete
        /// A marker document of existing clients: its collection is declared, nothing is stored.
        case marker
    }

    var operation: Operation
    /// Index into `BatchPlan.guards`. It is small enough for the padding after `operation`.
    var guardIndex: Int32?
    /// Place in the request.
    var index: Int
    /// Place in `BatchPlan.collections`.
    var collection: Int
    /// The updates.
    var body = UnsafeRawBufferPointer.none
    /// The parts of the document that are stored.
    var kept = BatchPlan.KeptFields()
    /// The engine's key in `BatchPlan.keys`.
    var keyOffset = 0
    var keyByteCount = 0
    var hash: UInt64 = 0
    /// The dimensions of the item's vector, if the collection had none declared when the batch was planned.
    var undeclaredDimensions: Int?
    var options: WriteOptions
}

/// The items of one BATCH_WRITE with their keys, and which latches they need. Reused from batch to batch by one worker.
///
/// Generated ids need no latch of their own: no other request can name them yet. The plan still
/// holds at least one latch, because a drop of a collection waits for all latches (see `Catalog`).
struct BatchPlan: ~Copyable {
    /// The entries of an incoming document that are stored, as places in `runs`: found by the one walk that finds its key.
    struct KeptFields {
        fileprivate var runs = 0..<0
        fileprivate var fieldCount = 0
        fileprivate var flags: DocumentFlags = []
        fileprivate(set) var hasRevision = false
        fileprivate var hasID = false
        fileprivate var times = SuppliedTimes()
    }

    private(set) var items: ContiguousArray<BatchItem> = []
    private(set) var collections: ContiguousArray<Collection> = []
    private(set) var keys = ByteArena(capacity: 4096)
    /// The filters of the items that have one, as bytes of the request.
    private(set) var guards: ContiguousArray<UnsafeRawBufferPointer> = []
    /// Runs of bytes of the request.
    private var runs: ContiguousArray<UnsafeRawBufferPointer> = []
    /// Whether any key came from the caller.
    private var hasGivenKeys = false
    /// Whether each key lies above the one before it.
    private(set) var isAscending = true
    /// Whether two items may have one key.
    var itemsMayMeet: Bool { hasGivenKeys && !isAscending && !hasDistinctKeys }
    /// Set by a caller that has checked it.
    var hasDistinctKeys: Bool = false
    /// Each item stores its document if the key is new, and all go to one collection.
    private(set) var hasPlainDocumentsOnly: Bool = true
    /// See `BatchWriter.distrustedBatchCount`. Kept from batch to batch.
    var distrustedBatchCount: Int = 0
    /// Nothing is stored under any of the keys. Set by a caller that has checked this, or does so before the commit.
    var hasNewKeysOnly = false
    /// A delete without a condition succeeds if its document is missing.
    var toleratesMissing: Bool = false
    /// Whether an item may be the first of its collection with a vector.
    private(set) var hasUndeclaredVectors = false
    /// Dimensions of the first vectors that the batch stores in collections (by place) that have none declared.
    private(set) var firstVectors: [(collection: Int, dimensions: Int)] = []
    /// The collection that the batch creates: it is not in the catalog yet.
    private(set) var newCollection: Collection?
    /// The newest result of `place(of:)`.
    private var last: (identifier: ObjectIdentifier, place: Int)?

    mutating func begin(making newCollection: Collection? = nil) {
        self.newCollection = newCollection
        items.removeAll(keepingCapacity: items.capacity <= 4096)
        collections.removeAll(keepingCapacity: true)
        last = nil
        keys.removeAll()
        runs.removeAll(keepingCapacity: runs.capacity <= 4096)
        if !guards.isEmpty { guards = [] }
        hasGivenKeys = false
        isAscending = true
        hasDistinctKeys = false
        hasPlainDocumentsOnly = true
        hasNewKeysOnly = false
        toleratesMissing = false
        hasUndeclaredVectors = false
        firstVectors.removeAll()
    }

    /// The memory of a plan with room for `count` items, of their latches, and of their keys in the
    /// result.
    @inline(__always)
    func byteCount(forItems count: Int) -> Int {
        count * (MemoryLayout<BatchItem>.stride + MemoryLayout<Range<Int>>.stride) + 2 * keys.byteCount + 24 * runs.count
            + 32 * guards.count + (hasGivenKeys ? 24 * count : 0)
    }

    mutating func reserveCapacity(_ count: Int) {
        items.reserveCapacity(count)
        runs.reserveCapacity(count)
    }

    /// Releases memory.
    mutating func release() {
        begin()
        items = []
        runs = []
        keys.removeAll(keeping: 0)
    }

    /// The place of a collection in `collections`, to which it is added if it is missing.
    mutating func place(of collection: Collection) -> Int {
        // Compared by identifier: a reference count on an object that other threads use costs a cache miss.
        if let last, last.identifier == ObjectIdentifier(collection) { return last.place }
        let place: Int = collections.firstIndex { $0 === collection } ?? collections.count
        if place == collections.count { collections.append(collection) }
        last = (ObjectIdentifier(collection), place)
        return place
    }

    /// Adds an item and its key in the engine.
    @inline(__always)
    mutating func append(_ item: BatchItem, engineKey: UnsafeRawBufferPointer, isGenerated: Bool) {
        var item = item
        if isAscending, let last = items.last { isAscending = isBelow(self.engineKey(last), engineKey) }
        item.keyOffset = keys.append(engineKey)
        item.keyByteCount = engineKey.count
        item.hash = DocumentWorker.hash(engineKey)
        if !isGenerated { hasGivenKeys = true }
        if item.undeclaredDimensions != nil { hasUndeclaredVectors = true }
        let isPlain: Bool =
            item.operation == .create || (item.operation == .put && item.options.upserts && item.options.ifMatch == nil)
        if !isPlain || item.collection != 0 { hasPlainDocumentsOnly = false }
        items.append(item)
    }

    /// Makes `filter` the guard of the item that was appended last.
    mutating func guardLastItem(with filter: UnsafeRawBufferPointer) {
        items[items.count - 1].guardIndex = Int32(guards.count)
        guards.append(filter)
        hasPlainDocumentsOnly = false
    }

    /// Notes the parts of a document that are stored.
    @inline(__always)
    mutating func keep(_ incoming: IncomingDocument) -> KeptFields {
        let start = runs.count
        incoming.forEachRun { if $0.count > 0 { runs.append($0) } }
        return KeptFields(
            runs: start..<runs.count, fieldCount: incoming.keptFieldCount, flags: incoming.flags,
            hasRevision: incoming.hasRevision, hasID: !incoming.idValue.isEmpty, times: incoming.times)
    }

    /// Lists the runs of what `keep` noted, and returns the flags of the document.
    @inline(__always)
    func collectRuns(of item: BatchItem, into splice: inout DocumentSplice) -> DocumentFlags {
        let kept = item.kept
        splice.begin()
        for index in kept.runs { splice.append(runs[index], fieldCount: 0) }
        splice.append(.none, fieldCount: kept.fieldCount)
        return kept.flags
    }

    /// The times to store with those runs.
    @inline(__always)
    func times(of item: BatchItem, replacing old: DocumentView?) -> SuppliedTimes {
        item.kept.times.resolved(replacing: old, hasID: item.kept.hasID, item.options.timeRules)
    }

    /// Dimensions of the first vector that the batch stores in a collection.
    func firstDimensions(of collection: Int) -> Int? {
        firstVectors.first { $0.collection == collection }?.dimensions
    }

    /// Notes that an item with a vector is stored.
    mutating func noteFirstVector(_ item: BatchItem) {
        guard let dimensions = item.undeclaredDimensions, firstDimensions(of: item.collection) == nil else { return }
        firstVectors.append((item.collection, dimensions))
    }

    /// The engine's key of an item; valid until the plan changes.
    @inline(__always)
    func engineKey(_ item: BatchItem) -> UnsafeRawBufferPointer {
        keys.bytes(at: item.keyOffset, count: item.keyByteCount)
    }

    /// The hashes of the keys to latch.
    var latchedHashes: [UInt64] { items.prefix(hasGivenKeys ? .max : 1).map(\.hash) }
}
