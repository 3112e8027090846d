import NexaDocumentModel
import NexaWire

/// The values of a row that `$lookup` compares the foreign field with: those at the local path, or null if there are none, as in
/// an empty array.
final class LocalValues {
    struct Segment {
        let name: [UInt8]
        /// The element that the name selects in an array, if it is a number without leading zeros.
        let index: Int?

        init(_ name: ArraySlice<UInt8>) {
            let text = String(decoding: name, as: UTF8.self)
            self.name = Array(name)
            index = Int(text).flatMap { $0 >= 0 && String($0) == text ? $0 : nil }
        }
    }

    /// Beyond so many values, repeated ones are dropped, each of which would find the same documents again.
    private static let uncheckedCount: Int = 8

    let path: [Segment]
    private let work: WorkClock
    private let seen: GroupTable
    /// One side holds server times, so a time also stands for both spellings of that, as in a filter,
    /// and a server time for its timestamp.
    var asServerTimes = false
    /// The path has met an array in some row.
    private(set) var hasMetArray = false
    /// They point into the row, or into `seen`.
    private(set) var values: ReservedList<ValueBytes>

    init(_ path: [Segment], _ work: WorkClock) {
        self.path = path
        self.work = work
        seen = GroupTable([], for: "$lookup", work)
        values = ReservedList(work.context, for: "$lookup")
    }

    func read(_ row: ValueBytes, orNull: Bool = true) throws(DocumentError) {
        removeAll()
        try collect(row, depth: 0)
        if values.count == 0, orNull { try values.append(SingleByteValues().null) }
    }

    /// Makes `value` the only one, even if it is an array.
    func set(_ value: ValueBytes) throws(DocumentError) {
        removeAll()
        try add(value.count > 0 ? value : SingleByteValues().null)
    }

    func contains(_ value: ValueBytes) throws(DocumentError) -> Bool {
        try work.note(value.count)
        for index in 0..<min(values.count, Self.uncheckedCount) where work.collation.equates(values.elements[index], value) {
            return true
        }
        return seen.count > 0 && seen.find(value) != nil
    }

    private func removeAll() {
        values.removeAll()
        if seen.count > 0 { seen.removeAll() }
    }

    private func add(_ value: ValueBytes) throws(DocumentError) {
        if asServerTimes, let instant = value.date, instant.nanoseconds % 1000 == 0 {
            for zone in ["", "Z"] {
                let text = MessagePackValue.string(TimestampFormatter.text(of: instant) + zone).encoded()
                let group = try text.span.withUnsafeBytes { text throws(DocumentError) in try seen.group(text) }
                try values.append(seen.key(group))
            }
            if value.serverTime != nil {
                let group = try instant.withValue { (time: ValueBytes) throws(DocumentError) -> GroupTable.Group in
                    try seen.group(time)
                }
                return try values.append(seen.key(group))
            }
        }
        if values.count >= Self.uncheckedCount {
            let count = seen.count
            _ = try seen.group(value)
            if seen.count == count { return }
        }
        try values.append(value)
    }

    /// The path enters an array by index, or else each map in it. An array at its end stands for its elements.
    private func collect(_ value: ValueBytes, depth: Int) throws(DocumentError) {
        let isAtEnd = depth == path.count
        guard value.isArray else {
            if value.count == 0 { return }
            if isAtEnd { return try add(value) }
            return try collect(path[depth].name.withUnsafeBytes { ExpressionProgram.field(value, $0) }, depth: depth + 1)
        }
        hasMetArray = true
        var elements = ElementWalk(value)
        var position = 0
        while let element = elements.next() {
            try work.note(element.count)
            if isAtEnd {
                try add(element)
            } else if let index = path[depth].index {
                if position == index { return try collect(element, depth: depth + 1) }
            } else if element.isMap {
                try collect(element, depth: depth)
            }
            position += 1
        }
    }
}
