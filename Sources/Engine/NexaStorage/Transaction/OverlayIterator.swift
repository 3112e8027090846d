import CSupport
import NexaSystem
import NexaWorkspace

/// Merges a transaction's own writes into the entries of its snapshot. It yields one entry per key.
/// That may be a delete, so the `UserIterator` above it can seek past runs of them.
final class OverlayIterator: InternalIterator {
    private let base: UserIterator
    private let view: TransactionView
    private var own: WriteSet.Entry?
    /// Which of the two stand at the current key.
    private var current: (isOwn: Bool, isBase: Bool) = (false, false)

    init(_ base: UserIterator, _ view: TransactionView) {
        self.base = base
        self.view = view
        super.init()
    }

    override func seekToFirst() throws(StorageError) { try seek(UnsafeRawBufferPointer(start: nil, count: 0), .max) }

    override func seek(_ key: UnsafeRawBufferPointer, _ lsn: LSN) throws(StorageError) {
        entry.pointee.valid = false
        own = view.workspace.writes.first(from: key, at: view.version)
        try base.seek(to: key)
        current = (false, false)
        try next()
    }

    override func seek(below key: UnsafeRawBufferPointer) throws(StorageError) {
        entry.pointee.valid = false
        own = view.workspace.writes.last(below: key, at: view.version)
        try base.seek(below: key)
        current = (false, false)
        try prev()
    }

    override func next() throws(StorageError) { try step(isReverse: false) }
    override func prev() throws(StorageError) { try step(isReverse: true) }

    private func step(isReverse: Bool) throws(StorageError) {
        entry.pointee.valid = false
        let writes: WriteSet = view.workspace.writes
        if current.isBase { if isReverse { try base.prev() } else { try base.next() } }
        if current.isOwn {
            own = isReverse ? writes.last(below: own!.key, at: view.version) : writes.next(after: own!, at: view.version)
        }
        let order: Int = own.map { base.isValid ? Int(compareKeys($0.key, base.key)) * (isReverse ? -1 : 1) : -1 } ?? 1
        current = (order <= 0, order >= 0 && base.isValid)
        guard current.isOwn || current.isBase else { return }
        let (key, value, lsn): (UnsafeRawBufferPointer, UnsafeRawBufferPointer, LSN) =
            current.isOwn ? (own!.key, own!.value, 0) : (base.key, base.value, base.lsn)
        entry.pointee = nexa_entry(
            key: key.bytePointer, value: value.bytePointer, key_len: UInt32(key.count), value_len: UInt32(value.count), lsn: lsn,
            kind: (current.isOwn && own!.isDelete ? OpKind.delete : .put).rawValue, valid: true)
    }
}
