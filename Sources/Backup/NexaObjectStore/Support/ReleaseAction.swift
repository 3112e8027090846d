import NexaSystem
import Synchronization

/// A lock whose release runs an action once: at `release`, or when the last reference goes.
final class ReleaseAction: FileLock {
    private let action: @Sendable () -> Void
    private let isReleased: Atomic<Bool> = Atomic(false)

    init(_ action: @escaping @Sendable () -> Void) { self.action = action }

    deinit { release() }

    func release() {
        if !isReleased.exchange(true, ordering: .acquiringAndReleasing) { action() }
    }
}
