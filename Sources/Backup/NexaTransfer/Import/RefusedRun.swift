/// Consecutive records that the node has rejected for one reason. Run-length encoding keeps the
/// checkpoint small when a file is imported over its own documents.
package struct RefusedRun: Equatable, Sendable {
    /// Stands for a reason that neither a rejects file nor the summary would show.
    static let unstatedReason: String = "the node rejected it in an earlier run"

    package var records: Range<UInt64>
    package let reason: String

    package init(_ records: Range<UInt64>, reason: String) {
        self.records = records
        self.reason = reason
    }
}

extension [RefusedRun] {
    /// `record` must follow those that are there.
    mutating func append(record: UInt64, reason: String) {
        if let last, last.records.upperBound == record, last.reason == reason {
            self[count - 1].records = last.records.lowerBound..<record + 1
        } else {
            append(RefusedRun(record..<record + 1, reason: reason))
        }
    }
}
