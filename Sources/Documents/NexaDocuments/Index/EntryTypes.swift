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
        var fields: UInt64 = 0
        for place in 0..<Int(value[0] >> 4) { fields = fields << 8 | UInt64(value[value.count - 1 - place]) }
        self.init(fields: fields, flags: DocumentFlags(rawValue: value[0]))
    }
}
