import NexaStorage
import NexaSystem

extension KeySpace {
    /// Whether a batch is refused when the disk is low on space: it stores a document, or builds
    /// an index. Catalog entries, and the index entries that a delete adds, do not count.
    @Sendable static func addsData(_ payload: UnsafeRawBufferPointer) -> Bool {
        var (putsEntry, deletesDocument) = (false, false)
        var cursor = BatchCursor(payload)
        while let operation = try? cursor.next() {
            guard let id = id(of: operation.key), id != catalogID else { continue }
            switch (operation.kind, isIndex: id & indexBit != 0) {
            case (.put, isIndex: false): return true
            case (.put, isIndex: true): putsEntry = true
            case (_, isIndex: false): deletesDocument = true
            case (_, isIndex: true): break
            }
        }
        return putsEntry && !deletesDocument
    }
}
