/// The position up to which a subscriber has all changes: in the log, down to the operation within a record. The same on every
/// node of a cluster.

import NexaStorage
import NexaSystem

package struct ChangePosition: Hashable, Sendable {
    /// `index` of a position behind all operations of its record.
    package static let wholeRecord = UInt32.max

    /// The record, and the leadership that wrote it.
    package var record: LogPosition
    /// How many operations of the record the subscriber has; `wholeRecord`: all of them.
    package var index: UInt32
    /// The chain of the log in front of the record that is read next (see `LogChain`): two logs with the same chain there have
    /// the same history. 0: not known.
    package var chain: UInt64

    package init(_ record: LogPosition, index: UInt32 = wholeRecord, chain: UInt64 = 0) {
        self.record = record
        self.index = index
        self.chain = chain
    }

    /// The record that is read next.
    package var nextLSN: LSN { index == Self.wholeRecord && record.lsn < .max ? record.lsn + 1 : record.lsn }
    /// How many operations of that record the subscriber has.
    package var toldCount: UInt32 { index == Self.wholeRecord ? 0 : index }

    package func precedes(_ other: ChangePosition) -> Bool { (nextLSN, toldCount) < (other.nextLSN, other.toldCount) }
}
