import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// How far the target of a move has come. The target stores it after the writes that it describes,
/// so any mover can resume from it.
///
/// The copy is fuzzy: each chunk of a collection is read at its own LSN, and the WAL is replayed from
/// before the first. Records hold whole documents, so the copy equals the source at `position` once
/// that has passed `consistentLSN`.
///
///     key     [0 0 0 0] 83 [database]
package struct MoveProgress: Equatable, Sendable {
    /// Collections to go through, and the last key that is done in the first.
    package struct Queue: Equatable, Sendable {
        package var names: [String] = []
        package var key: [UInt8] = []

        /// `next` is nil at the end of a collection.
        package mutating func advance(to next: [UInt8]?) {
            if next == nil { names.removeFirst() }
            key = next ?? []
        }

        /// Keeps the collections in `kept`, and appends `added`.
        mutating func update(keeping kept: Set<String>, adding added: [String]) {
            if let first = names.first, !kept.contains(first) { key = [] }
            names = names.filter(kept.contains) + added
        }

        fileprivate var value: MessagePackValue { ["names": .array(names.map { .string($0) }), "key": .binary(key)] }
    }

    /// In the source's WAL.
    package var position: StreamPosition
    /// The entries that are done of the next record, if that is larger than a chunk.
    package var offset: UInt64 = 0
    package var consistentLSN: LSN = 0
    package var uncopied = Queue()
    package var unverified = Queue()
    package var copiedCount: UInt64 = 0

    package init(at position: StreamPosition) { self.position = position }

    package var lsn: LSN { position.log.record.lsn }
    package var isConsistent: Bool { uncopied.names.isEmpty && offset == 0 && lsn >= consistentLSN }

    package var value: MessagePackValue {
        [
            "position": position.token, "offset": .uint(offset), "consistent": .uint(consistentLSN), "uncopied": uncopied.value,
            "unverified": unverified.value, "copied": .uint(copiedCount),
        ]
    }

    package init(_ fields: MoveFields) throws(DocumentError) {
        func queue(_ fields: MoveFields) throws(DocumentError) -> Queue {
            Queue(names: try fields.texts("names"), key: try fields.bytes("key"))
        }
        (position, offset) = (try fields.token("position"), try fields.number("offset"))
        (consistentLSN, copiedCount) = (try fields.number("consistent"), try fields.number("copied"))
        (uncopied, unverified) = (try queue(fields.fields("uncopied")), try queue(fields.fields("unverified")))
    }

    private static func key(_ database: String) -> [UInt8] { [0, 0, 0, 0, 0x83] + database.utf8 }

    /// Nil deletes it.
    package static func store(_ progress: MoveProgress?, of database: String, in batch: WriteBatch) {
        key(database).withUnsafeBytes { key in
            guard let progress else { return batch.delete(key: key) }
            progress.value.encoded().withUnsafeBytes { batch.put(key: key, value: $0) }
        }
    }

    package static func load(of database: String, _ engine: Engine) throws(DocumentError) -> MoveProgress? {
        let (key, lsn, reader): ([UInt8], LSN, Reader) = (key(database), try engine.settledLSN(), engine.makeReader())
        defer { reader.release() }
        let stored: [UInt8]? = try DocumentError.mapping { () throws(StorageError) in
            try key.span.withUnsafeBytes { key throws(StorageError) in try reader.get(key, at: lsn).map { Array($0.bytes) } }
        }
        guard let stored else { return nil }
        guard let map = try? MessagePackValue(decoding: stored) else {
            throw DocumentError(.corruption, "The progress of a move cannot be read; run `nexadb check`")
        }
        return try MoveProgress(MoveFields(map))
    }
}
