// Reads what `WriteBatch` writes. Payloads come from batches of this node, from the log and from a leader: in all of them the
// cursor checks every length and kind before it reads on.

import NexaSystem
import NexaWAL

/// One operation of a payload; its bytes lie in the payload.
@usableFromInline
package struct BatchOperation {
    @usableFromInline package let kind: OpKind
    @usableFromInline package let key: UnsafeRawBufferPointer
    /// The value of a put, the end key of a range delete, empty for a delete.
    @usableFromInline package let value: UnsafeRawBufferPointer
    /// What the writer noted for readers of the log; empty: nothing. It is in the log only, never in a memtable or a table.
    @usableFromInline package let note: UnsafeRawBufferPointer

    @inlinable
    init(kind: OpKind, key: UnsafeRawBufferPointer, value: UnsafeRawBufferPointer, note: UnsafeRawBufferPointer) {
        (self.kind, self.key, self.value, self.note) = (kind, key, value, note)
    }
}

/// Why a payload is not a batch.
@usableFromInline
package struct MalformedBatch: Error, Equatable {
    /// Offset of the operation that does not parse.
    @usableFromInline package let offset: Int

    @inlinable init(offset: Int) { self.offset = offset }
}

/// Walks the operations of a payload in order.
@usableFromInline
package struct BatchCursor {
    /// Stands in front of a note where the kind of an operation would.
    @inlinable static var noteKind: UInt8 { 4 }
    @inlinable static var keyByteCountMax: Int { 65_535 }

    @usableFromInline let bytes: UnsafeRawBufferPointer
    @usableFromInline var position = 0

    @inlinable package init(_ payload: UnsafeRawBufferPointer) { bytes = payload }

    /// The next operation, nil at the end.
    @inlinable @inline(__always)
    package mutating func next() throws(MalformedBatch) -> BatchOperation? {
        guard position < bytes.count else { return nil }
        let start = position
        var note = UnsafeRawBufferPointer(start: nil, count: 0)
        if bytes[position] == BatchCursor.noteKind {
            position += 1
            guard let found = slice(), position < bytes.count else { throw MalformedBatch(offset: start) }
            note = found
        }
        guard let kind = OpKind(rawValue: bytes[position]) else { throw MalformedBatch(offset: start) }
        position += 1
        guard let key = slice(), key.count <= Self.keyByteCountMax else { throw MalformedBatch(offset: start) }
        if kind == .delete {
            return BatchOperation(kind: kind, key: key, value: UnsafeRawBufferPointer(start: nil, count: 0), note: note)
        }
        guard let value = slice(), kind == .put || value.count <= Self.keyByteCountMax else {
            throw MalformedBatch(offset: start)
        }
        return BatchOperation(kind: kind, key: key, value: value, note: note)
    }

    /// Whether an operation follows.
    @inlinable package var isAtEnd: Bool { position >= bytes.count }

    @inlinable @inline(__always)
    mutating func slice() -> UnsafeRawBufferPointer? {
        guard let length = Varint.decode(bytes, at: &position), length <= UInt64(bytes.count - position) else { return nil }
        let start = position
        position += Int(length)
        return UnsafeRawBufferPointer(start: bytes.baseAddress! + start, count: Int(length))
    }
}

/// Checks of whole payloads.
enum BatchPayload {
    /// What a batch contains.
    struct Counts {
        var operations = 0
        var rangeDeletes = 0
    }

    /// What a payload contains; nil when it is not a batch.
    static func counts(_ payload: UnsafeRawBufferPointer) -> Counts? {
        var cursor = BatchCursor(payload)
        var counts = Counts()
        do throws(MalformedBatch) {
            while let operation = try cursor.next() {
                counts.operations += 1
                if operation.kind == .rangeDelete { counts.rangeDeletes += 1 }
            }
            return counts
        } catch {
            return nil
        }
    }

    /// The hash of a record proves only that its bytes are as they were written. Whether they are a whole batch is checked as
    /// well.
    @discardableResult
    static func check(
        _ payload: UnsafeRawBufferPointer, _ record: LogRecord, directory: String
    ) throws(StorageError) -> Counts {
        guard record.header.type == .batch || record.header.type == .ddl else { return Counts() }
        if let counts = counts(payload), counts.operations == Int(record.header.operationCount) { return counts }
        throw .corruption(
            Corruption(
                file: Path.join(directory, LogFileName.segment(record.segmentID)), offset: record.offset,
                lsn: record.header.lsn - 1, reason: "the payload does not match its batch header",
                remedy: "Restore a backup or copy from a replica."))
    }
}
