import NexaDocumentModel
import NexaDocuments
import NexaWire

/// Everything in which the dialects differ, forwarded to `PlainWriter` or `EnvelopeWriter`.
///
/// Dispatch is an inlined switch on one byte. Arguments that only one dialect needs are
/// autoclosures, so the other does not pay for them.
struct ResponseWriter {
    private let dialect: Dialect

    init(_ dialect: Dialect) { self.dialect = dialect }

    /// The default form of documents.
    var shape: DocumentShape { dialect == .plain ? PlainWriter.shape : EnvelopeWriter.shape }

    /// Whether a response to READ needs the collection's names, and not only its id.
    var needsCollection: Bool { dialect == .plain ? PlainWriter.needsCollection : EnvelopeWriter.needsCollection }

    /// Whether `max-frame` bounds a response with one document. Legacy clients and the gateway
    /// accept any length.
    var limitsDocumentSize: Bool { dialect == .plain ? PlainWriter.limitsDocumentSize : EnvelopeWriter.limitsDocumentSize }

    /// Whether DUPLICATE frames are sent without having been negotiated.
    var sendsDuplicateFrames: Bool { dialect == .plain ? PlainWriter.sendsDuplicateFrames : EnvelopeWriter.sendsDuplicateFrames }

    /// Begins a map; the caller appends `fieldCount` fields.
    @inline(__always)
    func beginMap(fieldCount: Int, _ names: @autoclosure () -> CollectionNames, _ output: OutputBytes) {
        switch dialect {
        case .plain: PlainWriter.beginMap(fieldCount: fieldCount, output)
        case .envelope: EnvelopeWriter.beginMap(fieldCount: fieldCount, names(), output)
        }
    }

    /// Precedes a result array. The caller appends the array, calls `endArray`, and for a page
    /// appends the field `next`.
    @inline(__always)
    func beginArray(_ key: StaticString, isPage: Bool = false, _ names: @autoclosure () -> CollectionNames, _ output: OutputBytes)
    {
        switch dialect {
        case .plain: PlainWriter.beginArray(key, isPage: isPage, output)
        case .envelope: EnvelopeWriter.beginArray(key, isPage: isPage, names(), output)
        }
    }

    /// Follows a result array.
    @inline(__always)
    func endArray(count: Int, _ output: OutputBytes) {
        switch dialect {
        case .plain: break
        case .envelope: EnvelopeWriter.endArray(count: count, output)
        }
    }

    /// Precedes the document that READ returns.
    @inline(__always)
    func beginDocument(in collection: Collection, _ output: OutputBytes) {
        switch dialect {
        case .plain: break
        case .envelope: EnvelopeWriter.beginDocument(in: collection, output)
        }
    }

    /// Whether `writeStored` shows the document, and not only its key.
    var returnsStored: Bool { dialect == .plain }

    /// The response to CREATE and UPDATE.
    @inline(__always)
    func writeStored(
        _ result: WriteResult, in collection: Collection, _ message: StaticString, shape: @autoclosure () -> DocumentShape,
        _ output: OutputBytes
    ) {
        switch dialect {
        case .plain: PlainWriter.writeStored(result, shape: shape(), output)
        case .envelope: EnvelopeWriter.writeStored(result.document.key, in: collection, message, output)
        }
    }

    /// The response to DELETE.
    @inline(__always)
    func writeDeleted(_ key: Bytes, from collection: Collection, _ output: OutputBytes) {
        switch dialect {
        case .plain: PlainWriter.writeDeleted(key, output)
        case .envelope: EnvelopeWriter.writeDeleted(key, from: collection, output)
        }
    }

    /// The response to BATCH_WRITE; the caller appends `extraFieldCount` fields.
    @inline(__always)
    func beginBatch(
        _ result: BatchResult, extraFieldCount: Int, _ names: @autoclosure () -> CollectionNames, _ output: OutputBytes
    ) {
        switch dialect {
        case .plain: PlainWriter.beginBatch(result, extraFieldCount: extraFieldCount, output)
        case .envelope: EnvelopeWriter.beginBatch(result, extraFieldCount: extraFieldCount, names(), output)
        }
    }

    /// One result of a vector search; the caller appends its document.
    @inline(__always)
    func beginSearchResult(_ key: Bytes, score: Double, _ output: OutputBytes) {
        switch dialect {
        case .plain: PlainWriter.beginSearchResult(key, score: score, output)
        case .envelope: EnvelopeWriter.beginSearchResult(key, score: score, output)
        }
    }
}
