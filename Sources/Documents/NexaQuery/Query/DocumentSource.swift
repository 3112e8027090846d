import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem

/// Where a query gets its documents from: in one order, at one snapshot, and with pauses of any length.
///
/// A step looks up the kind of source once, and then runs a loop that is compiled for this kind: so more kinds do not make a scan
/// slower. A new kind needs a case in `MatchScan.Source`. Confined to one thread at a time.
protocol DocumentSource {
    associatedtype Documents: SourceDocuments

    /// The position of the snapshot. It may be above the one that other clients read, so that a client sees its own writes.
    var lsn: LSN { get }
    /// The documents, positioned at the next one or at the end. Nil: there are none.
    func seek() throws(DocumentError) -> Documents?
    /// Moves `documents` to the next document.
    func advance(_ documents: Documents) throws(DocumentError)
    /// The current document is a match, which may let the source leave out later ones.
    func noteMatch() throws(DocumentError)
    /// Releases the engine's memory between two steps.
    func park()
}

extension DocumentSource {
    @inline(__always) func noteMatch() {}
}

/// The current document of a source; its bytes are valid until `advance`.
protocol SourceDocuments {
    var isValid: Bool { get }
    /// The text of its `_id`.
    var documentKey: UnsafeRawBufferPointer { get }
    /// Nil: it is damaged.
    var document: DocumentView? { get }
    /// About the size of `document`; also valid if it `isSkipped`.
    var byteCount: Int { get }
    /// There is no document at this place, and the caller has to `advance`. This occurs only in sources that look up documents
    /// one by one.
    var isSkipped: Bool { get }
    /// False if the value was restored from an index entry, and has only the fields that are read.
    var isFetched: Bool { get }
    /// It passes no further document until `MatchScan.reconsider` has told the caller to sort.
    var needsSort: Bool { get }
    /// The work since the last call, beyond reading the document, as bytes for `StepClock`.
    func takeWork() -> Int
}

extension SourceDocuments {
    @inline(__always) var isFetched: Bool { true }
    @inline(__always) var needsSort: Bool { false }
}

/// Documents as the engine stores them.
protocol StoredDocuments: SourceDocuments {
    var value: UnsafeRawBufferPointer { get }
    var lsn: LSN { get }
}

extension StoredDocuments {
    @inline(__always) var document: DocumentView? { DocumentView(key: documentKey, value: value, lsn: lsn) }
    @inline(__always) var byteCount: Int { value.count }
}

extension EngineIterator: StoredDocuments {
    @inline(__always) var isSkipped: Bool { false }
    @inline(__always) func takeWork() -> Int { 0 }
    @inline(__always) var documentKey: UnsafeRawBufferPointer { DocumentWorker.documentKey(key) }
}
