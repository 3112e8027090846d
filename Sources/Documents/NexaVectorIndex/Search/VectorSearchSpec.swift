import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// A VECTOR_SEARCH: bytes of the request (compiled by `DocumentWorker.makeVectorSearch`, not kept),
/// already validated as MessagePack.
package struct VectorSearchSpec {
    /// What is searched for.
    package enum Wanted {
        /// The neighbours of a vector: an array of numbers or a `bin` of little-endian float32.
        case vector(UnsafeRawBufferPointer)
        /// The neighbours of each vector in an array.
        case vectors(UnsafeRawBufferPointer)
        /// The neighbours of the document with this key, excluding the document itself.
        case like(DocumentKey)
    }

    /// The maximum of both the limit and the skip.
    package static let limitMax = 10_000
    /// The most vectors of one request.
    package static let vectorCountMax = 1_000

    package var wanted: Wanted
    package var filter = UnsafeRawBufferPointer(start: nil, count: 0)
    /// The fields of the returned documents; empty: all.
    package var projection = UnsafeRawBufferPointer(start: nil, count: 0)
    /// Text of a top-level field or dotted path; empty: `vector`.
    package var field = UnsafeRawBufferPointer(start: nil, count: 0)
    package var limit = 10
    /// The number of best results to skip.
    package var skip = 0
    /// Nil: that of the field's index.
    package var metric: VectorMetric?
    /// The minimum score of a result.
    package var scoreMin: Double?
    package var effort = SearchEffort.balanced
    /// No vector index is read.
    package var isExact = false
    /// The cache that the search reads and fills. The results are the same without one.
    package var cache: VectorCache?
    package var shape: DocumentShape = []
    /// The search reads at this LSN, or at the one visible at its creation if that is later.
    package var atLeast: LSN = 0
    /// Give up with TIMEOUT when `MonotonicClock` reaches this.
    package var deadline: UInt64?
    /// Whether the search may block on I/O. If not, it throws `mustOffload` instead.
    package var mayBlock = true
    /// The most memory for the documents of the results.
    package var resultByteCountMax = 64 << 20

    package init(_ wanted: Wanted) { self.wanted = wanted }
    package init(vector: UnsafeRawBufferPointer) { wanted = .vector(vector) }
}
