/// Collects the values of Extended JSON whose types have no counterpart here, so that an import can
/// report them. Used by one thread.
package final class ConversionLog {
    package enum Kind: Int, CaseIterable, Sendable {
        case symbol, undefined, timestamp, legacyRegex, code, dbPointer, keyBound

        /// For a map with this first key.
        init?(key: String) {
            switch key {
            case "$symbol": self = .symbol
            case "$undefined": self = .undefined
            case "$regex": self = .legacyRegex
            case "$timestamp": self = .timestamp
            case "$code": self = .code
            case "$dbPointer": self = .dbPointer
            case "$minKey", "$maxKey": self = .keyBound
            default: return nil
            }
        }
    }

    /// One element for each value since `removeAll`.
    package private(set) var kinds: [Kind] = []

    package init() {}

    package func append(_ kind: Kind) { kinds.append(kind) }

    /// Adds the kind of a MessagePack map, if it has one.
    func note(_ map: UnsafeRawBufferPointer) {
        var reader = MessagePackReader(map)
        guard let count = try? reader.readMapHeader(), count <= 2, let key = try? reader.readString(), let kind = Kind(key: key)
        else { return }
        kinds.append(kind)
    }

    package func removeAll() {
        if !kinds.isEmpty { kinds.removeAll(keepingCapacity: true) }
    }
}
