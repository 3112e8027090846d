// A few bytes outside the cluster that all its nodes see alike and change one after the other: what a witness and etcd have in common.

/// The bytes and how often they were written; versions only grow.
package struct SharedValue: Hashable, Sendable {
    package var bytes: [UInt8]
    package var version: UInt64

    package init(bytes: [UInt8], version: UInt64) {
        self.bytes = bytes
        self.version = version
    }
}

/// Why a request has no result; a write may have happened or not.
package struct SharedRecordFailure: Error, Hashable {
    package var reason: String

    package init(_ reason: String) { self.reason = reason }
}

/// Reads and writes are linearizable, and a write is on disk before it is answered.
package protocol SharedRecord: Sendable {
    /// Nil when nothing was written yet.
    func read(_ deliver: @escaping @Sendable (Result<SharedValue?, SharedRecordFailure>) -> Void)

    /// Replaces the value if its version is still `version` (0: if there is none). False when somebody else has written since.
    func write(
        _ bytes: [UInt8], over version: UInt64, _ deliver: @escaping @Sendable (Result<Bool, SharedRecordFailure>) -> Void)

    /// Whether every write takes space in the store until an operator compacts it.
    var keepsRevisions: Bool { get }
}

extension SharedRecord {
    package var keepsRevisions: Bool { false }
}
