/// JSON merge patch (RFC 7396) on MessagePack values: null removes a field, an object is merged into an object, any other value
/// replaces the old one.
///
/// The cost is proportional to the sum of the sizes of target and patch, because fields are found through a dictionary.

import NexaWire

package enum MergePatch {
    /// `target` with `patch` merged in. The fields of the target keep their order; new ones are added at the end.
    package static func apply(_ patch: MessagePackValue, to target: MessagePackValue?) -> MessagePackValue {
        guard case .map(let changes) = patch else { return patch }
        var entries: [MessagePackValue.Entry?] = target?.mapValue ?? []
        var places: [String: Int] = [:]
        for (place, entry) in entries.enumerated() {
            if let name = entry?.key.stringValue { places[name] = place }
        }
        for change in changes {
            // JSON has only string keys.
            guard let name = change.key.stringValue else { continue }
            if change.value == .null {
                if let place = places.removeValue(forKey: name) { entries[place] = nil }
            } else if let place = places[name], let old = entries[place]?.value {
                entries[place]?.value = apply(change.value, to: old)
            } else {
                places[name] = entries.count
                entries.append(.init(key: change.key, value: apply(change.value, to: nil)))
            }
        }
        return .map(entries.compactMap(\.self))
    }
}
