import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaTable
import NexaWire
import Synchronization

/// A secondary index: its definition, of which only the TTL can change, and its state.
///
/// Every write after the record that creates the index maintains its entries. `IndexBuild` adds the entries of older documents.
/// Invariant: what writers read of an index changes under all key latches; only the position of the build changes under the
/// latches of the documents that it passes.
package final class Index: Sendable {
    package let header: IndexHeader
    /// `header.id`, which is in the key of every entry.
    package let id: UInt32
    /// As it was created or loaded. `expireAfter` has the current TTL.
    package let definition: IndexDefinition
    /// The position of the record that created the index: all later writes have maintained its entries.
    package let start: LSN
    /// `definition.filter`, compiled.
    let filter: CompiledFilter?
    /// What `filter` implies for the values of the documents that have entries.
    package let filterBounds: FilterBounds?

    private let lock = NexaLock()
    nonisolated(unsafe) private var current: IndexState  // guarded by `lock`
    /// The key of the last document that the build has passed, and the leadership in which this was noted. Guarded by `lock`.
    nonisolated(unsafe) private var passed: (key: [UInt8]?, epoch: Epoch)?
    nonisolated(unsafe) private var currentExpireAfter: Int64?  // guarded by `lock`
    private let usable: Atomic<LSN>
    /// The notes that this node has committed, as bits, and above them the leadership in which it did. Within that leadership
    /// they need not be written again.
    private let notes = Atomic<UInt64>(0)
    /// `IndexFacts` of the position that was asked for last: position << `IndexFacts.bitCount` | facts.
    let lastFacts = Atomic<UInt64>(0)
    package let plans = PlanCache()
    /// The planner has found many arrays in the first field, and assumes them for so many more plans.
    package let assumedArrayCount = Atomic<Int>(0)
    package let fanOut: FanOut

    /// `lsn` is that of the catalog entry with this state.
    package init(_ header: IndexHeader, _ definition: IndexDefinition, _ state: IndexState, at lsn: LSN) throws(DocumentError) {
        self.header = header
        id = header.id
        self.definition = definition
        (start, fanOut) = (lsn, FanOut(indexID: header.id))
        filter = try definition.compileFilter()
        filterBounds = filter?.bounds(keepsBranches: true)
        current = state
        currentExpireAfter = definition.expireAfter
        usable = Atomic(state == .ready ? lsn : .max)
    }

    package var state: IndexState { lock.withLock { current } }

    package var expireAfter: Int64? { lock.withLock { currentExpireAfter } }
    package var currentDefinition: IndexDefinition { definition.with(expireAfter: expireAfter) }

    /// Takes effect with the next `Collection.setIndexes`.
    func setExpireAfter(_ seconds: Int64?) { lock.withLock { currentExpireAfter = seconds } }

    /// A query that reads this position or a later one finds all entries. `max` while the index is not ready.
    package var usableFrom: LSN { usable.load(ordering: .acquiring) }

    func setState(_ state: IndexState, at lsn: LSN) {
        lock.withLock {
            assert(current == .building, "only a build changes the state")
            current = state
        }
        usable.store(state == .ready ? lsn : .max, ordering: .releasing)
    }

    // MARK: Building

    /// Notes that the build has written the entries of all documents up to this key. Of the documents after it, only those have
    /// entries that were written after the index was created.
    package func pass(through key: [UInt8]?, in epoch: Epoch) { lock.withLock { passed = (key, epoch) } }

    /// Whether the index has the entries of a stored document. Asked under the document's latch, with a reader of the newest
    /// state.
    @inline(__always)
    func hasEntries(of document: DocumentView, _ reader: Reader, in epoch: Epoch) throws(DocumentError) -> Bool {
        // The index is ready, or the document was written after the index was created.
        if usableFrom != .max || document.lsn > start { return true }
        return try hasPassed(document.key, reader, epoch)
    }

    @inline(never)
    private func hasPassed(_ key: UnsafeRawBufferPointer, _ reader: Reader, _ epoch: Epoch) throws(DocumentError) -> Bool {
        func isPassed(_ last: [UInt8]?) -> Bool { last.map { $0.withUnsafeBytes { !isBelow($0, key) } } ?? false }
        if let known = lock.withLock({ passed?.epoch == epoch ? isPassed(passed?.key) : nil }) { return known }
        // In this leadership no position was noted yet. An earlier run of the node, or another leader, may have stored one.
        let noted = try note(.position, reader, at: .max)
        return lock.withLock {
            // The build may have noted a newer position meanwhile.
            if passed?.epoch != epoch { passed = (noted, epoch) }
            return isPassed(passed?.key)
        }
    }

    package func hasNoted(_ note: IndexNote, in epoch: Epoch) -> Bool {
        let known = notes.load(ordering: .relaxed)
        return known >> 8 == epoch && known & UInt64(note.rawValue) != 0
    }

    package func didNote(_ note: IndexNote, in epoch: Epoch) {
        let known = notes.load(ordering: .relaxed)
        // If another thread notes something at the same time, one of the two may be lost here. It is only written once more then.
        notes.store(epoch << 8 | UInt64(note.rawValue) | (known >> 8 == epoch ? known & 0xFF : 0), ordering: .relaxed)
    }
}
