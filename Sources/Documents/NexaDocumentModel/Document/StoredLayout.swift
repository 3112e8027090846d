import NexaWire

/// The bytes of the server's own fields in a stored document, written and found again:
///
///     a3 "_id"           the id
///     ab "_created_at"   ba, 26 bytes
///     ab "_updated_at"   ba, 26 bytes
///
/// They always come first and in this order, so that an update finds them without a search. The
/// times are in UTC, and get their zone `Z` wherever they are shown.
package struct StoredLayout {
    package static var timestampFieldByteCount: Int { 12 + 1 + TimestampFormatter.byteCount }

    /// The smallest stored value: its flags, a map's header, an `_id` of one byte and the
    /// timestamps.
    package static var valueByteCountMin: Int { 1 + 1 + 4 + 1 + 2 * timestampFieldByteCount }

    /// A walk that stands before the first of the user's entries.
    let userFields: FieldWalk
    /// Entries of the map, the server's own included.
    var fieldCount: Int { userFields.fieldCount }
    /// Offset of the first of the user's entries.
    var userFieldsStart: Int { userFields.position }
    /// Offset of the 26 bytes of `_created_at` in the document.
    package var createdAtOffset: Int { updatedAtOffset - Self.timestampFieldByteCount }
    /// Offset of the 26 bytes of `_updated_at`.
    package var updatedAtOffset: Int { userFieldsStart - TimestampFormatter.byteCount }

    /// The entries of both times.
    var timeEntries: Range<Int> { userFieldsStart - 2 * Self.timestampFieldByteCount..<userFieldsStart }

    /// Finds the parts of a stored document; nil if it is not laid out as drawn: damage.
    @inline(__always)
    package init?(_ document: UnsafeRawBufferPointer) {
        guard var walk = FieldWalk(document), walk.fieldCount >= 3, walk.next(), walk.isNamed("_id"),
            document.count - walk.position >= 2 * Self.timestampFieldByteCount
        else { return nil }
        guard Self.areTimes(at: document.baseAddress! + walk.position) else { return nil }
        walk.skip(2, byteCount: 2 * Self.timestampFieldByteCount)
        userFields = walk
    }

    /// The encoded size of `_id`, found without a walk, if it is a fixstr and the document a fixmap
    /// that can take one more field. Nil for any other layout.
    @inline(__always)
    static func shortIDByteCount(_ document: UnsafeRawBufferPointer) -> Int? {
        guard document.count >= 6, let start: UnsafeRawPointer = document.baseAddress else { return nil }
        let idTag: UInt8 = start.load(fromByteOffset: 5, as: UInt8.self)
        let byteCount: Int = 1 &+ Int(idTag & 0x1F)
        // A3 5F 69 64 is the name `_id`.
        guard start.load(as: UInt8.self) &- 0x80 < 0x0F, idTag & 0xE0 == 0xA0,
            start.loadUnaligned(fromByteOffset: 1, as: UInt32.self) == UInt32(0xA35F_6964).bigEndian,
            document.count >= 5 &+ byteCount &+ 2 * timestampFieldByteCount, areTimes(at: start + 5 + byteCount)
        else { return nil }
        return byteCount
    }

    @inline(__always)
    private static func areTimes(at entries: UnsafeRawPointer) -> Bool {
        isTimestamp(named: "_created_at", at: entries) && isTimestamp(named: "_updated_at", at: entries + timestampFieldByteCount)
    }

    /// Whether the entry is one that `writeName` and `writeTimestamp` have written.
    @inline(__always)
    private static func isTimestamp(named name: StaticString, at entry: UnsafeRawPointer) -> Bool {
        let count = name.utf8CodeUnitCount
        return entry.load(as: UInt8.self) == 0xA0 | UInt8(count) && compareBytes(entry + 1, name.utf8Start, count) == 0
            && entry.load(fromByteOffset: 1 + count, as: UInt8.self) == 0xA0 | UInt8(TimestampFormatter.byteCount)
    }

    /// Whether a top-level entry of a stored document is one of its times.
    @inline(__always)
    package static func isTime(_ entry: UnsafeRawBufferPointer) -> Bool {
        entry.count == timestampFieldByteCount
            && (isTimestamp(named: "_created_at", at: entry.baseAddress!)
                || isTimestamp(named: "_updated_at", at: entry.baseAddress!))
    }

    package static func damage(_ document: DocumentView) -> DocumentError {
        DocumentError(
            .corruption, "The stored document '\(document.key.idText)' does not have the layout of a document; run `nexadb check`"
        )
    }

    /// With the feature `verbatim`, a program's own field of such a name would be dropped or
    /// confused with the server's.
    package static func reservedName(_ name: String, _ code: ErrorCode) -> DocumentError {
        DocumentError(
            code, "The top-level field '\(name)' is reserved for the server: use another name",
            details: [.init("path", .string(name))])
    }

    // MARK: Writing

    @inline(__always)
    static func ownFieldsByteCount(key: UnsafeRawBufferPointer) -> Int {
        4 + (DocumentKey.isTyped(key) ? typedIDByteCount(key) : stringHeaderByteCount(key.count) + key.count)
            + 2 * timestampFieldByteCount
    }

    private static func typedIDByteCount(_ key: UnsafeRawBufferPointer) -> Int {
        withUnsafeTemporaryAllocation(byteCount: DocumentKey.typedIDByteCountMax(key), alignment: 1) {
            DocumentKey.writeTypedID(key, to: $0.baseAddress!)
        }
    }

    /// Writes a name of at most 31 bytes as a string.
    @inline(__always)
    static func writeName(_ name: StaticString, to target: UnsafeMutableRawPointer) -> Int {
        let count = name.utf8CodeUnitCount
        target.storeBytes(of: 0xA0 | UInt8(count), as: UInt8.self)
        (target + 1).copyMemory(from: name.utf8Start, byteCount: count)
        return count + 1
    }

    @inline(__always)
    static func writeTimestamp(_ text: UnsafeRawPointer, to target: UnsafeMutableRawPointer) -> Int {
        target.storeBytes(of: 0xA0 | UInt8(TimestampFormatter.byteCount), as: UInt8.self)
        (target + 1).copyMemory(from: text, byteCount: TimestampFormatter.byteCount)
        return 1 + TimestampFormatter.byteCount
    }

    /// Copies the entry of a time with its zone, and returns the end of the copy.
    @inline(__always)
    package static func writeZoned(_ entry: UnsafeRawPointer, to target: UnsafeMutableRawPointer) -> UnsafeMutableRawPointer {
        target.copyMemory(from: entry, byteCount: timestampFieldByteCount)
        target.storeBytes(of: 0xA0 | UInt8(TimestampFormatter.byteCount + 1), toByteOffset: 12, as: UInt8.self)
        target.storeBytes(of: UInt8(ascii: "Z"), toByteOffset: timestampFieldByteCount, as: UInt8.self)
        return target + timestampFieldByteCount + 1
    }

    static func stringHeaderByteCount(_ count: Int) -> Int {
        count < 32 ? 1 : count < 1 << 8 ? 2 : 3
    }

    /// The header of a string of at most 65,535 bytes: keys are shorter.
    @inline(__always)
    package static func writeStringHeader(_ count: Int, to target: UnsafeMutableRawPointer) -> Int {
        precondition(count < 1 << 16)
        if count < 32 {
            target.storeBytes(of: 0xA0 | UInt8(count), as: UInt8.self)
        } else if count < 1 << 8 {
            target.storeBytes(of: 0xD9, as: UInt8.self)
            target.storeBytes(of: UInt8(count), toByteOffset: 1, as: UInt8.self)
        } else {
            target.storeBytes(of: 0xDA, as: UInt8.self)
            target.storeBytes(of: UInt16(count).bigEndian, toByteOffset: 1, as: UInt16.self)
        }
        return stringHeaderByteCount(count)
    }

    static func mapHeaderByteCount(_ count: Int) -> Int {
        count < 16 ? 1 : count < 1 << 16 ? 3 : 5
    }

    @inline(__always)
    package static func writeMapHeader(_ count: Int, to target: UnsafeMutableRawPointer) -> Int {
        if count < 16 {
            target.storeBytes(of: 0x80 | UInt8(count), as: UInt8.self)
        } else if count < 1 << 16 {
            target.storeBytes(of: 0xDE, as: UInt8.self)
            target.storeBytes(of: UInt16(count).bigEndian, toByteOffset: 1, as: UInt16.self)
        } else {
            target.storeBytes(of: 0xDF, as: UInt8.self)
            target.storeBytes(of: UInt32(count).bigEndian, toByteOffset: 1, as: UInt32.self)
        }
        return mapHeaderByteCount(count)
    }
}
