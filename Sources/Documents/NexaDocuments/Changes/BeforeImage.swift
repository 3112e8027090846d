import NexaDocumentModel
import NexaStorage

/// The version of a document that an update or delete replaces, in the WAL.
///
/// It is the annotation of a delete of one reserved key, directly in front of the document's
/// operation. Annotations reach no memtable or table, and earlier releases skip the operation.
package enum BeforeImage {
    private static let keyByteCount: Int = 5
    private static let tag: UInt8 = 0x80

    static func byteCount(of old: DocumentView) -> Int { old.bytes.count + 16 }

    static func add(_ old: DocumentView, to batch: WriteBatch) {
        batch.note(byteCount: 1 + old.bytes.count) { target in
            target[0] = old.flags.rawValue
            UnsafeMutableRawBufferPointer(rebasing: target[1...]).copyMemory(from: old.bytes)
        }
        withUnsafeBytes(of: (UInt32(0), tag)) { batch.delete(key: UnsafeRawBufferPointer(rebasing: $0[..<keyByteCount])) }
    }

    /// The stored value that `operation` carries for the next one; empty if it is no before-image.
    @inline(__always)
    package static func value(in operation: NexaStorage.BatchOperation) -> UnsafeRawBufferPointer {
        let key = operation.key
        return key.count == keyByteCount && key[4] == tag && KeySpace.id(of: key) == KeySpace.catalogID ? operation.note : .none
    }
}
