// Translates the operations of a rollback file into the writes that clients made. Index entries,
// remembered `op_id`s and other internal keys yield nothing. Keys: docs/reference/formats/documents.md.

import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// Decodes the records of one file, in order.
struct RolledBackWrites {
    enum Write {
        /// The collection is nil if its name is unknown. `document` is nil for a delete.
        case document(CollectionName?, id: DocumentKey, document: MessagePackValue?)
        /// A change of the catalog. `name` is that of an index or a user.
        case catalog(op: String, database: String?, collection: String?, name: String?)
    }

    private static let indexBit: UInt32 = 1 << 31
    private var names: [UInt32: CollectionName]

    init(_ collections: CollectionEntries) {
        names = collections.values.compactMapValues { value in value.withUnsafeBytes { Self.collectionName(Self.map($0)) } }
    }

    /// Passes each write of a record's payload to `body`, with the operation that it came from.
    mutating func decode(_ payload: UnsafeRawBufferPointer, _ body: (Write, NexaStorage.BatchOperation) -> Void) {
        var cursor = BatchCursor(payload)
        while let operation = try? cursor.next() { learnName(operation) }
        cursor = BatchCursor(payload)
        while let operation = try? cursor.next() {
            if let write = write(operation) { body(write, operation) }
        }
    }

    /// A rolled-back record is the authority for the collections that it creates or drops.
    private mutating func learnName(_ operation: NexaStorage.BatchOperation) {
        let key: UnsafeRawBufferPointer = operation.key
        guard key.count == 9, key.starts(with: [0, 0, 0, 0, UInt8(ascii: "c")]),
            let name = Self.collectionName(Self.map(operation.kind == .put ? operation.value : operation.note))
        else { return }
        names[UInt32(bigEndian: key.loadUnaligned(fromByteOffset: 5, as: UInt32.self))] = name
    }

    private func write(_ operation: NexaStorage.BatchOperation) -> Write? {
        guard operation.kind != .rangeDelete, operation.key.count > 4 else { return nil }
        let space = UInt32(bigEndian: operation.key.loadUnaligned(as: UInt32.self))
        if space == 0 { return catalogChange(operation) }
        guard space & Self.indexBit == 0 else { return nil }
        return .document(
            names[space], id: DocumentKey(bytes: operation.key[4...]),
            document: operation.kind == .put ? EntryText.value(operation.value) : Optional.none)
    }

    /// Never includes the value of an entry: that of a user holds password hashes.
    private func catalogChange(_ operation: NexaStorage.BatchOperation) -> Write? {
        let verb: String = operation.kind == .put ? "put" : "drop"
        let key = String(decoding: operation.key[5...], as: UTF8.self)
        let entry: MessagePackValue? = Self.map(operation.kind == .put ? operation.value : operation.note)
        switch Unicode.Scalar(operation.key[4]) {
        case "d": return .catalog(op: verb + "_database", database: key, collection: nil, name: nil)
        case "u": return .catalog(op: verb + "_user", database: nil, collection: nil, name: key)
        case "c":
            let name: CollectionName? = Self.collectionName(entry)
            return .catalog(op: verb + "_collection", database: name?.database, collection: name?.collection, name: nil)
        case "i", "v":
            let owner: CollectionName? = entry?["collection"]?.intValue.flatMap { names[UInt32(truncatingIfNeeded: $0)] }
            return .catalog(
                op: verb + "_index", database: owner?.database, collection: owner?.collection, name: entry?["name"]?.stringValue)
        default: return nil
        }
    }

    private static func map(_ bytes: UnsafeRawBufferPointer) -> MessagePackValue? { try? MessagePackValue(decoding: bytes) }

    private static func collectionName(_ entry: MessagePackValue?) -> CollectionName? {
        guard let database = entry?["database"]?.stringValue, let name = entry?["name"]?.stringValue else { return nil }
        return CollectionName(database: database, collection: name)
    }
}
