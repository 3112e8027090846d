import NexaSystem
import Synchronization

/// The collections whose jobs have to be woken, because their documents or definitions have changed.
///
/// A collection is noted after the commit, and only once until it is taken. So a write costs one
/// load, and an idle collection nothing.
package final class CollectionActivity: Sendable {
    private struct State {
        var noted: [Collection] = []
        var wake: (@Sendable () -> Void)?
    }

    private let state = Mutex(State())

    @inline(__always)
    package func note(_ collection: Collection) {
        guard !collection.isNoted.load(ordering: .sequentiallyConsistent),
            !collection.isNoted.exchange(true, ordering: .sequentiallyConsistent)
        else { return }
        append(collection)
    }

    private func append(_ collection: Collection) {
        let wake: (@Sendable () -> Void)? = state.withLock {
            $0.noted.append(collection)
            return $0.wake.take()
        }
        wake?()
    }

    /// The changes of these collections have their LSNs, but may not be applied yet. A later one
    /// notes its collection again. If there are none, the next calls `wake`, which must not block.
    package func take(orElse wake: @escaping @Sendable () -> Void) -> [Collection] {
        let taken: [Collection] = state.withLock {
            $0.wake = $0.noted.isEmpty ? wake : nil
            return exchange(&$0.noted, with: [])
        }
        for collection in taken { collection.isNoted.store(false, ordering: .sequentiallyConsistent) }
        return taken
    }
}
