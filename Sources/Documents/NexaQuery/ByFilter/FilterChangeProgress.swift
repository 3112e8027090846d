import NexaStorage
import NexaSystem
import NexaWire

/// The progress of a change by filter. The answer shows it, and a request with an `op_id` stores it in the log record of every
/// batch:
///
///     [done, matched, modified, last key, upserted id | nil, position of the document, its stored value | nil]
///
/// A repeat, on this node or on a new leader, goes on behind `lastKey` with these counts.
package struct FilterChangeProgress: Equatable, Sendable {
    /// Nothing is left to do.
    package internal(set) var isDone = false
    package internal(set) var matchedCount = 0
    /// Documents that were written or deleted.
    package internal(set) var modifiedCount = 0
    /// Every document up to this key was processed; empty: none was.
    package internal(set) var lastKey: [UInt8] = []
    /// The key of the document that an upsert has created because nothing matched.
    package internal(set) var upsertedKey: [UInt8]?
    /// The document for the answer, as it is stored; nil: there is none.
    var document: [UInt8]?
    /// The position of the document's last write; 0: the record in which the progress is stored.
    var documentLSN: LSN = 0

    init() {}

    func encoded() -> OutputBytes {
        let output = OutputBytes(capacity: 64 + lastKey.count + (document?.count ?? 0))
        output.writeArrayHeader(7)
        output.writeBool(isDone)
        output.writeInt(matchedCount)
        output.writeInt(modifiedCount)
        lastKey.withUnsafeBytes { output.writeID(key: $0) }
        if let upsertedKey { upsertedKey.withUnsafeBytes { output.writeID(key: $0) } } else { output.writeNil() }
        output.writeUInt(documentLSN)
        if let document { document.withUnsafeBytes { output.writeBin($0) } } else { output.writeNil() }
        return output
    }

    /// Nil if `encoded` cannot have made the bytes. `lsn`: the position of the record in which they are stored.
    init?(_ bytes: UnsafeRawBufferPointer, lsn: LSN) {
        var reader = MessagePackReader(bytes)
        do throws(MessagePackError) {
            guard try reader.readArrayHeader() == 7 else { return nil }
            isDone = try reader.readBool()
            matchedCount = Int(try reader.readInt64())
            modifiedCount = Int(try reader.readInt64())
            lastKey = try reader.readKey().bytes
            if !reader.readNilIfPresent() { upsertedKey = try reader.readKey().bytes }
            documentLSN = try reader.readUInt64()
            if documentLSN == 0 { documentLSN = lsn }
            if !reader.readNilIfPresent() { document = Array(try reader.readBinBytes()) }
        } catch {
            return nil
        }
    }
}
