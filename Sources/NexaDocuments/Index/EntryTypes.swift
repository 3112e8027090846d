import NexaDocumentModel

/// What an entry of format 2 stores beside its encoded values, so that the indexed fields can be
/// restored without the document. All entries of a document in one index have the same.
package struct EntryTypes: Equatable {
    /// The type bytes of `nexa_index_entry.h`.
    package let fields: UInt64
    /// Only `ownID`.
    package let flags: DocumentFlags

    /// Without trailing zeros.
    var byteCount: Int { (71 - fields.leadingZeroBitCount) / 8 }

    package init(fields: UInt64 = 0, flags: DocumentFlags = []) {
        (self.fields, self.flags) = (fields, flags.intersection(.ownID))
    }

    /// From the value of an entry that `IndexEntry.documentKey` accepts.
    @inline(__always)
    package init(entry value: UnsafeRawBufferPointer) {
        let bytes = value.suffix(Int(value[0] >> 4))
        self.init(fields: bytes.reversed().reduce(0) { $0 << 8 | UInt64($1) }, flags: DocumentFlags(rawValue: value[0]))
    }
}
