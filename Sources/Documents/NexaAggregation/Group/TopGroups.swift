import NexaDocumentModel
import NexaQuery
import NexaWire

/// Tells from a group's states that the top-k sort after the `$group` would reject its row, which
/// then need not be built.
final class TopGroups {
    /// In `columns`, for `_id`.
    private static var keyColumn: Int { -1 }
    private static var groupCountMin: Int { 256 }

    private let table: GroupTable
    private let sort: SortStage
    /// The accumulator of each of the leading sort keys that name one.
    private var columns = FlatList<Int>()
    private let number: UnsafeMutableRawPointer = .allocate(byteCount: UpdateNumber.byteCountMax, alignment: 8)

    /// Nil unless `next` is such a sort, and the groups are many and hold single values.
    convenience init?(_ table: GroupTable, before next: Stage) {
        guard table.count >= Self.groupCountMin, let sort = next as? SortStage, sort.neededCount != nil,
            table.accumulators.allSatisfy({ [.count, .sum, .avg, .min, .max, .first, .last].contains($0.operation) })
        else { return nil }
        self.init(table, sort)
    }

    private init(_ table: GroupTable, _ sort: SortStage) {
        (self.table, self.sort) = (table, sort)
        for key in sort.sort.keys {
            let name = MessagePackValue.string(String(decoding: key.path.text, as: UTF8.self))
            guard
                let column = name == "_id" ? Self.keyColumn : table.accumulators.firstIndex(where: { $0.name == name.encoded() })
            else { break }
            columns.append(column)
        }
    }

    deinit { number.deallocate() }

    /// The first group from `start` on that the sort may keep. It passes a bounded number, and never
    /// the last.
    func skip(from start: GroupTable.Group) -> (group: GroupTable.Group, count: Int) {
        guard let threshold = sort.threshold else { return (start, 0) }
        var (group, count) = (start, 0)
        while count < 1024, let next = group.pointee.next,
            threshold.excludes(valueCount: columns.count, { value(of: group, columns[$0]) }), !overflows(group)
        {
            (group, count) = (next, count + 1)
        }
        return (group, count)
    }

    /// Such a row has to be built, to report the error.
    @inline(__always)
    private func overflows(_ group: GroupTable.Group) -> Bool {
        (0..<table.columns.count).contains {
            let state = table.state(group, $0)
            return table.columns[$0].operation == .sum && state.pointee.high != 0 && state.pointee.sum == nil
        }
    }

    /// As in the group's row, and valid until the next call; no bytes if it is unknown.
    @inline(__always)
    private func value(of group: GroupTable.Group, _ column: Int) -> ValueBytes {
        if column == Self.keyColumn { return table.key(group) }
        let state = table.state(group, column).pointee
        let result: UpdateNumber?
        switch table.columns[column].operation {
        case .count: result = .integer(Int128(state.count))
        case .sum: result = state.sum
        case .avg: result = state.count == 0 ? nil : state.average
        default: return table.held(state)
        }
        return ValueBytes(start: number, count: result?.write(to: number) ?? 0)
    }
}
