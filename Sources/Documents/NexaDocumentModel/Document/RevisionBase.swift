import NexaSystem
import NexaWire

/// The `_rev` of a document: `RevisionBase` plus the LSN of its last write.
package typealias Revision = UInt64

/// What a database adds to its cluster's LSNs to make revisions.
///
/// Each cluster counts its own LSNs, so the base grows with every change of owner, beyond all that
/// the earlier owners can have issued. No revision of a database therefore recurs, and all are
/// below 2^53, which JavaScript's numbers hold exactly.
package struct RevisionBase: Comparable, Sendable {
    /// The bound on a log whose length is not known: 22 years of 100,000 commits a second.
    package static let logLengthMax: UInt64 = 1 << 46
    private static let valueMax: UInt64 = (1 << 53) - logLengthMax

    /// Of a database that has never moved: its revisions are LSNs.
    package static var zero: RevisionBase { RevisionBase(unchecked: 0) }
    /// Of a database that has moved without a base, so that its earlier revisions are the LSNs of
    /// logs of unknown length.
    package static var beyondAnyLSN: RevisionBase { RevisionBase(unchecked: logLengthMax) }

    package let value: UInt64

    /// Nil if it leaves no room for a log.
    package init?(_ value: UInt64) {
        guard value <= Self.valueMax else { return nil }
        self.value = value
    }

    @inline(__always)
    package init(unchecked value: UInt64) { self.value = value }

    /// The base of the next owner, if this one has stopped writing at `fence`.
    package func next(afterFence fence: LSN) throws(DocumentError) -> RevisionBase {
        guard fence <= Self.valueMax, let next = RevisionBase(value + fence) else {
            throw DocumentError(
                .tooLarge, "The database has used up its revisions and cannot change its owner: restore it as a new database")
        }
        return next
    }

    /// The base with which an owner takes back the database that it released at `fence`, from a
    /// lost cluster whose last LSN is not known.
    package func next(afterLossSince fence: LSN) throws(DocumentError) -> RevisionBase {
        try next(afterFence: fence).next(afterFence: Self.logLengthMax)
    }

    /// The LSN 0, of a write that is not committed, is the revision 0.
    @inline(__always)
    package func revision(at lsn: LSN) -> Revision { lsn == 0 ? 0 : value &+ lsn }

    package static func < (left: RevisionBase, right: RevisionBase) -> Bool { left.value < right.value }
}
