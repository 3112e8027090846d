import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// The next few documents of a `CollectionScan`, reduced to the fields that the request reads.
///
///     iterator ─ copy ─► staged documents ─ nexa_select ─► short rows ─► filter, stages
///
/// The fields of several documents are found six times faster together than one by one: see
/// nexa_select.c. The documents are copied because the iterator holds one block at a time. One is
/// staged for each row that the caller passes, so the cache misses overlap with the work on the rows.
///
/// It has no current row only if no document is left. It takes up to 90 KiB, and is freed when the
/// scan is parked. Confined to one thread at a time.
final class DocumentBatch: SourceDocuments {
    private struct Entry: BitwiseCopyable {
        var key: UnsafeRawBufferPointer
        var lsn: LSN
        var flags: DocumentFlags.RawValue
    }

    private struct Rows: BitwiseCopyable {
        let entries: UnsafeMutablePointer<Entry> = .allocate(capacity: countMax)
        let maps: UnsafeMutablePointer<nexa_bytes> = .allocate(capacity: countMax)
        let keys: UnsafeMutableRawPointer = .allocate(byteCount: keysByteCountMax, alignment: 16)
        var count = 0
        var keysByteCount = 0

        func deallocate() {
            entries.deallocate()
            maps.deallocate()
            keys.deallocate()
        }
    }

    /// A larger document is neither copied nor reduced: it is a batch of its own.
    static var documentByteCountMax: Int { 4 << 10 }
    private static var byteCountMax: Int { 32 << 10 }
    private static var keysByteCountMax: Int { 4 << 10 }
    private static var countMax: Int { Int(NEXA_SELECT_MAPS_MAX) }

    /// At the document after the staged ones.
    private let documents: EngineIterator
    private let isBackward: Bool
    private var selection: FieldSelection
    private var current = Rows()
    private var staged = Rows()
    private var position = 0
    /// The staged documents.
    private let copies: UnsafeMutableRawPointer = .allocate(byteCount: byteCountMax, alignment: 64)
    private var copiedByteCount = 0
    /// The only row is the iterator's own document.
    private var isBorrowed = false

    /// Call `load` next.
    init(_ documents: EngineIterator, isBackward: Bool, fields: [[UInt8]]) {
        (self.documents, self.isBackward) = (documents, isBackward)
        selection = FieldSelection(known: fields)
    }

    deinit {
        current.deallocate()
        staged.deallocate()
        copies.deallocate()
    }

    @inline(__always) var isValid: Bool { position < current.count }
    /// The engine's key.
    @inline(__always) var key: UnsafeRawBufferPointer { current.entries[position].key }
    @inline(__always) var documentKey: UnsafeRawBufferPointer { DocumentWorker.documentKey(key) }
    @inline(__always) var byteCount: Int { current.maps[position].len }
    @inline(__always) var isSkipped: Bool { false }
    @inline(__always) func takeWork() -> Int { 0 }

    @inline(__always) var document: DocumentView? {
        let (entry, map) = (current.entries[position], current.maps[position])
        guard map.len > 0 else { return nil }
        return DocumentView(
            key: documentKey, bytes: ValueBytes(start: map.ptr, count: map.len), flags: DocumentFlags(rawValue: entry.flags),
            lsn: entry.lsn)
    }

    @inline(__always)
    func advance() throws(DocumentError) {
        position &+= 1
        if isValid { try stage() } else { try load() }
    }

    /// Makes the next documents the current rows.
    func load() throws(DocumentError) {
        if exchange(&isBorrowed, with: false) { try step() }
        while try stage() {}
        if staged.count == 0, documents.isValid {
            add(key: documents.key, value: documents.value)
            isBorrowed = true
        } else {
            selection.apply(to: staged.maps, count: staged.count, byteCount: copiedByteCount)
            // A document that was not reduced is damaged.
            let copied = UnsafeRawPointer(copies)...UnsafeRawPointer(copies + copiedByteCount)
            for place in 0..<staged.count where copied.contains(staged.maps[place].ptr) { staged.maps[place].len = 0 }
        }
        swap(&current, &staged)
        (position, staged.count, staged.keysByteCount, copiedByteCount) = (0, 0, 0, 0)
    }

    /// Copies the iterator's document and passes it. False: there is none, or it does not fit.
    @discardableResult
    private func stage() throws(DocumentError) -> Bool {
        guard staged.count < Self.countMax, documents.isValid else { return false }
        let (key, value) = (documents.key, documents.value)
        guard value.count > 0, value.count <= min(Self.documentByteCountMax, Self.byteCountMax &- copiedByteCount),
            key.count <= Self.keysByteCountMax &- staged.keysByteCount
        else { return false }
        add(
            key: Self.copy(key, to: staged.keys, at: &staged.keysByteCount),
            value: Self.copy(value, to: copies, at: &copiedByteCount))
        try step()
        return true
    }

    @inline(__always)
    private func add(key: UnsafeRawBufferPointer, value: UnsafeRawBufferPointer) {
        staged.entries[staged.count] = Entry(key: key, lsn: documents.lsn, flags: value.first ?? 0)
        staged.maps[staged.count] = nexa_bytes(ptr: value.bytePointer?.advanced(by: 1), len: max(0, value.count &- 1))
        staged.count &+= 1
    }

    @inline(__always)
    private func step() throws(DocumentError) {
        do { if isBackward { try documents.prev() } else { try documents.next() } } catch { throw DocumentError(error) }
    }

    @inline(__always)
    private static func copy(_ bytes: UnsafeRawBufferPointer, to buffer: UnsafeMutableRawPointer, at used: inout Int)
        -> UnsafeRawBufferPointer
    {
        let start = buffer + used
        start.copyMemory(from: bytes.baseAddress!, byteCount: bytes.count)
        used &+= bytes.count
        return UnsafeRawBufferPointer(start: start, count: bytes.count)
    }
}

/// A `CollectionScan` that has `fields`, read through its batch.
struct BatchedScan: DocumentSource {
    private let scan: CollectionScan

    init(_ scan: CollectionScan) { self.scan = scan }

    var lsn: LSN { scan.lsn }

    func park() { scan.park() }

    func seek() throws(DocumentError) -> DocumentBatch? { try scan.seekBatch() }

    @inline(__always)
    func advance(_ documents: DocumentBatch) throws(DocumentError) { try documents.advance() }
}
