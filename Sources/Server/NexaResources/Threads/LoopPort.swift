/// How other threads wake an event loop's connections. Wake-ups are coalesced: at most one is
/// pending per loop, however many commit groups and connections it covers.
///
/// No wake-up is lost: the loop sets `isWaiting` *before* its last read of the acknowledged LSN,
/// and the WAL writer advances that LSN *before* it reads `isWaiting`. A full fence on both sides
/// orders each store before its load, as in Dekker's algorithm.

import NIOCore
import NexaSystem
import Synchronization

package final class LoopPort: Sendable {
    /// What a wake-up runs on the loop.
    package struct Callbacks {
        package let logMoved: () -> Void
        package let changesRead: () -> Void

        package init(logMoved: @escaping () -> Void, changesRead: @escaping () -> Void) {
            self.logMoved = logMoved
            self.changesRead = changesRead
        }
    }

    package let eventLoop: any EventLoop
    private let isWaiting = Atomic<Bool>(false)
    private let isPosted = Atomic<Bool>(false)
    private let isReadPosted = Atomic<Bool>(false)
    /// See `oldestChange`; `.max`: none.
    private let oldest = Atomic<LSN>(.max)
    /// Touched on the loop only; nil after `detach`.
    private let callbacks: NIOLoopBoundBox<Callbacks?>

    package init(eventLoop: any EventLoop, callbacks: Callbacks) {
        self.eventLoop = eventLoop
        self.callbacks = NIOLoopBoundBox(callbacks, eventLoop: eventLoop)
    }

    /// On the loop, when its last connection has ended. Objects that still hold the port then do
    /// not keep the node's engine in memory.
    package func detach() { callbacks.value = nil }

    /// On the loop: a connection holds responses for the WAL. The caller must reread the
    /// acknowledged LSN afterwards.
    package func beginWaiting() {
        isWaiting.store(true, ordering: .relaxed)
        atomicMemoryFence(ordering: .sequentiallyConsistent)
    }

    /// On the loop: no connection or request waits for the log any more.
    package func endWaiting() { isWaiting.store(false, ordering: .relaxed) }

    // MARK: Change streams

    /// On the loop, periodically: publishes the LSN that its slowest subscription needs next.
    package func noteOldestChange(_ lsn: LSN?) { oldest.store(lsn ?? .max, ordering: .relaxed) }

    /// The value last published by `noteOldestChange`.
    package var oldestChange: LSN { oldest.load(ordering: .relaxed) }

    /// On any thread: changes were dispatched to subscriptions of this loop.
    package func changesRead() {
        guard !isReadPosted.exchange(true, ordering: .acquiringAndReleasing) else { return }
        eventLoop.execute {
            _ = self.isReadPosted.exchange(false, ordering: .acquiringAndReleasing)
            self.callbacks.value?.changesRead()
        }
    }

    /// On the WAL writer, after the acknowledged LSN advanced or the WAL failed.
    package func logMoved() {
        atomicMemoryFence(ordering: .sequentiallyConsistent)
        guard isWaiting.load(ordering: .relaxed), !eventLoop.inEventLoop else { return }
        guard !isPosted.exchange(true, ordering: .acquiringAndReleasing) else { return }
        eventLoop.execute {
            // An exchange, so that this sees the writes of the last poster that found the flag set.
            _ = self.isPosted.exchange(false, ordering: .acquiringAndReleasing)
            self.callbacks.value?.logMoved()
        }
    }
}
