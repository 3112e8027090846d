import CSupport
import NexaDocumentModel
import NexaGeometry
import NexaWire

extension CompiledFilter {
    /// What the filter says about the values of its matches.
    package func bounds(coversRegions: Bool = true) -> FilterBounds {
        withExtendedLifetime(self) {
            FilterBoundsReader(
                program: program, collation: collation, patternPrefixes: regexes.map(\.prefix),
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
    /// The texts with which the matches of the regular expressions begin, by their place in the program.
    let patternPrefixes: [[UInt8]?]
    /// Nil: geospatial conditions bound nothing.
    let regions: ExpressionCondition?

    func read() -> FilterBounds {
        var bounds = FilterBounds(collation: collation)
        readNode(0, into: &bounds)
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

    private func readNode(_ index: Int, into bounds: inout FilterBounds) {
        let node = program.nodes[index]
        switch nexa_filter_op(node.op) {
        case NEXA_FILTER_AND: for child in children(of: index) { readNode(child, into: &bounds) }
        case NEXA_FILTER_OR where node.operand != filterAnyOfMark:
            bounds.unions.append(
                children(of: index).map { child in
                    var branch = FilterBounds(collation: collation)
                    readNode(child, into: &branch)
                    return branch
                })
        case NEXA_FILTER_NOR: bounds.isKnown = false
        case NEXA_FILTER_EXPRESSION:
            bounds.isKnown = false
            readRegion(node, into: &bounds)
        case NEXA_FILTER_NOT:
            let child = program.nodes[index + 1]
            guard child.end == node.end, let path = path(child), let (values, certainty) = values(of: index + 1) else {
                bounds.isKnown = false
                return
            }
            if nexa_filter_op(child.op) == NEXA_FILTER_EXISTS {
                // {"$exists": false}
                bounds.conditions.append(.init(path: path, values: .missing, certainty: .perhaps))
            } else {
                bounds.exclusions.append(.init(path: path, values: values, certainty: certainty))
            }
        case NEXA_FILTER_ELEM_MATCH:
            bounds.isKnown = false
            readElements(index, into: &bounds)
        default:
            guard let path = path(node), let (values, certainty) = values(of: index) else {
                bounds.isKnown = false
                return
            }
            bounds.conditions.append(.init(path: path, values: values, certainty: certainty))
        }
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
        func readConditions(_ nodes: [Int]) {
            for index in nodes {
                let node = program.nodes[index]
                if nexa_filter_op(node.op) == NEXA_FILTER_AND { readConditions(children(of: index)) }
                if nexa_filter_op(node.op) == NEXA_FILTER_EXPRESSION { readRegion(node, in: path, into: &bounds) }
                guard !hasArrayIndex(node), let (values, _) = values(of: index) else { continue }
                if let inner = self.path(node) {
                    guard values.intersection(.missing).isEmpty else { continue }
                    bounds.conditions.append(.init(path: path + [UInt8(ascii: ".")] + inner, values: values, certainty: .perhaps))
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
        case NEXA_FILTER_OR where node.operand == filterAnyOfMark:
            let alternatives = children(of: index)
            let known = alternatives.compactMap(values(of:))
            guard known.count == alternatives.count else { return nil }
            return (ValueRanges(union: known.flatMap(\.0.ranges)), known.allSatisfy { $0.1 == .always } ? .always : .perhaps)
        case NEXA_FILTER_EQ, NEXA_FILTER_GT, NEXA_FILTER_GTE, NEXA_FILTER_LT, NEXA_FILTER_LTE:
            let value = EncodedValue(operand(node.operand, node.operand_len), collation)
            return (ValueRanges(value.range(nexa_filter_op(node.op))), value.isCut || node.types != 0 ? .perhaps : .always)
        case NEXA_FILTER_IN:
            let members = UnsafeBufferPointer(start: program.members + Int(node.operand), count: Int(node.operand_len))
            let values = members.map { EncodedValue(operand($0.offset, $0.len), collation) }
            let set = ValueRanges(union: values.map { $0.range(NEXA_FILTER_EQ) })
            return (set, values.contains { $0.isCut } ? .perhaps : .always)
        case NEXA_FILTER_EXISTS: return (ValueRanges(ValueRange(NEXA_ORDER_NULL, through: NEXA_ORDER_EXT)), .unlessNull)
        case NEXA_FILTER_REGEX:
            guard collation.isBinary, let prefix = patternPrefixes[Int(node.operand)] else {
                return (ValueRanges(ValueRange(NEXA_ORDER_STRING, through: NEXA_ORDER_STRING)), .perhaps)
            }
            return (ValueRanges(EncodedValue.texts(beginningWith: prefix)), .perhaps)
        default: return nil
        }
    }
}
