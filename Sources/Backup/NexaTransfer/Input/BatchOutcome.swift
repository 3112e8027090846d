/// The results for the records of a batch.
package struct BatchOutcome: Sendable {
    /// Documents that the node wrote.
    package var written = 0
    package var rejects: [Reject] = []
    var cells = CellCensus()
    var findings = InputFindings()

    package init() {}
}

/// A rejected record, with the information that the user needs to correct it.
package struct Reject: Equatable, Sendable, CustomStringConvertible {
    package let record: UInt64
    /// The line on which the record begins; nil if it is unknown.
    package let line: UInt64?
    package let offset: UInt64
    package let bytes: [UInt8]
    package let reason: String

    package init(record: UInt64, line: UInt64? = nil, offset: UInt64, bytes: [UInt8], reason: String) {
        self.record = record
        self.line = line
        self.offset = offset
        self.bytes = bytes
        self.reason = reason
    }

    package var description: String { "\(Self.place(record: record, line: line, offset: offset)): \(reason)" }

    static func place(record: UInt64, line: UInt64?, offset: UInt64) -> String {
        "record \(record), \(line.map { "on line \($0), " } ?? "")at byte \(offset)"
    }
}
