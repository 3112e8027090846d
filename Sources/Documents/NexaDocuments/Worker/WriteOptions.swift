import NexaDocumentModel
import NexaStorage
import NexaSystem

/// What a write request may ask for.
package struct WriteOptions: Sendable {
    /// When the write counts as acknowledged.
    package var durability = Durability.disk
    /// An insert takes `_id: null` for absent, which object mappers send (plain dialect).
    package var allowsNullID = false
    /// A marker document only creates its collection, as upstream's published clients expect.
    package var takesMarkers = false
    /// A dotted name in an update without operators is a path.
    package var takesPaths = true
    /// The feature `verbatim`: the server's times are refused, and generated keys are ObjectIds.
    package var isVerbatim = false
    /// UPDATE of a key that does not exist creates the document.
    package var upserts = false
    package var timeRules: SuppliedTimes.Rules = []
    /// Refuse with CONFLICT unless the document's `_rev` is this.
    package var ifMatch: Revision?
    /// Whether the call may wait for the disk; without, it throws `DocumentError.mustOffload` before it has changed anything.
    package var mayBlock = true
    /// The commit is charged to the worker's `quota`.
    package var isMetered: Bool = false
    /// The write goes to this transaction's workspace and returns the LSN 0. The caller keeps it
    /// alive during each call, so that the options of a batch's items count no references.
    @Borrowed package var transaction: Transaction?

    package init() {}

    /// How filters see documents.
    var shape: DocumentShape { isVerbatim ? .verbatim : .plain }
}

extension IncomingDocument {
    @inline(__always)
    package init(_ document: UnsafeRawBufferPointer, _ options: WriteOptions, isAlone: Bool = true) throws(DocumentError) {
        let reserved: ReservedTimes = !options.isVerbatim ? .none : options.timeRules.contains(.exact) ? .updatedAt : .both
        try self.init(document, takesMarkers: options.takesMarkers, reserved: reserved, isAlone: isAlone)
    }
}

extension UpdateFields {
    @inline(__always)
    package mutating func load(
        _ updates: UnsafeRawBufferPointer, key: UnsafeRawBufferPointer, _ options: WriteOptions,
        filter: UnsafeRawBufferPointer = .none, collation: Collation = .binary
    ) throws(DocumentError) {
        try load(
            updates, key: key, isVerbatim: options.isVerbatim, takesPaths: options.takesPaths, filter: filter,
            collation: collation)
    }
}

/// What a write did. The bytes are valid until the next call on the worker.
package struct WriteResult {
    /// The write's position: the answer may be sent when this is acknowledged.
    package let lsn: LSN
    /// The document as stored. For the marker documents of existing clients, which are not stored, what would have been.
    package let document: DocumentView
    /// False if an existing document was changed.
    package let isNew: Bool
    /// The write is a retry whose version is neither stored nor in the WAL: `document` has only its key.
    package var isGone = false
}
