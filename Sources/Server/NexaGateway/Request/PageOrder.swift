/// Computes where the next page of a query begins, from `sort` and `projection` in the node's MessagePack form. Pure functions.

import NexaWire

/// The order of the documents, as far as a cursor needs it. In the order of keys a cursor contains the last key; keys are
/// unique, so fields after `_id` in a sort have no effect. For any other order the node provides a token.
package enum PageOrder: Equatable {
    case ascending, descending, other

    package init(_ sort: [UInt8]?) {
        let sort = sort.flatMap { bytes in bytes.withUnsafeBytes { try? MessagePackValue(decoding: $0) } }
        switch sort {
        case nil, .null: self = .ascending
        case .map(let entries): self = entries.first.map { Self.order($0.key, $0.value) } ?? .ascending
        case .array(let parts):
            if case .array(let pair)? = parts.first, pair.count == 2 {
                self = Self.order(pair[0], pair[1])
            } else {
                self = Self.order(parts.first)
            }
        case let sort?: self = Self.order(sort)
        }
    }

    /// Without a sort, `$near` in the filter gives the order.
    package init(_ sort: [UInt8]?, filter: [UInt8]?) {
        // Nil, or an empty map or array.
        let isUnsorted: Bool = sort.map { [[0xC0], [0x80], [0x90]].contains($0) } ?? true
        self = isUnsorted && filter?.withUnsafeBytes { ordersByDistance($0) } == true ? .other : PageOrder(sort)
    }

    private static func order(_ name: MessagePackValue, _ direction: MessagePackValue) -> PageOrder {
        guard name == "_id" else { return .other }
        if direction.intValue == 1 || direction == "asc" { return .ascending }
        return direction.intValue == -1 || direction == "desc" ? .descending : .other
    }

    private static func order(_ name: MessagePackValue?) -> PageOrder {
        switch name {
        case nil, "_id": .ascending
        case "-_id": .descending
        default: .other
        }
    }
}

/// Handles a projection that excludes `_id`: the gateway requests `_id` all the same, because the cursor needs it, and removes
/// it from the answer.
package struct PageProjection: Equatable {
    /// The projection for the node; nil: whole documents.
    package private(set) var asked: [UInt8]?
    package private(set) var hidesKey = false

    package init(_ projection: [UInt8]?) {
        asked = projection
        guard let projection, case .map(let entries)? = projection.withUnsafeBytes({ try? MessagePackValue(decoding: $0) }),
            let key = entries.first(where: { $0.key == "_id" })?.value, key == false || key.doubleValue == 0
        else { return }
        hidesKey = true
        let others = entries.filter { $0.key != "_id" }
        asked = others.isEmpty ? nil : MessagePackValue.map(others).encoded()
    }
}
