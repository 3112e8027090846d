// The catalog entries that name collections, read from the files of a store without opening it. A
// rollback file carries them, because the new leader may drop a collection or assign its id again.
//
// Within one history an id never changes its name, so any version of an entry is valid and tables
// and log need no merging. Unreadable files are skipped: the entries only label an export.

import NexaSystem
import NexaTable
import NexaWAL

/// Values of the catalog's collection entries by collection id (docs/reference/formats/documents.md).
package struct CollectionEntries: Equatable, Sendable {
    private static let keyPrefix: [UInt8] = [0, 0, 0, 0, UInt8(ascii: "c")]

    package private(set) var values: [UInt32: [UInt8]] = [:]

    package init() {}

    /// Reads tables and log. It takes no lock, so it misses the files that a running node removes meanwhile.
    package static func read(_ layout: StoreLayout, fileSystem: any FileSystem) -> CollectionEntries {
        guard let state = try? ManifestReader.read(directory: layout.directory, fileSystem: fileSystem)?.state,
            let storeUUID = state.storeUUID
        else { return CollectionEntries() }
        var entries = CollectionEntries()
        for table in state.files.values where !(keyPrefix + [0xFF]).lexicographicallyPrecedes(table.smallestKey) {
            try? entries.addTable(at: layout.tablePath(table.number), fileSystem: fileSystem)
        }
        _ = try? LogRecovery.recover(
            directory: layout.logDirectory, fileSystem: fileSystem, storeUUID: storeUUID, evidence: state.logEvidence,
            makesDurable: false
        ) { record, payload in
            if record.header.type == .ddl { entries.add(batch: payload) }
        }
        return entries
    }

    /// Adds the entries that the payload of a log record writes.
    package mutating func add(batch payload: UnsafeRawBufferPointer) {
        var cursor = BatchCursor(payload)
        while let operation = try? cursor.next() {
            if operation.kind == .put { add(key: operation.key, value: operation.value) }
        }
    }

    private mutating func addTable(at path: String, fileSystem: any FileSystem) throws {
        let table: TableReader = try TableReader.open(path: path, fileSystem: fileSystem, cache: BlockCache(capacity: 1 << 20))
        let iterator: InternalIterator = table.makeIterator()
        try Self.keyPrefix.withUnsafeBytes { try iterator.seek($0, .max) }
        while iterator.isValid, iterator.key.starts(with: Self.keyPrefix) {
            add(key: iterator.key, value: iterator.value)
            try iterator.next()
        }
    }

    /// A tombstone has an empty value and is skipped.
    private mutating func add(key: UnsafeRawBufferPointer, value: UnsafeRawBufferPointer) {
        guard key.count == Self.keyPrefix.count + 4, key.starts(with: Self.keyPrefix), !value.isEmpty else { return }
        values[UInt32(bigEndian: key.loadUnaligned(fromByteOffset: Self.keyPrefix.count, as: UInt32.self))] = Array(value)
    }

    // MARK: - Encoding

    /// For each collection: u32 id, u32 length and the value; little-endian, in the order of the ids.
    func encoded() -> [UInt8] {
        var bytes: [UInt8] = []
        for (id, value) in values.sorted(by: { $0.key < $1.key }) {
            for number in [id, UInt32(value.count)] { withUnsafeBytes(of: number.littleEndian) { bytes += $0 } }
            bytes += value
        }
        return bytes
    }

    /// Nil if an entry is truncated.
    init?(decoding bytes: UnsafeRawBufferPointer) {
        var offset: Int = 0
        while offset < bytes.count {
            guard bytes.count - offset >= 8, let start = bytes.baseAddress else { return nil }
            let id: UInt32 = ByteOrder.loadLE(start, at: offset)
            let byteCount = Int(ByteOrder.loadLE(start, at: offset + 4, as: UInt32.self))
            offset += 8
            guard bytes.count - offset >= byteCount else { return nil }
            values[id] = Array(bytes[offset..<offset + byteCount])
            offset += byteCount
        }
    }
}
