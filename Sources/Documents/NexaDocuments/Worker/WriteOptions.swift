import NexaDocumentModel
import NexaStorage
import NexaSystem

/// What a write request may ask for.
package struct WriteOptions: Sendable {
    /// When the write counts as acknowledged.
    package var durability = Durability.disk
    /// Take `id` as the key of a new document that has no `_id` (plain dialect).
    package var usesIDField = false
    /// The feature `verbatim`: the server's times are refused instead of dropped, there are no
    /// marker documents, and generated keys are ObjectIds.
    package var isVerbatim = false
    /// UPDATE of a key that does not exist creates the document.
    package var upserts = false
    /// A new document of a batch keeps the `_created_at` that it brings, if that is a past server time.
    package var keepsCreationTime = false
    /// Refuse with CONFLICT unless the document's `_rev` is this.
    package var ifMatch: LSN?
    /// Whether the call may wait for the disk; without, it throws `DocumentError.mustOffload` before it has changed anything.
    package var mayBlock = true
    /// The write goes to this transaction's workspace and returns the LSN 0. The caller keeps it
    /// alive during each call, so that the options of a batch's items count no references.
    @Borrowed package var transaction: Transaction?

    package init() {}

    /// How filters see documents.
    var shape: DocumentShape { isVerbatim ? .verbatim : usesIDField ? .plain : .envelope }
}

extension IncomingDocument {
    @inline(__always)
    package init(_ document: UnsafeRawBufferPointer, _ options: WriteOptions, isAlone: Bool = true) throws(DocumentError) {
        try self.init(document, usesIDField: options.usesIDField, isAlone: isAlone)
        if options.isVerbatim { try takeVerbatim(keepsCreationTime: options.keepsCreationTime) }
    }
}

extension UpdateFields {
    @inline(__always)
    package mutating func load(
        _ updates: UnsafeRawBufferPointer, key: UnsafeRawBufferPointer, _ options: WriteOptions,
        filter: UnsafeRawBufferPointer = .none, collation: Collation = .binary
    ) throws(DocumentError) {
        try load(
            updates, key: key, usesIDField: options.usesIDField, isVerbatim: options.isVerbatim, filter: filter,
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
