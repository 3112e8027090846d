// Turns comparisons of `_id` into ranges of keys. A range may hold more than the matches: the
// program still judges each document in it.

import CSupport
import NexaWire

extension FilterCompiler {
    /// Narrows the keys of the matches by a comparison that each of them meets.
    mutating func bindKey(_ op: nexa_filter_op, _ path: FilterPath, _ operands: some Sequence<UnsafeRawBufferPointer>) {
        guard path.isKey, operands.allSatisfy(comparesAsKey) else { return }
        guard op != NEXA_FILTER_EQ else {
            return keyRange.require(oneOf: operands.compactMap { FilterCompiler.string($0) ?? DocumentKey(id: $0)?.bytes })
        }
        for operand in operands { keyRange.require(op, ofTypeOf: operand) }
    }

    /// Compiles `{$expr: {$gt: ["$_id", id]}}` and the other three bounds without an expression; false
    /// for any other operand. Unlike `{_id: {$gt: id}}` it compares across types, so it is how a scan
    /// of ids of several types continues after the last one.
    mutating func compileKeyComparison(_ operand: UnsafeRawBufferPointer, bindsKey: Bool) throws(DocumentError) -> Bool {
        guard case .stored = subject.times, searches.count == 0, let (op, id) = Self.keyComparison(operand),
            DocumentKey(id: id) != nil
        else { return false }
        let name: StaticString = "_id"
        let path: FilterPath = try self.path(UnsafeRawBufferPointer(start: name.utf8Start, count: name.utf8CodeUnitCount))
        // In the order of values.
        let types: [UInt32] =
            [ValueTypes.number.rawValue]
            + [
                NEXA_FILTER_TYPE_STRING, NEXA_FILTER_TYPE_MAP, NEXA_FILTER_TYPE_BIN, NEXA_FILTER_TYPE_BOOL, NEXA_FILTER_TYPE_DATE,
                NEXA_FILTER_TYPE_UUID, NEXA_FILTER_TYPE_OBJECT_ID, NEXA_FILTER_TYPE_SUBTYPED,
            ].map(\.rawValue)
        let rank: Int =
            switch (id.kind, TypedValue(id)) {
            case (_, .objectID): 7
            case (_, .uuid): 6
            case (.ext, nil): id.hasTimestampType ? 5 : 8
            case (.bool, _): 4
            case (.binary, _): 3
            case (.map, _): 2
            case (.string, _): 1
            default: 0
            }
        let others: ArraySlice<UInt32> = op == NEXA_FILTER_GT || op == NEXA_FILTER_GTE ? types[(rank + 1)...] : types[..<rank]
        let alternatives: Int? = others.isEmpty ? nil : begin(NEXA_FILTER_OR)
        appendComparison(op, path, id)
        if let alternatives {
            let node: Int = begin(NEXA_FILTER_TYPE, path)
            program.nodes[node].operand = others.reduce(0, |)
            end(node)
            end(alternatives)
        }
        guard bindsKey else { return true }
        let keys = KeyBounds([ValueInterval(op, Array(id))], subject.collation)
        if let key = keys.range.lower { keyRange.require(atLeast: key) }
        if let key = keys.range.upper { keyRange.require(below: key) }
        if program.keyAlternatives.isEmpty { program.keyAlternatives = keys.alternatives }
        return true
    }

    /// Keys are in the order of their bytes, which strings under a collation are not.
    private func comparesAsKey(_ operand: UnsafeRawBufferPointer) -> Bool {
        subject.collation.isBinary || !operand.mayBeCollatedID
    }

    private static func keyComparison(_ operand: UnsafeRawBufferPointer) -> (op: nexa_filter_op, id: UnsafeRawBufferPointer)? {
        let bounds: [String: nexa_filter_op] = [
            "$gt": NEXA_FILTER_GT, "$gte": NEXA_FILTER_GTE, "$lt": NEXA_FILTER_LT, "$lte": NEXA_FILTER_LTE,
        ]
        var reader = MessagePackReader(operand)
        guard (try? reader.readMapHeader()) == 1, let name = try? reader.readStringBytes(), let op = bounds[name.text],
            (try? reader.readArrayHeader()) == 2, (try? reader.readStringBytes())?.text == "$_id"
        else { return nil }
        let isLiteral: Bool = reader.nextKind == .map
        if isLiteral, (try? reader.readMapHeader()) != 1 || (try? reader.readStringBytes())?.text != "$literal" { return nil }
        guard let id = try? reader.readRawValue(), isLiteral || id.textBytes?.first != UInt8(ascii: "$") else { return nil }
        return (op, id)
    }
}

extension KeyRange {
    /// Keeps the keys that lie on one side of `key`.
    fileprivate mutating func require(_ op: nexa_filter_op, _ key: [UInt8]) {
        switch op {
        case NEXA_FILTER_GT: require(atLeast: KeyRange.successor(of: key))
        case NEXA_FILTER_GTE: require(atLeast: key)
        case NEXA_FILTER_LT: require(below: key)
        default: require(below: KeyRange.successor(of: key))
        }
    }

    /// Keeps the keys that can meet a bound, which holds only for values of its own type.
    fileprivate mutating func require(_ op: nexa_filter_op, ofTypeOf bound: UnsafeRawBufferPointer) {
        if let key = DocumentKey(id: bound) { require(op, key.bytes) }
        if bound.kind == .int || bound.kind == .float || Decimal128(bound) != nil {
            require(atLeast: DocumentKey.numberBounds.lower)
            require(below: DocumentKey.numberBounds.upper)
        } else if let kinds = Self.kinds(of: bound) {
            require(atLeast: DocumentKey.valueBound + [UInt8(kinds.first.rawValue)])
            require(below: DocumentKey.valueBound + [UInt8(kinds.last.rawValue) + 1])
        } else if bound.kind == .ext {
            require(atLeast: DocumentKey.extensionBound)
        } else if bound.kind != .string {
            require(oneOf: [])
        }
    }

    /// The second byte of the keys of this type, if their first is `DocumentKey.valueBound`.
    private static func kinds(of value: UnsafeRawBufferPointer) -> (first: nexa_order_kind, last: nexa_order_kind)? {
        switch value.kind {
        case .map: (NEXA_ORDER_MAP, NEXA_ORDER_MAP)
        case .binary: (NEXA_ORDER_BIN, NEXA_ORDER_BIN)
        case .bool: (NEXA_ORDER_FALSE, NEXA_ORDER_TRUE)
        default: value.hasTimestampType ? (NEXA_ORDER_TIMESTAMP, NEXA_ORDER_TIMESTAMP) : nil
        }
    }
}

extension UnsafeRawBufferPointer {
    /// Unlike `timestamp`, also for an instant beyond the range of date arithmetic.
    fileprivate var hasTimestampType: Bool {
        var reader = MessagePackReader(self)
        return kind == .ext && (try? reader.readExt())?.0 == -1
    }
}
