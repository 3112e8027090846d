import NexaResources
import NexaSystem

/// Where a `PoolTask` is, as its event loop sees it. Every state is entered from `ready` and left
/// to it, so a task never waits for two things or is submitted twice.
///
///     ready ◄──► queued | inPool | parked | waitingForMemory | waitingForBuffer | heldForOthers
///       └──► ended
package enum TaskState: Equatable, Sendable {
    /// The event loop is deciding what comes next, or it is a stream between two chunks.
    case ready
    /// It waits for space for its response, or for an earlier request of its transaction.
    case queued
    /// A pool thread may be using it.
    case inPool
    /// It waits for a `RequestWait`.
    case parked
    /// It is in the accountant's queue.
    case waitingForMemory
    /// It waits for a buffer claim, to be submitted or to deliver the output of a turn.
    case waitingForBuffer(BufferBudget.Kind, PoolTask.Turn?)
    /// Its first chunk waits for other nodes. An error may replace that chunk, so the next is
    /// produced only afterwards.
    case heldForOthers
    case ended

    /// Only a task in the pool cannot end. A late event leaves an ended one as it is.
    mutating func move(to next: TaskState) {
        guard self != .ended else { return }
        guard next == .ended ? self != .inPool : (self == .ready) != (next == .ready) else {
            invariantViolated("a task does not go from \(self) to \(next)")
        }
        self = next
    }

    /// Whether it counts among its connection's requests in the pool.
    package var holdsPoolSlot: Bool { mayHaveResult || self == .waitingForMemory }

    /// Its result may exist, and has not been delivered.
    package var mayHaveResult: Bool { self == .inPool || bufferWait != nil }

    package var bufferWait: (kind: BufferBudget.Kind, turn: PoolTask.Turn?)? {
        if case .waitingForBuffer(let kind, let turn) = self { (kind, turn) } else { nil }
    }
}
