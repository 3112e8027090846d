import NexaWire

/// The `_created_at` and `_updated_at` that a write brings. They are stored exactly or refused,
/// unless the write only returns what it has read: then `_updated_at` advances.
package struct SuppliedTimes: Sendable {
    /// Departures from that, for imports and for the rows of a pipeline.
    package struct Rules: OptionSet, Sendable {
        package let rawValue: UInt8
        package init(rawValue: UInt8) { self.rawValue = rawValue }

        /// No write counts as a write-back.
        package static var exact: Rules { Rules(rawValue: 1) }
        /// `_created_at` counts only for a new document.
        package static var inheritsCreation: Rules { Rules(rawValue: 2) }
        package static var ignoresCreation: Rules { Rules(rawValue: 4) }
        package static var ignoresUpdate: Rules { Rules(rawValue: 8) }
    }

    /// Microseconds since 1970, or `absent`. Optionals would double the size of a batch's items' times.
    private var times: (created: Int64, updated: Int64) = (Self.absent, Self.absent)
    private static var absent: Int64 { -1 }
    /// The first second of the year 10000.
    private static var secondsEnd: Int64 { 253_402_300_800 }

    package init() {}

    package var created: Int64? { times.created == Self.absent ? nil : times.created }
    package var updated: Int64? { times.updated == Self.absent ? nil : times.updated }

    @inline(__always)
    package var isEmpty: Bool { times.created & times.updated == Self.absent }

    /// Those of a stored document; empty if it is damaged, which the write reports.
    private init(of document: DocumentView) {
        guard let layout = StoredLayout(document.bytes) else { return }
        func time(at offset: Int) -> Int64 {
            let text = UnsafeRawBufferPointer(rebasing: document.bytes[offset...].prefix(TimestampFormatter.byteCount))
            return TimestampFormatter.microseconds(text) ?? Self.absent
        }
        times = (time(at: layout.createdAtOffset), time(at: layout.updatedAtOffset))
    }

    /// Takes a top-level field if it is one of the times, and returns whether it is. `code` is that
    /// of a refusal.
    package mutating func take(_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, _ code: ErrorCode)
        throws(DocumentError) -> Bool
    {
        if name.elementsEqual("_created_at".utf8) {
            times.created = try Self.microseconds(value, of: "_created_at", code)
        } else if name.elementsEqual("_updated_at".utf8) {
            times.updated = try Self.microseconds(value, of: "_updated_at", code)
        } else {
            return false
        }
        return true
    }

    /// Takes the `created_at` of a batch's operation.
    package mutating func takeCreation(_ value: UnsafeRawBufferPointer) throws(DocumentError) {
        let time: Int64 = try Self.microseconds(value, of: "created_at", .badRequest)
        guard created == nil || time == times.created else {
            throw DocumentError(
                .badRequest, "'created_at' and the document's '_created_at' differ", details: [.init("field", "created_at")])
        }
        times.created = time
    }

    /// Null and the empty string are what a typed program sends for a field that it has not set.
    private static func microseconds(_ value: UnsafeRawBufferPointer, of name: StaticString, _ code: ErrorCode)
        throws(DocumentError) -> Int64
    {
        if value.kind == .null || value.textBytes?.isEmpty == true { return absent }
        func refusal(_ reason: String) -> DocumentError {
            DocumentError(code, "'\(name)' \(reason)", details: [.init("path", .string("\(name)"))])
        }
        guard let instant: Timestamp = value.date else { throw refusal("must be a timestamp or an ISO 8601 string") }
        guard (0..<secondsEnd).contains(instant.seconds) else { throw refusal("must lie in the years 1970 to 9999") }
        guard instant.nanoseconds % 1000 == 0 else { throw refusal("is stored in whole microseconds: round it") }
        return instant.seconds * 1_000_000 + Int64(instant.nanoseconds / 1000)
    }

    /// These times, and those of `other` where they are absent.
    package func completed(by other: SuppliedTimes) -> SuppliedTimes {
        var result = SuppliedTimes()
        result.times = (created ?? other.times.created, updated ?? other.times.updated)
        return result
    }

    /// Those that differ from the times of `document`.
    package func subtracting(timesOf document: DocumentView) -> SuppliedTimes {
        if isEmpty { return self }
        var result: SuppliedTimes = self
        let stored = SuppliedTimes(of: document).times
        if times.created == stored.created { result.times.created = Self.absent }
        if times.updated == stored.updated { result.times.updated = Self.absent }
        return result
    }

    /// The times to store in place of the usual ones. `hasID`: they stand beside `_id`.
    @inline(__always)
    package func resolved(replacing old: DocumentView?, hasID: Bool, _ rules: Rules) -> SuppliedTimes {
        isEmpty ? self : resolve(old, hasID, rules)
    }

    @inline(never)
    private func resolve(_ old: DocumentView?, _ hasID: Bool, _ rules: Rules) -> SuppliedTimes {
        var result: SuppliedTimes = self
        if rules.contains(.ignoresUpdate) { result.times.updated = Self.absent }
        if rules.contains(.ignoresCreation) || (rules.contains(.inheritsCreation) && old != nil) {
            result.times.created = Self.absent
        }
        guard let old, !rules.contains(.exact) else { return result }
        let stored = SuppliedTimes(of: old).times
        // Any earlier version may have been read. Without `_created_at`, it is recognized by a time
        // within the life of the document, but only beside `_id`: a backfill sets such times.
        let earliest: Int64 = hasID ? min(stored.created, stored.updated) : stored.updated
        let isOfDocument: Bool = created == nil ? times.updated >= earliest : times.created == stored.created
        return isOfDocument && times.updated <= stored.updated ? SuppliedTimes() : result
    }
}
