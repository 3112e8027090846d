import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaText

/// A TEXT_SEARCH. `makeTextSearch` compiles the request's bytes and does not keep them.
package struct TextSearchSpec {
    /// The maximum of both the limit and the skip.
    package static let limitMax: Int = 10_000

    /// The query in UTF-8.
    package var text: UnsafeRawBufferPointer
    package var match: TextQuery.Match = .any
    /// Valid MessagePack, or empty.
    package var filter: UnsafeRawBufferPointer = .none
    package var limit: Int = 10
    /// The number of best results to skip.
    package var skip: Int = 0
    /// The minimum score of a result.
    package var scoreMin: Double?
    package var shape: DocumentShape = []
    /// The search reads at this LSN, or at the one visible at its creation if that is later.
    package var atLeast: LSN = 0
    /// Give up with TIMEOUT when `MonotonicClock` reaches this.
    package var deadline: UInt64?
    /// Whether the search may block on I/O. If not, it throws `mustOffload` instead.
    package var mayBlock: Bool = true
    /// The most memory for the documents of the results.
    package var resultByteCountMax: Int = 64 << 20

    package init(text: UnsafeRawBufferPointer) { self.text = text }
}
