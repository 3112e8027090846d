import CSupport
import NexaSystem
import NexaTable

/// The lookups of a `MultiGet` whose blocks the cache does not admit. The blocks are read from the
/// page cache as one batch, and only the values are kept. A lookup that fails in any way gets no
/// result, so `Reader.get` repeats it and reports the error. Confined to one thread at a time.
final class BypassedLookups {
    private struct Lookup {
        let place: Int
        let key: UnsafeRawBufferPointer
        /// The view of the `MultiGet` keeps it.
        let table: Unmanaged<TableReader>
        let ordinal: Int
        let block: BlockHandle
        var entry = nexa_entry()
        /// In `values`.
        var valueOffset = 0
    }

    private var lookups: [Lookup] = []
    private var values = UnsafeMutableRawBufferPointer(start: nil, count: 0)

    init() { lookups.reserveCapacity(MultiGet.countMax) }

    deinit { values.deallocate() }

    /// Records the miss of a block, and takes the lookup unless the cache admits the block.
    func add(_ key: UnsafeRawBufferPointer, place: Int, in table: Unmanaged<TableReader>, ordinal: Int) {
        guard let block = table._withUnsafeGuaranteedRef({ $0.bypassedBlock(ordinal) }) else { return }
        lookups.append(Lookup(place: place, key: key, table: table, ordinal: ordinal, block: block))
    }

    /// Calls `decide` with the place and result of each lookup that finds its key. The values are
    /// valid as long as this object. To be called once.
    func run(_ store: TableStore, at lsn: LSN, decide: (Int, MultiGet.Result) -> Void) {
        guard !lookups.isEmpty else { return }
        let stored = UnsafeMutableRawPointer.allocate(
            byteCount: lookups.reduce(0) { $0 + Int($1.block.byteCount) }, alignment: 16)
        defer { stored.deallocate() }
        var next = stored
        let reads = lookups.map { lookup in
            let buffer = UnsafeMutableRawBufferPointer(start: next, count: Int(lookup.block.byteCount))
            next += buffer.count
            return FileRead(lookup.table._withUnsafeGuaranteedRef { $0.file }, into: buffer, at: lookup.block.offset)
        }
        var pin = BlockPin()
        var (end, foundCount) = (0, 0)
        store.fileSystem.readCached(reads) { number, isComplete in
            // A lookup that fails here is repeated through the block cache, which throws the error.
            guard isComplete else { return }
            let (lookup, bytes) = (lookups[number], UnsafeRawBufferPointer(reads[number].buffer))
            let entry = lookup.table._withUnsafeGuaranteedRef {
                try? $0.get(lookup.key, at: lsn, in: bytes, lookup.ordinal, offset: lookup.block.offset, pin: &pin)
            }
            guard let entry, entry.valid, entry.value_len <= BlockPin.decodedByteCountMax else { return }
            (lookups[number].entry, lookups[number].valueOffset) = (entry, end)
            copy(UnsafeRawBufferPointer(start: entry.value, count: Int(entry.value_len)), to: &end)
        }
        for lookup in lookups where lookup.entry.valid {
            let bytes = UnsafeRawBufferPointer(
                start: values.baseAddress! + lookup.valueOffset, count: Int(lookup.entry.value_len))
            let isDeleted = lookup.entry.kind == OpKind.delete.rawValue
            decide(lookup.place, isDeleted ? .deleted : .value(StoredValue(bytes: bytes, lsn: lookup.entry.lsn)))
            foundCount += 1
        }
        store.cache.countMisses(foundCount)
    }

    private func copy(_ value: UnsafeRawBufferPointer, to end: inout Int) {
        if end + value.count >= values.count {
            let larger = UnsafeMutableRawBufferPointer.allocate(
                byteCount: max(16 << 10, (end + value.count) * 3 / 2), alignment: 16)
            larger.copyMemory(from: UnsafeRawBufferPointer(rebasing: values[..<end]))
            exchange(&values, with: larger).deallocate()
        }
        UnsafeMutableRawBufferPointer(rebasing: values[end...]).copyMemory(from: value)
        end += value.count
    }
}
