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
package struct MoveProgress: MoveRecord, Equatable {
    /// In the source's WAL.
    package var position: StreamPosition
    /// The entries that are done of the next record, if that is larger than a chunk.
    package var part: UInt64 = 0
    package var consistentLSN: LSN = 0
    package var copiedCount: UInt64 = 0
    package var copying = MoveCursor()
    package var verifying = MoveCursor()
    /// Above the target's ids of all collections.
    package var end: UInt64 = 0

    package init(at position: StreamPosition) { self.position = position }

    package var lsn: LSN { position.log.record.lsn }
    package var isCopied: Bool { copying.id >= end }
    package var isVerified: Bool { verifying.id >= end }
    package var isConsistent: Bool { isCopied && part == 0 && lsn >= consistentLSN }

    package var value: MessagePackValue {
        [
            "position": position.token, "part": .uint(part), "consistent": .uint(consistentLSN), "copied": .uint(copiedCount),
            "copying": copying.value, "verifying": verifying.value, "end": .uint(end),
        ]
    }

    package init(_ fields: MoveFields) throws(DocumentError) {
        try fields.checkNames("position", "part", "consistent", "copied", "copying", "verifying", "end")
        (position, part) = (try fields.token("position"), try fields.number("part"))
        (consistentLSN, copiedCount) = (try fields.number("consistent"), try fields.number("copied"))
        (copying, verifying, end) = (try fields.value("copying"), try fields.value("verifying"), try fields.number("end"))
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
        // Below cluster version 2.0 it lists the names of the collections. Such a copy begins again.
        return map["uncopied"] == nil ? try MoveProgress(MoveFields(map)) : nil
    }
}
