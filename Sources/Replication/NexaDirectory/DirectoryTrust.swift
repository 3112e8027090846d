import NexaDocuments
import NexaSettings

/// Whether a node may believe that a name without an entry is free. Pure; times are in nanoseconds.
///
/// A node detects that etcd has lost data by a position below one that it has seen. Changes of the
/// last second are known only to those who made them, so after each interruption it gives them time
/// to start the rebuild.
package struct DirectoryTrust: Sendable {
    /// A round of every node, and one that times out on a token of the former etcd.
    private static let graceNanoseconds: UInt64 = 3_000_000_000

    private let address: CoordinationAddress
    /// The highest that was seen.
    package private(set) var position = DirectoryPosition(era: 0, changeCount: 0)
    private var lostEra: UInt64?
    /// Set if the setting names another directory than the cluster has joined.
    package private(set) var mismatch: String?
    private var membership: DirectoryMembership?
    private var isInterrupted: Bool = false
    private var graceEnd: UInt64 = 0
    private var term: String?

    package init(_ address: CoordinationAddress) { self.address = address }

    /// Stays until a rebuild has begun the next era: later changes could hide the loss.
    package var hasLostData: Bool { lostEra == position.era }

    /// Call it before each read, and pass its result to `observe`: two threads read, so `position`
    /// may grow past a response that is on its way.
    package mutating func expect(_ membership: DirectoryMembership?) -> DirectoryPosition {
        self.membership = membership
        guard let membership else { return position }
        if term == nil { isInterrupted = true }
        if CoordinationAddress(parsing: membership.address)?.name != address.name { mismatch = Self.describe(membership) }
        position = max(position, DirectoryPosition(era: membership.era, changeCount: membership.changeCount))
        return position
    }

    package mutating func interrupt() { isInterrupted = true }

    package mutating func observe(_ head: DirectoryHead, expected: DirectoryPosition, now: UInt64) {
        var isReplaced: Bool = false
        if let membership, let id = head.id, id != membership.directoryID {
            // At the same place, a new cluster has been the first to find an empty etcd.
            isReplaced =
                CoordinationAddress(parsing: membership.address)?.endpoints.contains(where: address.endpoints.contains) == true
            if !isReplaced { mismatch = Self.describe(membership) }
        }
        guard mismatch == nil else { return }
        if head.position < expected || (isReplaced && head.position.era <= membership?.era ?? 0) {
            lostEra = max(lostEra ?? 0, expected.era)
        }
        position = max(position, head.position)
        if isInterrupted || head.term != term ?? head.term { graceEnd = now + Self.graceNanoseconds }
        (isInterrupted, term) = (false, head.term)
    }

    /// Nil if `head` has all entries. `isAlone`: no other cluster is known.
    package func doubt(_ head: DirectoryHead, isAlone: Bool, now: UInt64) -> String? {
        if let mismatch { return mismatch }
        if hasLostData { return "etcd has lost data" }
        if !head.awaited.isEmpty { return Self.describe(awaited: Array(head.awaited.keys)) }
        return now < graceEnd && !isAlone ? "etcd has only just become reachable" : nil
    }

    static func describe(awaited ids: [String]) -> String {
        "the directory is being rebuilt, and waits for the clusters \(ids.sorted().prefix(10).joined(separator: ", ")). "
            + "If one is gone, run nexadb directory remove or nexadb directory skip with its id"
    }

    private static func describe(_ membership: DirectoryMembership) -> String {
        "this cluster has joined another directory, \(membership.address): correct the setting directory, "
            + "or start with leave-directory first"
    }
}
