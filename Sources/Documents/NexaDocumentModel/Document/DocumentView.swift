import NexaSystem
import NexaWire

/// The byte in front of every stored document.
///
///     value = [ u8 flags ][ MessagePack map ]
///     map   = _id, _created_at, _updated_at, then the user's fields in their order
package struct DocumentFlags: OptionSet, Sendable {
    package let rawValue: UInt8
    package init(rawValue: UInt8) { self.rawValue = rawValue }

    /// There is a top-level field `id`. Earlier releases, which may run on other members, show the
    /// key as `id` unless this is set.
    package static let ownID = DocumentFlags(rawValue: 1)
    /// There is a top-level field `vector`.
    package static let vector = DocumentFlags(rawValue: 2)
    /// The write replaced an earlier version: for readers of the log an update, not an insert.
    package static let replaced = DocumentFlags(rawValue: 4)
}

/// A stored document, as borrowed bytes: valid until the next call on the object that made the view.
package struct DocumentView {
    /// The document's key: see `DocumentKey`.
    package let key: UnsafeRawBufferPointer
    /// The MessagePack map.
    package let bytes: UnsafeRawBufferPointer
    /// Position of the write that made it.
    package let lsn: LSN
    /// The flags, and above them the `RevisionBase`: one word, so that the base enlarges no view.
    private var flagsAndBase: UInt64

    @inline(__always) package var flags: DocumentFlags { DocumentFlags(rawValue: UInt8(truncatingIfNeeded: flagsAndBase)) }
    /// Its `_rev`. Whoever reads a document for a request makes it `rebased` first.
    @inline(__always) package var revision: Revision { RevisionBase(unchecked: flagsAndBase >> 8).revision(at: lsn) }

    /// Splits a stored value; nil if it cannot be one.
    @inline(__always)
    package init?(key: UnsafeRawBufferPointer, value: UnsafeRawBufferPointer, lsn: LSN) {
        guard value.count > 1 else { return nil }
        self.key = key
        bytes = UnsafeRawBufferPointer(rebasing: value[1...])
        flagsAndBase = UInt64(value[0])
        self.lsn = lsn
    }

    package init(key: UnsafeRawBufferPointer, bytes: UnsafeRawBufferPointer, flags: DocumentFlags, lsn: LSN) {
        self.key = key
        self.bytes = bytes
        flagsAndBase = UInt64(flags.rawValue)
        self.lsn = lsn
    }

    /// A copy for output, which has kept only the revision. Its `lsn` has no meaning.
    @inline(__always)
    package init(key: UnsafeRawBufferPointer, bytes: UnsafeRawBufferPointer, flags: DocumentFlags, revision: Revision) {
        self.init(key: key, bytes: bytes, flags: flags, lsn: revision)
    }

    /// The document with the base of its database. It must have none yet.
    @inline(__always)
    package func rebased(on base: RevisionBase) -> DocumentView {
        assert(flagsAndBase >> 8 == 0, "a document gets its base once")
        var view: DocumentView = self
        view.flagsAndBase |= base.value &<< 8
        return view
    }
}

/// How a document is written into a response.
public struct DocumentShape: OptionSet, Sendable {
    public let rawValue: UInt8
    @inlinable public init(rawValue: UInt8) { self.rawValue = rawValue }

    /// Put `id`, equal to `_id`, in front if the document has no `id` (CREATE in the plain dialect).
    @inlinable public static var addsID: DocumentShape { DocumentShape(rawValue: 1) }
    /// Leave the top-level field `vector` out (`include_vector: false`).
    @inlinable public static var dropsVector: DocumentShape { DocumentShape(rawValue: 2) }
    /// Add `_rev` (the request asked with `rev: true`).
    @inlinable public static var addsRevision: DocumentShape { DocumentShape(rawValue: 4) }
    /// Leave `_created_at` and `_updated_at` out (the feature `verbatim`).
    @inlinable public static var dropsTimes: DocumentShape { DocumentShape(rawValue: 8) }

    @inlinable public static var plain: DocumentShape { [] }
    @inlinable public static var verbatim: DocumentShape { dropsTimes }
}
