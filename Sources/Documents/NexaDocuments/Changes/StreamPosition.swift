import NexaSystem

/// All that a subscriber has received; the content of a resume token.
package struct StreamPosition: Equatable, Sendable {
    package var log: ChangePosition
    /// Of a live query that is still reading its collection: the subscriber has the matches up to
    /// this key, as of `log`. Empty: none yet.
    package var scanKey: [UInt8]?
    /// `log` is in the WAL of the cluster that has owned the database in this `Placement.generation`.
    package var generation: UInt64

    package init(_ log: ChangePosition, scanKey: [UInt8]? = nil, generation: UInt64 = 0) {
        (self.log, self.scanKey, self.generation) = (log, scanKey, generation)
    }

    /// The first record that the WAL must still have; nil if the stream can start at any later one.
    package var neededLSN: LSN? { scanKey?.isEmpty == true ? nil : log.nextLSN }

    /// Whether a subscriber at `other` has received more.
    package func precedes(_ other: StreamPosition) -> Bool {
        if generation != other.generation { return generation < other.generation }
        if log.precedes(other.log) { return true }
        guard !other.log.precedes(log), let scanKey else { return false }
        return other.scanKey.map { scanKey.lexicographicallyPrecedes($0) } ?? true
    }
}
