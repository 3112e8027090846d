import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem

/// The documents whose keys a filter names or an index returns, in key order, at one snapshot.
/// Each is a point look-up, so Bloom filters apply, and the blocks of the next ones are read
/// together. Confined to one thread at a time.
final class KeyScan: DocumentSource, StoredDocuments {
    /// For `StepClock`: enough to make it read the time.
    private static let searchWork: Int = 256 << 10

    let snapshot: Snapshot
    private let engine: Engine
    private let reader: Reader
    private let collectionID: UInt32
    /// Sorted and distinct.
    private let keys: [[UInt8]]
    /// Supplies the keys instead of `keys`; nil once it has no more.
    private var stream: (keys: any KeyStream, upper: [UInt8]?)?
    /// The keys that `stream` has returned.
    private(set) var entryCount: Int = 0
    private var work: Int = 0
    /// No more documents are read ahead until it is known that some of these do not match.
    private let wantedCount: Int
    /// The engine's keys for a part of `keys`, from `windowStart` on.
    private var window = DocumentKeys()
    private var windowStart: Int = 0
    private var place: Int = 0
    /// The documents from `groupStart` on, as far as they are in memory.
    private var group = MultiGet()
    private var groupStart: Int = 0
    private var document: StoredValue?

    /// From here on only the scan uses the reader. `count`: how many documents are wanted; nil: all.
    init(_ engine: Engine, _ snapshot: Snapshot, _ reader: Reader, _ collection: Collection, keys: [[UInt8]], count: Int?) {
        self.engine = engine
        self.snapshot = snapshot
        self.reader = reader
        self.keys = keys
        collectionID = collection.id
        wantedCount = count ?? .max
    }

    convenience init(
        _ engine: Engine, _ snapshot: Snapshot, _ reader: Reader, _ collection: Collection, _ path: any KeyAccessPath,
        in range: KeyRange, count: Int?
    ) {
        self.init(engine, snapshot, reader, collection, keys: [], count: count)
        stream = (path.keys(from: range.lower ?? []), range.upper)
    }

    private var windowEnd: Int { windowStart + window.count }

    var lsn: LSN { document?.lsn ?? snapshot.lsn }
    var isValid: Bool { place < keys.count || place < windowEnd || stream != nil }
    var isSkipped: Bool { document == nil }
    var documentKey: UnsafeRawBufferPointer { DocumentWorker.documentKey(window[place - windowStart]) }
    var value: UnsafeRawBufferPointer { document?.bytes ?? .none }

    func takeWork() -> Int {
        defer { work = 0 }
        return work
    }

    func seek() throws(DocumentError) -> KeyScan? {
        if document == nil { try load() }
        return isValid ? self : nil
    }

    func advance(_: KeyScan) throws(DocumentError) {
        if place < windowEnd { place += 1 }
        try load()
    }

    func park() {
        document = nil
        group.removeAll()
        reader.release()
        stream?.keys.park()
    }

    /// Adds the stream's keys to `count` without reading documents. Returns whether it is done.
    func countKeys(into count: inout Int, _ clock: inout StepClock, _ context: WorkContext) throws(DocumentError) -> Bool {
        while stream != nil {
            if try nextKey() != nil { count += 1 }
            if try clock.isTimeUp(after: takeWork(), context) { return false }
        }
        return true
    }

    /// Nil at the end, and when the search has worked for a while without finding a key.
    private func nextKey() throws(DocumentError) -> UnsafeRawBufferPointer? {
        guard let stream else { return nil }
        switch try stream.keys.next() {
        case .key(let key) where stream.upper?.withUnsafeBytes({ isBelow(key, $0) }) ?? true:
            entryCount += 1
            return key
        case .working: work = Self.searchWork
        case .key, .done: self.stream = nil
        }
        return nil
    }

    private func load() throws(DocumentError) {
        document = nil
        guard isValid else { return }
        if place == windowEnd { try fillWindow() }
        guard place < windowEnd else { return }
        let first: Int = place - windowStart
        // A `MultiGet` reads only the engine's own state.
        let isGrouped: Bool = snapshot.transaction == nil
        if isGrouped, place >= groupStart + group.count {
            groupStart = place
            group.lookUp(min(window.count - first, MultiGet.countMax), in: engine, at: snapshot.lsn) { window[first + $0] }
        }
        switch isGrouped ? group[place - groupStart] : .undecided {
        case .value(let found):
            document = found
            return
        case .deleted: return
        case .undecided: break
        }
        let key: UnsafeRawBufferPointer = window[first]
        do throws(StorageError) {
            document = try reader.get(key, hash: DocumentWorker.hash(key), at: snapshot.lsn) {
                engine.loadBlocks(window.count - first, at: snapshot.lsn) { window[first + $0] }
            }
        } catch { throw DocumentError(error) }
    }

    private func fillWindow() throws(DocumentError) {
        window.removeAll()
        windowStart = place
        let countMax: Int = min(BlockBatch.countMax, place < wantedCount ? wantedCount - place : .max)
        guard stream == nil else {
            while window.count < countMax, !window.isFull, let key = try nextKey() { window.append(key, in: collectionID) }
            return
        }
        let count: Int = min(keys.count - place, countMax)
        window.reserveCapacity(count)
        for key: [UInt8] in keys[place..<place + count] {
            key.withUnsafeBytes { window.append($0, in: collectionID) }
            if window.isFull { break }
        }
    }
}
