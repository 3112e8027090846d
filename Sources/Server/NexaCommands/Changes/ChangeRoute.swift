import NexaDocumentModel
import NexaDocuments
import NexaSystem

/// The subscriptions of one event loop that have the same `ChangeInterest`, and the changes that
/// were routed to them.
///
/// `@unchecked Sendable`: `listeners` belongs to the loop, and the feed's lock guards the rest.
package final class ChangeRoute: Hashable, @unchecked Sendable {
    struct Condition {
        let path: FieldPath
        let hashes: Set<HashedValue>
    }

    /// The route's changes in one chunk, by their places.
    package struct Segment {
        package let chunk: ChangeChunk
        package let places: [Int32]
    }

    package let interest: ChangeInterest
    let operations: ChangeOperations
    /// The number of its event loop.
    let loop: Int
    /// What to call when the route has something new, by subscription.
    package var listeners: [ObjectIdentifier: () -> Void] = [:]

    /// Set by `ChangeRouter`: the equality by which it is indexed, and the others.
    var access: Condition?
    var residual: [Condition] = []

    /// Invariant: `segments` has all of its changes from this record up to the window's end.
    package internal(set) var floorLSN: LSN
    var segments: ArraySlice<Segment> = []
    /// Its changes in the chunk that is being read.
    var pending: [Int32] = []
    /// It is in the list of routes whose listeners are to be called.
    var isReady = false

    package init(_ interest: ChangeInterest, loop: Int, floorLSN: LSN) {
        (self.interest, operations, self.loop, self.floorLSN) = (interest, interest.scope.operations, loop, floorLSN)
    }

    package static func == (left: ChangeRoute, right: ChangeRoute) -> Bool { left === right }
    package func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(self)) }
}
