import CSupport
import NexaDocumentModel
import NexaWire

/// The `filters` of an operation in a batch: the document must exist and match it, in the state that
/// the earlier operations left.
///
/// Only the last filter is kept compiled. Operations with the same guard share it, and a batch of
/// 100,000 different guards needs the memory of one.
struct BatchGuard {
    /// Limit of the document's size times the size of the compiled filter. An evaluation runs under
    /// latches and cannot pause, so a longer one leaves the event loop.
    private static let inlineWorkMax = 1 << 18
    /// The cost of analyzing a byte for `$text`, in conditions.
    private static let textWork = 16

    private var last: (source: UnsafeRawBufferPointer, collection: Collection, filter: CompiledFilter)?

    /// Throws CONFLICT unless `document` matches `source`, whose bytes must outlive this value.
    mutating func check(
        _ source: UnsafeRawBufferPointer, on document: DocumentView?, key: UnsafeRawBufferPointer, in collection: Collection,
        _ options: WriteOptions
    ) throws(DocumentError) {
        let filter = try compile(source, shape: options.shape, in: collection, options)
        guard let document else { throw Self.failure(key, "does not exist") }
        let work =
            (Int(filter.program.node_count) + filter.patternSize + (filter.text == nil ? 0 : Self.textWork))
            * document.bytes.count
        if work > Self.inlineWorkMax || filter.hasExpressions, !options.mayBlock { throw .mustOffload }
        guard work <= FilterLimits.patternWorkMax else {
            throw DocumentError(.badFilter, "Bad filter: it is too complex for a document of \(document.bytes.count) bytes")
        }
        guard try filter.evaluate(document) else { throw Self.failure(key, "does not match the operation's 'filters'") }
    }

    private mutating func compile(
        _ source: UnsafeRawBufferPointer, shape: DocumentShape, in collection: Collection, _ options: WriteOptions
    ) throws(DocumentError) -> CompiledFilter {
        if let last, areEqual(last.source, source), last.filter.text == nil || last.collection === collection {
            return last.filter
        }
        let filter = try CompiledFilter.compile(
            source, shape: shape, text: collection, limits: FilterLimits(mayBlock: options.mayBlock))
        last = (source, collection, filter)
        return filter
    }

    private static func failure(_ key: UnsafeRawBufferPointer, _ reason: String) -> DocumentError {
        DocumentError(
            .conflict, "Document '\(key.idText)' \(reason)",
            details: [.init("id", MessagePackValue(key: key)), .init("field", "filters")])
    }
}
