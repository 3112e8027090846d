import NexaSystem
import NexaTransactions

/// The event for which a request is parked. A parked request holds no thread, snapshot or lock.
package struct RequestWait: Equatable, Sendable {
    package enum Event: Equatable, Sendable {
        /// A read: this position is visible here.
        case visible(LSN)
        /// A read: the leader has returned a read index.
        case readIndex
        /// A CREATE_INDEX: the index of this id is built, or its build has failed.
        case indexBuilt(UInt32)
        /// A write: the gate's count of changes is no longer `changes`.
        case gate(changes: UInt64)
        /// A write: the time is over.
        case time
        /// A write: as `time`, but it does not count as a delay that the write has served.
        case retry
        /// A BEGIN: its turn on what it has conflicted on, which is in `claim`.
        case claim
    }

    package var event: Event
    /// In `MonotonicClock`.
    package var deadline: UInt64
    package var claim: Claims.Request?
}

/// The state that a request keeps across its waits.
package struct WaitState: Equatable, Sendable {
    /// When it first waited, in `MonotonicClock`; 0: it did not.
    package var since: UInt64 = 0
    /// Of a read; fixed when it first waited; 0: it did not.
    package var deadline: UInt64 = 0
    /// The read index from the leader; 0: not requested yet, `.max`: the leader could not confirm one.
    package var index: LSN = 0
    /// Deadline of a write that waits for the gate; 0: it has not waited.
    package var gateDeadline: UInt64 = 0
    /// Flow control has held it up already.
    package var isDelayed = false
    /// The id under which a BEGIN has queued for a claim.
    package var claimOwner: UInt64?

    package init() {}

    mutating func begin(_ wait: RequestWait, at now: UInt64) {
        if since == 0 { since = now }
        switch wait.event {
        case .visible, .readIndex: deadline = wait.deadline
        case .gate: gateDeadline = wait.deadline
        case .time: isDelayed = true
        case .claim: claimOwner = wait.claim?.owner
        case .indexBuilt, .retry: break
        }
    }

    /// Flow control and the gate hold up each slice of a long write anew.
    mutating func endAdmission() {
        isDelayed = false
        gateDeadline = 0
    }
}
