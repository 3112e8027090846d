import NexaWire

/// The fields of an incoming document that a response may have added (`ComputedFields`). They are
/// not stored, so that writing back what was read changes nothing.
///
/// The replaced document tells whether a field was computed. For a new document only the order can:
/// a response has a computed `id` before the server's fields, and a stored one behind them.
package struct EchoedFields: OptionSet, Sendable {
    package let rawValue: UInt8

    package init(rawValue: UInt8) { self.rawValue = rawValue }

    static var revision: EchoedFields { EchoedFields(rawValue: 1) }
    /// `id` beside `_id` or a server time. Without those it is the client's own way to name the key.
    static var id: EchoedFields { EchoedFields(rawValue: 2) }
    /// `id`, equal to `_id`, where a response has the computed one.
    static var leadingID: EchoedFields { EchoedFields(rawValue: 4) }

    /// Removes the fields that were computed, and returns `flags` without theirs. `showsID`: the
    /// request's dialect computes `id`; another one may still be given such a response.
    @inline(__always)
    package func removeComputed(
        from splice: inout DocumentSplice, flags: DocumentFlags, replacing old: DocumentView?, showsID: Bool
    ) -> DocumentFlags {
        if isEmpty { return flags }
        if contains(.revision), let old { _ = splice.removeEntry { ComputedFields.isRevision($0, of: old) } }
        guard contains(showsID && old != nil ? .id : .leadingID), old?.flags.contains(.ownID) != true else { return flags }
        let isRemoved = splice.removeEntry { entry in
            var reader = MessagePackReader(entry)
            guard let name = try? reader.readStringBytes(), ComputedFields(path: name) == .id else { return false }
            return old.map { DocumentKey.isKey($0.key, of: UnsafeRawBufferPointer(rebasing: entry[reader.position...])) } ?? true
        }
        return isRemoved ? flags.subtracting(.ownID) : flags
    }
}
