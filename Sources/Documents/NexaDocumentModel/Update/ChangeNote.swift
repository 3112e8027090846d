/// What a write adds to its operations in the log for readers of the log, who could not tell it otherwise (see
/// `NexaStorage.BatchOperation.note`).
///
///     put of a document that replaced one   bitmap: bit n (of byte n / 8, lowest first) is set when the n-th of the user's
///                                           fields came from the update. Empty or absent: that is not known, and the document
///                                           may have been replaced as a whole.
///                                           If fields were removed or arrays shortened, the bitmap has a bit for each field.
///                                           Behind it come a MessagePack list of the removed names and, for arrays that only
///                                           lost elements at their end, a MessagePack map of their paths to their new sizes
///     put whose `_updated_at` is not the    "restored", then the time of the write as below. If it replaced a document, these
///     time of the write                     follow the note above, with a bit for each field, and the byte 0xC1.
///                                           A replacement as a whole has "replaced" for "restored". Its note above is the
///                                           difference, because releases up to 1.1.0 take every note for that of an update
///     delete of a document                  u64 BE, microseconds since 1970
///     drop of a collection or database      MessagePack map {database, name?, dropped_at}
///     other change of the catalog           u64 BE, microseconds since 1970; absent in older logs
///
/// A note costs its own bytes and two more: three for an update of a document with up to eight fields. Readers ignore a note that
/// they cannot decode.

import NexaSystem
import NexaWire

package enum ChangeNote {
    /// Sets the bit of the user's field at `place`.
    @inline(__always)
    static func mark(_ place: Int, in bitmap: inout ContiguousArray<UInt8>) {
        while bitmap.count <= place >> 3 { bitmap.append(0) }
        bitmap[place >> 3] |= 1 << UInt8(place & 7)
    }

    @inline(__always)
    package static func isMarked(_ place: Int, in bitmap: UnsafeRawBufferPointer) -> Bool {
        place >> 3 < bitmap.count && bitmap[place >> 3] & (1 << UInt8(place & 7)) != 0
    }

    /// An array that only lost elements at its end.
    struct TruncatedArray {
        let path: UnsafeRawBufferPointer
        let newSize: Int
    }

    /// Adds what was removed to the bitmap of a document that has `fieldCount` of the user's fields now.
    static func markRemoved(
        _ names: ContiguousArray<UnsafeRawBufferPointer>, _ arrays: ContiguousArray<TruncatedArray>, fieldCount: Int,
        in bitmap: inout ContiguousArray<UInt8>
    ) {
        while bitmap.count < (fieldCount + 7) / 8 { bitmap.append(0) }
        let list = OutputBytes(capacity: 64)
        list.writeArrayHeader(names.count)
        for name in names { list.writeString(bytes: name) }
        if !arrays.isEmpty {
            list.writeMapHeader(arrays.count)
            for array in arrays {
                list.writeString(bytes: array.path)
                list.writeInt(array.newSize)
            }
        }
        bitmap.append(contentsOf: list.bytes)
    }

    /// The note of several updates that together made `new` of `old`. Updates keep the order of
    /// fields, so one pass over both suffices; a field that has moved counts as updated.
    package static func difference(from old: UnsafeRawBufferPointer, to new: UnsafeRawBufferPointer) -> ContiguousArray<UInt8> {
        guard var before = FieldWalk(old), var after = FieldWalk(new) else { return [] }
        // The server's own three come first.
        for _ in 0..<3 { guard before.next(), after.next() else { return [] } }
        var (note, missing): (ContiguousArray<UInt8>, ContiguousArray<UnsafeRawBufferPointer>) = ([0], [])
        var (place, hasField) = (0, after.next())
        while before.next() {
            guard hasField, areEqual(before.name, after.name) else {
                missing.append(before.name)
                continue
            }
            if !areEqual(before.value, after.value) { mark(place, in: &note) }
            (place, hasField) = (place + 1, after.next())
        }
        var appended: Set<[UInt8]> = []
        while hasField {
            mark(place, in: &note)
            if !missing.isEmpty { appended.insert(Array(after.name)) }
            (place, hasField) = (place + 1, after.next())
        }
        missing.removeAll { appended.contains(Array($0)) }
        guard !missing.isEmpty else { return note }
        if place == 0 { note = [] }
        markRemoved(missing, [], fieldCount: place, in: &note)
        return note
    }

    /// The list of removed names behind the bitmap, and the map of truncated arrays; no bytes where there is none.
    package static func removed(
        in note: UnsafeRawBufferPointer, fieldCount: Int
    ) -> (names: UnsafeRawBufferPointer, arrays: UnsafeRawBufferPointer) {
        let start = (fieldCount + 7) / 8
        guard start < note.count else { return (.none, .none) }
        var reader = MessagePackReader(UnsafeRawBufferPointer(rebasing: note[start...]))
        guard reader.nextKind == .array, let names = try? reader.readRawValue(), payloadIsValid(names) else {
            return (.none, .none)
        }
        guard reader.nextKind == .map, let arrays = try? reader.readRawValue(), payloadIsValid(arrays) else {
            return (names, .none)
        }
        // No names were removed: the empty list is there because the map comes second.
        return (names[0] == 0x90 ? .none : names, arrays)
    }

    /// The note of a delete.
    package static func time(_ microseconds: Int64) -> UInt64 { UInt64(bitPattern: microseconds).bigEndian }

    package static func time(in note: UnsafeRawBufferPointer) -> Int64? {
        guard note.count == 8, let base = note.baseAddress else { return nil }
        return Int64(bitPattern: ByteOrder.loadBE(base))
    }

    /// The note of a new document whose `_updated_at` does not date the write.
    package static func restored(at microseconds: Int64) -> ContiguousArray<UInt8> {
        withUnsafeBytes(of: restoredWords(at: microseconds)) { ContiguousArray($0) }
    }

    /// The bytes of `restored(at:)`, without an allocation.
    package static func restoredWords(at microseconds: Int64) -> (UInt64, UInt64) {
        (UInt64(0x7265_7374_6F72_6564).bigEndian, time(microseconds))
    }

    /// The same for a document that replaces one, with the note of that change. No MessagePack value
    /// begins with 0xC1, so `removed(in:fieldCount:)` stops there, in every release.
    package static func restored(
        at microseconds: Int64, behind note: ContiguousArray<UInt8>, fieldCount: Int, isReplacement: Bool
    ) -> ContiguousArray<UInt8> {
        var dated: ContiguousArray<UInt8> = note
        while dated.count < (fieldCount + 7) / 8 { dated.append(0) }
        dated.append(0xC1)
        dated.append(contentsOf: (isReplacement ? "replaced" : "restored").utf8)
        withUnsafeBytes(of: time(microseconds)) { dated.append(contentsOf: $0) }
        return dated
    }

    package static func restoreTime(in note: UnsafeRawBufferPointer) -> Int64? {
        guard isDated(note, by: "restored") || isDated(note, by: "replaced") else { return nil }
        return time(in: UnsafeRawBufferPointer(rebasing: note[(note.count - 8)...]))
    }

    /// Whether the note of a put that replaced a document tells what an update has changed.
    package static func describesUpdate(_ note: UnsafeRawBufferPointer) -> Bool {
        note.count > 0 && !isDated(note, by: note.count == 16 ? "restored" : "replaced")
    }

    /// Whether the note ends with `word`, of eight bytes, and a time.
    @inline(__always)
    private static func isDated(_ note: UnsafeRawBufferPointer, by word: String) -> Bool {
        let start: Int = note.count - 16
        return (start == 0 || (start > 0 && note[start - 1] == 0xC1)) && note[start...].starts(with: word.utf8)
    }

    /// The note of a drop: names and time.
    package static func drop(database: String, collection: String?, at microseconds: Int64) -> [UInt8] {
        var entries: [MessagePackValue.Entry] = [.init("database", .string(database))]
        if let collection { entries.append(.init("name", .string(collection))) }
        entries.append(.init("dropped_at", .int(microseconds)))
        return MessagePackValue.map(entries).encoded()
    }

    package static func drop(in note: UnsafeRawBufferPointer) -> (database: String, collection: String?, microseconds: Int64?)? {
        guard note.count > 0, let map = try? MessagePackValue(decoding: note), let database = map["database"]?.stringValue
        else { return nil }
        return (database, map["name"]?.stringValue, map["dropped_at"]?.intValue)
    }
}
