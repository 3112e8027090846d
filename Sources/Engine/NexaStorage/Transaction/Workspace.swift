import NexaSystem
import NexaWorkspace

/// The private workspace of an optimistic transaction (Kung and Robinson, 1981): a snapshot, the
/// writes buffered over it, and what was read from it. A `Reader` with a `TransactionView` reads
/// through it; nothing else in the engine knows of it until `Validation`.
///
/// `@unchecked Sendable`: one statement at a time calls `apply` and `view`.
package final class Workspace: @unchecked Sendable {
    package let snapshot: Snapshot
    /// The time at which it began, in microseconds since 1970.
    package let microseconds: Int64
    package let writes = WriteSet()
    /// Nil for a read-only transaction, which is never validated.
    package let reads: ReadSet?
    /// False for a key that only influences how a result is found.
    fileprivate let isValidated: @Sendable (UnsafeRawBufferPointer) -> Bool
    private var version: WriteSet.Version = 0
    private var deleteCount = 0
    /// Nil until it has deleted enough keys for a scan to report a run of them.
    private var emptyRanges: EmptyRanges?

    /// All writes up to the snapshot's LSN must be applied.
    package init(
        _ snapshot: Snapshot, microseconds: Int64, reads: ReadSet?,
        isValidated: @escaping @Sendable (UnsafeRawBufferPointer) -> Bool
    ) {
        (self.snapshot, self.microseconds, self.reads, self.isValidated) = (snapshot, microseconds, reads, isValidated)
    }

    package var hasWrites: Bool { version > 0 }

    /// The state as of now, which later writes of the transaction do not change.
    package var view: TransactionView { TransactionView(workspace: self, version: version, emptyRanges: emptyRanges) }
    /// Always the newest state.
    package var latest: TransactionView { TransactionView(workspace: self, version: .max, emptyRanges: nil) }

    /// Buffers the puts and deletes of `batch`.
    package func apply(_ batch: WriteBatch) {
        invariant(batch.rangeDeleteCount == 0, "a transaction deletes no range")
        guard batch.count > 0 else { return }
        invariant(reads != nil, "a read-only transaction buffers no write")
        version += 1
        var cursor = BatchCursor(batch.bytes)
        while let operation = try! cursor.next() {
            writes.insert(
                operation.key, value: operation.kind == .put ? operation.value : nil, note: operation.note, version: version)
            if operation.kind == .delete { deleteCount += 1 }
        }
        if emptyRanges == nil, deleteCount >= DeletedRuns.reportedCostMin { emptyRanges = EmptyRanges() }
        emptyRanges?.didBuffer(batch.bytes, at: LSN(version))
    }
}

/// A transaction's snapshot with its own writes up to one version. Those have the LSN 0.
package struct TransactionView: Sendable {
    package let workspace: Workspace
    let version: WriteSet.Version
    let emptyRanges: EmptyRanges?

    var lsn: LSN { workspace.snapshot.lsn }

    /// The transaction's own write of `key`. If there is none, the key is recorded as read.
    func find(_ key: UnsafeRawBufferPointer) -> MemTableLookup {
        if let entry = workspace.writes.first(from: key, at: version), compareKeys(entry.key, key) == 0 {
            return entry.isDelete ? .deleted(0) : .value(entry.value, 0)
        }
        if workspace.isValidated(key) { workspace.reads?.add(key) }
        return .absent
    }

    func hasWrites(from lower: UnsafeRawBufferPointer, below upper: UnsafeRawBufferPointer) -> Bool {
        workspace.writes.first(from: lower, at: version).map { compareKeys($0.key, upper) < 0 } ?? false
    }
}
