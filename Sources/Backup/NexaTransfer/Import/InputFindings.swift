/// What the records of a run show about the input as a whole.
struct InputFindings: Sendable {
    /// The columns of a sheet that have a date cell.
    var dateColumns: Set<Int> = []
    var conversions = Conversions()
    /// The number of records that took the id of a stored document (`IDMatching`).
    var matchedIDCount = 0

    mutating func merge(_ other: InputFindings) {
        dateColumns.formUnion(other.dateColumns)
        conversions.merge(other.conversions)
        matchedIDCount += other.matchedIDCount
    }

    var warnings: [String] {
        var warnings: [String] = conversions.warning.map { [$0] } ?? []
        if matchedIDCount > 0 {
            warnings.append(
                "matched \(counted(matchedIDCount, "record")) to existing documents that have the same _id in another type; "
                    + "the documents keep their ids (--exact-ids keeps such records apart)")
        }
        return warnings
    }
}
