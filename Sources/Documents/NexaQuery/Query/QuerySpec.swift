import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// Which page of `limit` documents a query answers.
package enum Page {
    case first
    /// The one behind this token (`QueryCursor.nextPage`).
    case behind(UnsafeRawBufferPointer)
    /// Without a sort: the one behind the document with this key.
    case behindKey([UInt8])
}

/// A QUERY or COUNT: bytes of the request (compiled by `DocumentWorker.makeQuery`, not kept), already validated as MessagePack.
/// No bytes or nil count as absent.
package struct QuerySpec {
    package var filter = UnsafeRawBufferPointer(start: nil, count: 0)
    /// `{field: 1, ...}`, `{field: 0, ...}` or a list of fields to include.
    package var projection = UnsafeRawBufferPointer(start: nil, count: 0)
    /// `{field: 1 | -1, ...}`, `[[field, 1 | -1], ...]`, `"field"` or `"-field"`.
    package var sort = UnsafeRawBufferPointer(start: nil, count: 0)
    package var collation: Collation = .binary
    /// The most documents; nil: all. 0: none, but `matchedCount` counts all matches.
    package var limit: Int?
    package var skip = 0
    /// Nil: no pages, `limit` ends the query.
    package var page: Page?
    /// The name of the index to use, or "none"; nil: whatever costs least.
    package var hint: String?
    /// The request is an EXPLAIN: its plan also has the ways that were rejected.
    package var isExplained = false
    /// The disk may be waited for; if not, `mustOffload` is thrown where it is needed.
    package var mayBlock = true
    package var shape: DocumentShape = []
    /// The lowest position to read at. A cursor reads at this position, or at the one that is visible when it is made if that is
    /// newer.
    package var atLeast: LSN = 0
    /// Give up with TIMEOUT when `MonotonicClock` reaches this.
    package var deadline: UInt64?
    /// A sort spills above this even if work memory is plentiful. For tests.
    package var sortByteCountMax: Int = .max

    package init() {}
}

/// Why a step ended.
package enum StepOutcome: Sendable {
    /// Documents or bytes of the budget are used up: a chunk is full.
    case full
    /// The time is used up: call again, now or after letting others work.
    case paused
    /// There is no more.
    case done
}
