import NexaSystem
import Synchronization

/// The collections whose jobs have to be woken, because their documents or definitions have changed.
///
/// A collection is noted after the commit, and only once until it is taken. So a write costs one
/// load, and an idle collection nothing.
package final class CollectionActivity: Sendable {
    private let noted = Mutex<[Collection]>([])

    @inline(__always)
    package func note(_ collection: Collection) {
        guard !collection.isNoted.load(ordering: .sequentiallyConsistent),
            !collection.isNoted.exchange(true, ordering: .sequentiallyConsistent)
        else { return }
        noted.withLock { $0.append(collection) }
    }

    /// The changes of these collections have their LSNs, but may not be applied yet. A later one
    /// notes its collection again.
    package func take() -> [Collection] {
        let taken: [Collection] = noted.withLock { exchange(&$0, with: []) }
        for collection in taken { collection.isNoted.store(false, ordering: .sequentiallyConsistent) }
        return taken
    }
}
