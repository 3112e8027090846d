import NexaDocumentModel
import NexaStorage

/// A way to find the candidates of a filter in an index that returns only document keys. The
/// planner weighs it against the best plan over secondary indexes.
///
/// It is never offered in a transaction, whose own writes the index lacks.
package protocol KeyAccessPath {
    /// An upper bound of the number of keys.
    var estimate: Int { get }
    /// How much more a document costs if another path fetches it and evaluates the whole filter.
    var filterCostFactor: Double { get }

    /// What remains of the filter for the documents of these keys.
    func residual(of filter: CompiledFilter) -> CompiledFilter
    /// The keys from `lower` on, ascending and distinct.
    func keys(from lower: [UInt8]) -> any KeyStream
}

package struct KeyPathRequest {
    package let store: DocumentStore
    package let filter: CompiledFilter
    package let snapshot: Snapshot
    package let context: WorkContext
    package let mayBlock: Bool
    /// `hint` names the index, so what makes it unusable is an error.
    package let isHinted: Bool

    package init(
        _ store: DocumentStore, _ filter: CompiledFilter, _ snapshot: Snapshot, _ context: WorkContext, mayBlock: Bool,
        isHinted: Bool
    ) {
        self.store = store
        self.filter = filter
        self.snapshot = snapshot
        self.context = context
        self.mayBlock = mayBlock
        self.isHinted = isHinted
    }
}

package protocol KeyStream: AnyObject {
    func next() throws(DocumentError) -> KeyStep
    /// Releases the engine's memory between two time slices.
    func park()
}

package enum KeyStep {
    /// The key of the next document; valid until the next call.
    case key(UnsafeRawBufferPointer)
    /// Some work was done, a few milliseconds at most. Check the clock and call again.
    case working
    case done
}
