import NexaWire

/// The indexes and the validator that are created after the documents are imported.
struct ImportCatalog {
    var indexes: [ImportIndex] = []
    var validator: ImportValidator?

    /// Removes those whose filter or schema meets an objection, and returns a line for each.
    mutating func remove(objecting objection: (MessagePackValue) -> String?) -> [String] {
        remove(index: { objection($0.filter) }, validator: { objection($0.definition) })
    }

    /// Removes those that the node will refuse, and returns a line for each.
    mutating func removeInvalid() -> [String] { remove(index: \.objection, validator: \.objection) }

    private mutating func remove(index: (ImportIndex) -> String?, validator check: (ImportValidator) -> String?) -> [String] {
        var lines = indexes.compactMap { each in index(each).map { "index '\(each.text)': \($0)" } }
        indexes.removeAll { index($0) != nil }
        if let reason = validator.flatMap(check) {
            lines.append("validator: \(reason)")
            validator = nil
        }
        return lines
    }
}
