import NexaDocumentModel
import NexaWire

/// How far a pass over the collections of a move has come.
///
/// A pass follows the ids that the collections have on the target. Those only grow, so a collection
/// that is added during the move is always still ahead, and the cursor's size does not depend on
/// their number.
package struct MoveCursor: MoveRecord, Equatable {
    /// Of the first collection that is not done.
    package var id: UInt64 = 0
    /// Its last key that is done, or empty.
    package var key: [UInt8] = []

    package init(id: UInt64 = 0, key: [UInt8] = []) { (self.id, self.key) = (id, key) }

    package init(_ fields: MoveFields) throws(DocumentError) {
        try fields.checkNames("id", "key")
        (id, key) = (try fields.number("id"), try fields.bytes("key"))
    }

    package var value: MessagePackValue { ["id": .uint(id), "key": .binary(key)] }
}

/// The collections of a schema in the order of a pass.
package struct MoveOrder: Sendable {
    private let members: [(id: UInt64, place: UInt64)]
    private let end: UInt64

    /// - Parameters:
    ///   - ids: the target's, in the order of the schema.
    ///   - end: above all of them.
    package init(ids: [UInt64] = [], end: UInt64 = 0) {
        members = ids.enumerated().map { (id: $1, place: UInt64($0 + 1)) }.sorted { $0.id < $1.id }
        self.end = end
    }

    /// The places in the schema of the next collections.
    package func places(from cursor: MoveCursor, countMax: Int) -> [UInt64] {
        members[index(of: cursor)...].prefix(countMax).map(\.place)
    }

    /// The cursor after `count` collections have been finished, and the next one read through `key`.
    package func advancing(_ cursor: MoveCursor, by count: Int, through key: [UInt8]) -> MoveCursor {
        let next: Int = index(of: cursor) + count
        return next < members.count ? MoveCursor(id: members[next].id, key: key) : MoveCursor(id: end)
    }

    /// Moves a cursor whose collection is gone to the start of the next one.
    package func aligning(_ cursor: MoveCursor) -> MoveCursor {
        let start: MoveCursor = advancing(cursor, by: 0, through: [])
        return start.id == cursor.id && start.id != end ? cursor : start
    }

    /// Of the first member that is not done, by binary search.
    private func index(of cursor: MoveCursor) -> Int {
        var (low, high): (Int, Int) = (0, members.count)
        while low < high {
            let middle: Int = (low + high) / 2
            if members[middle].id < cursor.id { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
