import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaWire

/// Maintains an IVF index when a document changes. Confined to one thread.
///
///     partition of the old vector ──► a tombstone, unless the new vector is in the same partition
///     partition of the new vector ──► its code
///
/// Both partitions are computed from the vectors alone, so these are blind writes. Nothing is
/// written if the vector's bytes are unchanged.
final class VectorChanges: IndexWriter {
    private let budget: WriteBudget
    private let old = IndexedVector()
    private let new = IndexedVector()
    private let buffer = VectorBuffer()
    /// For centroids that are not loaded yet.
    private let reader: Reader

    init(_ store: DocumentStore, _ budget: WriteBudget) {
        reader = store.engine.makeReader()
        self.budget = budget
    }

    /// Rejects an invalid vector (`InvalidVectors.swift`), unless the replaced document has it too.
    func check(
        _ document: UnsafeRawBufferPointer, replacing replaced: UnsafeRawBufferPointer?, in index: any CatalogIndex,
        of collection: Collection
    ) throws(DocumentError) {
        let index = unsafeDowncast(index as AnyObject, to: VectorIndex.self)
        let path = index.definition.path
        guard let value = path.find(in: document) else { return }
        if let replaced, let before = path.find(in: replaced), areEqual(before, value) { return }
        let verdict = VectorField.judge(value, buffer)
        // The collection's declared dimensions take precedence, and are checked already.
        if index.definition.isOnDefaultField, collection.vectorDimensions != nil, verdict != .malformed { return }
        try collection.checkIndexed(verdict, at: path)
    }

    func put(
        _ document: UnsafeRawBufferPointer, _ key: UnsafeRawBufferPointer, replacing replaced: UnsafeRawBufferPointer?,
        in index: any CatalogIndex, writes: Bool, to batch: WriteBatch
    ) throws(DocumentError) {
        let index = unsafeDowncast(index as AnyObject, to: VectorIndex.self)
        guard writes, index.hasPartitions else { return }
        try budget.spend(64)
        defer { reader.release() }
        let path = index.definition.path
        let oldValue = replaced.flatMap { path.find(in: $0) } ?? .none
        let newValue = document.isEmpty ? .none : path.find(in: document) ?? .none
        if areEqual(oldValue, newValue) { return }
        // `document` points into the batch, whose bytes move when it grows.
        old.gather(oldValue, index.definition)
        new.gather(newValue, index.definition)
        guard old.isVector || new.isVector else { return }
        for partitions in index.maintained {
            let table = try partitions.centroids(reader)
            let oldPartition = old.partition(in: table)
            let newPartition = new.partition(in: table)
            if let oldPartition, oldPartition != newPartition {
                IVFEntry.remove(key, in: oldPartition, partitions.id, from: batch)
            }
            if let sizes = partitions.sizes { count(oldPartition, newPartition, table, sizes) }
            if let newPartition { IVFEntry.put(new.prepared, table, of: key, in: newPartition, partitions.id, to: batch) }
        }
    }
}

extension VectorChanges {
    /// Counted before the commit, which may fail: these numbers need not be exact.
    private func count(_ old: UInt32?, _ new: UInt32?, _ table: CentroidTable, _ sizes: PartitionSizes) {
        if let old, old != new { sizes.change(at: table.place(of: old) ?? table.partitionCount, vectors: -1, entries: 1) }
        if let new {
            sizes.change(at: table.place(of: new) ?? table.partitionCount, vectors: old == new ? 0 : 1, entries: 1)
        }
    }
}

/// A document's vector for one index, if it has one. Reusable.
package final class IndexedVector {
    package private(set) var isVector = false
    package let prepared = PreparedVector()
    private let buffer = VectorBuffer()

    package init() {}

    package var floats: UnsafePointer<Float> { UnsafePointer(buffer.floats) }

    /// Extracts the vector from the value of the indexed field. There is none if the value is not a
    /// vector or has other dimensions.
    package func gather(_ value: UnsafeRawBufferPointer, _ definition: VectorIndexDefinition) {
        isVector =
            !value.isEmpty && nexa_vector_dimensions(value.baseAddress, value.count) == definition.dimensions
            && buffer.gather(value, dimensions: definition.dimensions) == NEXA_VECTOR_OK
    }

    /// Returns the vector's partition and leaves the vector in `prepared`; nil if there is no
    /// vector.
    package func partition(in table: CentroidTable) -> UInt32? {
        guard isVector else { return nil }
        return table.prepare(buffer.floats, into: prepared) ? table.partition(of: prepared) : CentroidTable.outside
    }
}
