/// Collects the values of Extended JSON that `JSONParser` does not store with their own type, so
/// that an import can report them. Used by one thread.
package final class ConversionLog {
    package enum Kind: Int, CaseIterable, Sendable {
        case objectID, uuid, decimal, regex, vector, idField
        case binarySubtype, symbol, undefined, timestamp, legacyRegex, code, dbPointer, keyBound

        /// Whether keeping types avoids the conversion.
        package var isAvoidable: Bool { rawValue <= Self.idField.rawValue }

        /// For a map with this first key, which the parser has replaced or left a map. Binary
        /// values are classified by their subtype instead.
        init?(key: String, isReplaced: Bool) {
            switch (isReplaced, key) {
            case (true, "$oid"): self = .objectID
            case (true, "$uuid"): self = .uuid
            case (true, "$numberDecimal"): self = .decimal
            case (true, "$symbol"): self = .symbol
            case (true, "$undefined"): self = .undefined
            case (false, "$regularExpression"): self = .regex
            case (false, "$regex"): self = .legacyRegex
            case (false, "$timestamp"): self = .timestamp
            case (false, "$code"): self = .code
            case (false, "$dbPointer"): self = .dbPointer
            case (false, "$minKey"), (false, "$maxKey"): self = .keyBound
            default: return nil
            }
        }
    }

    /// One element for each value since `removeAll`.
    package private(set) var kinds: [Kind] = []

    package init() {}

    package func append(_ kind: Kind) { kinds.append(kind) }

    package func removeAll() {
        if !kinds.isEmpty { kinds.removeAll(keepingCapacity: true) }
    }
}
