import CSupport
import NexaWire

/// A condition that every match of a filter satisfies: `FieldPath.eachValue` finds one of the
/// values at the path.
package struct RequiredEquality: Hashable, Sendable {
    /// The dotted text in UTF-8.
    package var path: [UInt8]
    /// MessagePack.
    package var values: [[UInt8]]
}

extension CompiledFilter {
    /// The `$eq` and `$in` conditions of the top-level conjunction, and disjunctions of these on one
    /// path. Null and arrays are left out, because they also match what the path does not enumerate.
    package var requiredEqualities: [RequiredEquality] { collation.isBinary ? equalities(at: 0) : [] }

    private func equalities(at index: Int) -> [RequiredEquality] {
        let node: nexa_filter_node = program.nodes[index]
        let children = sequence(first: index + 1) { Int(self.program.nodes[$0].end) }.prefix { $0 < Int(node.end) }
        switch nexa_filter_op(node.op) {
        case NEXA_FILTER_AND: return children.flatMap(equalities)
        case NEXA_FILTER_OR:
            let alternatives: [[RequiredEquality]] = children.map(equalities)
            return (alternatives.first ?? []).compactMap { first in
                let same: [RequiredEquality] = alternatives.compactMap { $0.first { $0.path == first.path } }
                return same.count == alternatives.count ? RequiredEquality(path: first.path, values: same.flatMap(\.values)) : nil
            }
        case NEXA_FILTER_EQ: return equality(node, [pooled(node.operand, node.operand_len)])
        case NEXA_FILTER_IN:
            let members = UnsafeBufferPointer(start: program.members + Int(node.operand), count: Int(node.operand_len))
            return equality(node, members.map { pooled($0.offset, $0.len) })
        default: return []
        }
    }

    private func equality(_ node: nexa_filter_node, _ values: [ValueBytes]) -> [RequiredEquality] {
        let segments = UnsafeBufferPointer(start: program.segments + Int(node.segment), count: Int(node.segment_count))
        let names: [ValueBytes] = segments.map { pooled($0.offset, $0.len) }
        let hasIndex: Bool = names.contains { name in name.allSatisfy { $0 &- UInt8(ascii: "0") < 10 } }
        guard !names.isEmpty, !hasIndex, !values.contains(where: { $0.isArray || $0[0] == 0xC0 }) else { return [] }
        return [RequiredEquality(path: Array(names.joined(separator: ".".utf8)), values: values.map(Array.init))]
    }

    private func pooled(_ offset: UInt32, _ count: UInt32) -> ValueBytes {
        ValueBytes(start: program.pool + Int(offset), count: Int(count))
    }
}
