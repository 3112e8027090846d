import NexaWire

/// The top-level field names of documents, in the order of their first occurrence: the columns of a
/// delimited file for which none are given.
package struct FoundFields {
    /// The number of columns of a spreadsheet.
    private static let countMax: Int = 16_384

    private var names: [[UInt8]] = []
    private var places: [[UInt8]: Int] = [:]
    private var nameByteCount: Int = 0

    package init() {}

    /// A table has at least one column.
    package var columns: [String] { names.isEmpty ? ["_id"] : names.map { String(decoding: $0, as: UTF8.self) } }

    package mutating func add(_ document: UnsafeRawBufferPointer) throws(MessagePackError) {
        var reader = MessagePackReader(document)
        var place = -1
        for _ in 0..<(try reader.readMapHeader()) {
            let name = try reader.readStringBytes()
            try reader.skipValue()
            // Documents mostly have their fields in the same order.
            place += 1
            if place < names.count && names[place].elementsEqual(name) { continue }
            let key = [UInt8](name)
            place = places[key] ?? names.count
            guard place == names.count, !hasTooMany else { continue }
            names.append(key)
            places[key] = place
            nameByteCount += key.count
        }
    }

    private var hasTooMany: Bool { names.count > Self.countMax || nameByteCount > HeaderRow.byteCountMax / 2 }

    /// Throws if `add` has dropped a name.
    package func check() throws(TransferError) {
        guard hasTooMany else { return }
        throw .unusable(
            "the documents have more than \(Self.countMax) different fields, or \(HeaderRow.byteCountMax >> 21) MiB of "
                + "field names: choose the columns with --fields, or export to JSON")
    }
}
