import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaWire

/// Restores a stored value from an index entry, with `_id` and the fields that a query reads.
/// Confined to one thread at a time.
final class CoveredFields {
    /// `NEXA_INDEX_FIELDS_MAX` for each run.
    private let fields: UnsafeMutableBufferPointer<nexa_restored_field>
    private var fieldCounts: ContiguousArray<Int> = []
    /// Owns the names of `fields`.
    private var names: [UnsafeMutableRawBufferPointer] = []
    /// The most by which the restored fields are longer than an entry's values.
    private var growth = 0
    private let output = OutputBytes(capacity: 256)

    private static let stride = Int(NEXA_INDEX_FIELDS_MAX)

    /// The path of each run has `covered` fields.
    init(_ runs: [IndexRun]) {
        fields = .allocate(capacity: Self.stride * runs.count)
        fields.initialize(repeating: nexa_restored_field())
        for (place, run) in runs.enumerated() {
            let (keys, covered) = (run.index.keys, run.path.covered!)
            fieldCounts.append(keys.indices.last(where: covered.contains).map { $0 + 1 } ?? 0)
            let isRepeated = place > 0 && runs[place - 1].index.index === run.index.index
            for (field, key) in keys.enumerated() {
                fields[place * Self.stride + field] =
                    isRepeated ? fields[(place - 1) * Self.stride + field] : describe(key, isWanted: covered.contains(field))
            }
        }
    }

    deinit {
        fields.deallocate()
        for name in names { name.deallocate() }
    }

    private func describe(_ key: SortSpec.Key, isWanted: Bool) -> nexa_restored_field {
        guard isWanted else { return nexa_restored_field(name: nil, name_len: 0, descending: key.isDescending) }
        output.removeAll(keepingCapacity: true)
        key.path.text.withUnsafeBytes { output.writeString(bytes: $0) }
        let name = UnsafeMutableRawBufferPointer.allocate(byteCount: output.byteCount, alignment: 1)
        name.copyMemory(from: output.bytes)
        names.append(name)
        growth += name.count + Int(NEXA_INDEX_GROWTH_MAX)
        return nexa_restored_field(
            name: name.baseAddress?.assumingMemoryBound(to: UInt8.self), name_len: name.count, descending: key.isDescending)
    }

    /// Of the batch's current entry, which comes from this run; valid until the next call. Nil: the
    /// document has to be fetched.
    func restore(_ batch: borrowing IndexBatch, run: Int) -> UnsafeRawBufferPointer? {
        guard let types = batch.types else { return nil }
        let (values, output) = (batch.values, output)
        output.removeAll(keepingCapacity: true)
        output.appendU8(types.flags.rawValue)
        output.appendU8(0)
        output.writeString("_id")
        output.writeID(key: DocumentWorker.documentKey(batch.documentKey))
        var (count, isRestored) = (1, false)
        output.append(atMost: values.count + growth) { start in
            let end = nexa_index_restore(
                values.baseAddress, values.count, types.fields, fields.baseAddress! + run * Self.stride, fieldCounts[run],
                start.assumingMemoryBound(to: UInt8.self), &count)
            isRestored = end != nil
            return UnsafeMutableRawPointer(end) ?? start
        }
        output.storeBE(0x80 | UInt8(count), at: 1)
        return isRestored ? output.bytes : nil
    }
}
