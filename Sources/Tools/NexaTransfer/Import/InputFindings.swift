import NexaWire

/// What the records of a run show about the input as a whole.
struct InputFindings: Sendable {
    /// Whether a record has a `_created_at` or `_updated_at` that no export wrote.
    var hasOwnTimes: Bool = false
    /// The columns of a sheet that have a date cell.
    var dateColumns: Set<Int> = []
    var conversions = Conversions()
    /// The number of records that took the id of a stored document (`IDMatching`).
    var matchedIDCount = 0

    mutating func merge(_ other: InputFindings) {
        hasOwnTimes = hasOwnTimes || other.hasOwnTimes
        dateColumns.formUnion(other.dateColumns)
        conversions.merge(other.conversions)
        matchedIDCount += other.matchedIDCount
    }

    var warnings: [String] {
        var warnings = conversions.warnings
        if matchedIDCount > 0 {
            warnings.append(
                "matched \(counted(matchedIDCount, "record")) to existing documents that have the same _id in another type; "
                    + "the documents keep their ids (--exact-ids keeps such records apart)")
        }
        if hasOwnTimes {
            warnings.append(
                "warning: the input's _created_at and _updated_at are not stored, because the node sets these fields; "
                    + "rename them to keep their values")
        }
        return warnings
    }

    static func hasOwnTimes(_ document: UnsafeRawBufferPointer) -> Bool {
        isOwnTime(RecordEncoder.find("_created_at", in: document)) || isOwnTime(RecordEncoder.find("_updated_at", in: document))
    }

    /// False for an empty value, and for the node's format, 2026-12-31T08:30:00.000000.
    private static func isOwnTime(_ value: UnsafeRawBufferPointer?) -> Bool {
        guard let value else { return false }
        var reader = MessagePackReader(value)
        guard reader.nextKind == .string, let text = try? reader.readStringBytes() else { return reader.nextKind != .null }
        if text.count != 26 { return !text.isEmpty }
        return text[10] != UInt8(ascii: "T") || text[19] != UInt8(ascii: ".")
    }
}
