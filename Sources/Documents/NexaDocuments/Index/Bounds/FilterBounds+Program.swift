import CSupport
import NexaDocumentModel
import NexaGeometry
import NexaWire

extension CompiledFilter {
    /// What the filter says about the values of its matches. `keepsBranches`: for the filter of a
    /// partial index, of whose disjunctions a query has to imply one branch.
    package func bounds(coversRegions: Bool = true, keepsBranches: Bool = false) -> FilterBounds {
        withExtendedLifetime(self) {
            FilterBoundsReader(
                program: program, collation: collation, regexes: regexes, keepsBranches: keepsBranches,
                regions: coversRegions ? expressions : nil
            ).read()
        }
    }
}

extension FilterBounds.Condition {
    /// A point in one of these ranges of leaf cells.
    fileprivate init(path: [UInt8], leaves: [Range<UInt64>]) {
        let ranges: [ValueRange] = leaves.map {
            ValueRange(
                ValueCut(before: GeoKey.prefix(ofLeaf: $0.lowerBound)), ValueCut(before: GeoKey.prefix(ofLeaf: $0.upperBound)))
        }
        self.init(path: path, values: ValueRanges(union: ranges), certainty: .perhaps)
    }

    /// A point anywhere.
    package static func everywhere(at path: FieldPath) -> Self { Self(path: path.text, leaves: [Cell.world.leaves]) }
}

/// Reads the bounds from a compiled filter (nexa_filter.h). A condition that it does not know bounds nothing: then `isKnown` is
/// false.
private struct FilterBoundsReader {
    let program: nexa_filter
    let collation: Collation
    let regexes: [FilterRegex]
    let keepsBranches: Bool
    /// Nil: geospatial conditions bound nothing.
    let regions: ExpressionCondition?

    func read() -> FilterBounds {
        var bounds = FilterBounds(collation: collation)
        readNode(0, isNegated: false, into: &bounds)
        return bounds
    }

    private func children(of node: Int) -> [Int] {
        var children: [Int] = []
        var child = node + 1
        while child < Int(program.nodes[node].end) {
            children.append(child)
            child = Int(program.nodes[child].end)
        }
        return children
    }

    /// Negations are pushed down to the leaves by De Morgan's laws.
    private func readNode(_ index: Int, isNegated: Bool, into bounds: inout FilterBounds) {
        let node = program.nodes[index]
        let op = nexa_filter_op(node.op)
        switch op {
        case NEXA_FILTER_AND, NEXA_FILTER_NOT, NEXA_FILTER_NOR, NEXA_FILTER_OR:
            let isNegated = isNegated != (op == NEXA_FILTER_NOT || op == NEXA_FILTER_NOR)
            guard isNegated == (op == NEXA_FILTER_AND || op == NEXA_FILTER_NOT) else {
                for child in children(of: index) { readNode(child, isNegated: isNegated, into: &bounds) }
                return
            }
            bounds.require(
                oneOf: children(of: index).map { child in
                    var branch = FilterBounds(collation: collation)
                    readNode(child, isNegated: isNegated, into: &branch)
                    return branch
                }, keepsBranches: keepsBranches)
        case NEXA_FILTER_EXPRESSION:
            if !isNegated, let member = regions?.members.first(where: { $0.number == node.operand }) {
                return bounds.add(member.bounds)
            }
            bounds.isKnown = false
            if !isNegated { readRegion(node, into: &bounds) }
        case NEXA_FILTER_ELEM_MATCH:
            bounds.isKnown = false
            if !isNegated { readElements(index, into: &bounds) }
        default: readLeaf(index, isNegated: isNegated, into: &bounds)
        }
    }

    private func readLeaf(_ index: Int, isNegated: Bool, into bounds: inout FilterBounds) {
        let node = program.nodes[index]
        guard let path = path(node), let (values, certainty) = values(of: index), !isNegated || certainty != .perhaps else {
            bounds.isKnown = false
            return
        }
        guard isNegated else {
            var condition = FilterBounds.Condition(path: path, values: values, certainty: certainty)
            condition.requiresField = node.op == NEXA_FILTER_EXISTS.rawValue || node.op == NEXA_FILTER_TYPE.rawValue
            return bounds.conditions.append(condition)
        }
        // Only a dotted path can lead nowhere.
        let isDotted = node.segment_count > 1
        guard certainty == .always else {
            // {"$exists": false}
            let missing = isDotted ? .missing : ValueRanges(ValueRange(value: [UInt8(NEXA_ORDER_NULL.rawValue)]))
            return bounds.conditions.append(.init(path: path, values: missing, certainty: .perhaps))
        }
        let others = values.complement(from: isDotted ? NEXA_ORDER_NOWHERE : NEXA_ORDER_NULL)
        var condition = FilterBounds.Condition(path: path, values: others, certainty: .always)
        condition.isUniversal = true
        bounds.conditions.append(condition)
    }

    /// `array`: the path of the `$elemMatch` around the node.
    private func readRegion(_ node: nexa_filter_node, in array: [UInt8]? = nil, into bounds: inout FilterBounds) {
        guard let condition = regions?.geoCondition(node.operand), let path = condition.path else { return }
        // An element that is an array has its indexes as names, which the whole path does not reach.
        if array != nil, path.text[0] <= UInt8(ascii: "9") { return }
        let whole: [UInt8] = array.map { $0 + [UInt8(ascii: ".")] + path.text } ?? path.text
        bounds.regions.append(.init(path: whole, leaves: condition.region.covering()))
    }

    /// The dotted text; nil for the value itself.
    private func path(_ node: nexa_filter_node) -> [UInt8]? {
        guard node.segment_count > 0 else { return nil }
        let first = program.segments[Int(node.segment)]
        let last = program.segments[Int(node.segment + node.segment_count - 1)]
        return Array(
            UnsafeBufferPointer(start: program.pool + Int(first.offset), count: Int(last.offset + last.len - first.offset)))
    }

    private func hasArrayIndex(_ node: nexa_filter_node) -> Bool {
        (0..<Int(node.segment_count)).contains { program.segments[Int(node.segment) + $0].index != NEXA_NO_INDEX }
    }

    // MARK: $elemMatch

    /// Conditions on an element bound the values at the path of the array; conditions on its fields bound those at longer paths.
    /// Ignored are paths with array indexes, and conditions that a missing field meets, because an element without the field need
    /// not be a map.
    private func readElements(_ index: Int, into bounds: inout FilterBounds) {
        let node = program.nodes[index]
        guard let path = path(node), !hasArrayIndex(node) else { return }
        var element = ValueRanges.everything
        var isBound = false
        let number = index + 1
        func readConditions(_ nodes: [Int]) {
            for index in nodes {
                let node = program.nodes[index]
                if nexa_filter_op(node.op) == NEXA_FILTER_AND { readConditions(children(of: index)) }
                if nexa_filter_op(node.op) == NEXA_FILTER_EXPRESSION { readRegion(node, in: path, into: &bounds) }
                guard !hasArrayIndex(node), let (values, _) = values(of: index) else { continue }
                if let inner = self.path(node) {
                    guard values.intersection(.missing).isEmpty else { continue }
                    var condition = FilterBounds.Condition(
                        path: path + [UInt8(ascii: ".")] + inner, values: values, certainty: .perhaps)
                    if node.segment_count == 1 { condition.element = number }
                    bounds.conditions.append(condition)
                } else if nexa_filter_op(node.op) != NEXA_FILTER_TYPE {
                    // All these conditions have to hold for the same element.
                    element = element.intersection(values)
                    isBound = true
                }
            }
        }
        readConditions(children(of: index))
        if isBound { bounds.conditions.append(.init(path: path, values: element, certainty: .perhaps)) }
    }

    // MARK: Conditions

    private func operand(_ offset: UInt32, _ byteCount: UInt32) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: program.pool + Int(offset), count: Int(byteCount))
    }

    private func values(of index: Int) -> (ValueRanges, FilterBounds.Condition.Certainty)? {
        let node = program.nodes[index]
        switch nexa_filter_op(node.op) {
        case NEXA_FILTER_EQ, NEXA_FILTER_GT, NEXA_FILTER_GTE, NEXA_FILTER_LT, NEXA_FILTER_LTE:
            let value = EncodedValue(operand(node.operand, node.operand_len), collation)
            return (ValueRanges(value.range(nexa_filter_op(node.op))), value.isCut ? .perhaps : .always)
        case NEXA_FILTER_IN:
            let members = UnsafeBufferPointer(start: program.members + Int(node.operand), count: Int(node.operand_len))
            let values = members.map { EncodedValue(operand($0.offset, $0.len), collation) }
            let set = ValueRanges(union: values.map { $0.range(NEXA_FILTER_EQ) })
            return (set, values.contains { $0.isCut } ? .perhaps : .always)
        case NEXA_FILTER_EXISTS: return (.present, .unlessNull)
        case NEXA_FILTER_REGEX:
            let regex = regexes[Int(node.operand)]
            guard collation.isBinary, let prefix = regex.prefix else {
                return (ValueRanges(ValueRange(NEXA_ORDER_STRING, through: NEXA_ORDER_STRING)), .perhaps)
            }
            // The encoding of a longer prefix may be cut.
            let isCertain = regex.isPrefixOnly && prefix.count < NEXA_ORDER_BYTES_KEPT / 4
            return (ValueRanges(EncodedValue.texts(beginningWith: prefix)), isCertain ? .always : .perhaps)
        case NEXA_FILTER_TYPE:
            let kinds = Self.kinds.filter { node.operand & $0.types != 0 }
            return (ValueRanges(union: kinds.map { ValueRange($0.first, through: $0.last) }), .perhaps)
        case NEXA_FILTER_MOD: return (ValueRanges(ValueRange(NEXA_ORDER_NAN, through: NEXA_ORDER_POSITIVE)), .perhaps)
        default: return nil
        }
    }

    /// The encodings of the types of `$type`.
    private static let kinds: [(types: UInt32, first: nexa_order_kind, last: nexa_order_kind)] = [
        ([NEXA_FILTER_TYPE_NULL], NEXA_ORDER_NULL, NEXA_ORDER_NULL),
        (
            [NEXA_FILTER_TYPE_INT, NEXA_FILTER_TYPE_LONG, NEXA_FILTER_TYPE_DOUBLE, NEXA_FILTER_TYPE_DECIMAL], NEXA_ORDER_NAN,
            NEXA_ORDER_POSITIVE
        ),
        ([NEXA_FILTER_TYPE_STRING], NEXA_ORDER_STRING, NEXA_ORDER_STRING),
        ([NEXA_FILTER_TYPE_MAP], NEXA_ORDER_MAP, NEXA_ORDER_MAP),
        ([NEXA_FILTER_TYPE_ARRAY], NEXA_ORDER_ARRAY, NEXA_ORDER_ARRAY),
        ([NEXA_FILTER_TYPE_BIN], NEXA_ORDER_BIN, NEXA_ORDER_BIN),
        ([NEXA_FILTER_TYPE_BOOL], NEXA_ORDER_FALSE, NEXA_ORDER_TRUE),
        ([NEXA_FILTER_TYPE_DATE], NEXA_ORDER_TIMESTAMP, NEXA_ORDER_TIMESTAMP),
        (
            [NEXA_FILTER_TYPE_EXT, NEXA_FILTER_TYPE_UUID, NEXA_FILTER_TYPE_OBJECT_ID, NEXA_FILTER_TYPE_REGEX],
            NEXA_ORDER_TIMESTAMP, NEXA_ORDER_EXT
        ),
    ].map { (types: [nexa_filter_type], first, last) in (types.reduce(0) { $0 | $1.rawValue }, first, last) }
}
