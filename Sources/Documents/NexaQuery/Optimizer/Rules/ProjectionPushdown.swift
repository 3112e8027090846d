import NexaDocumentModel
import NexaWire

/// Follows the fields that are needed from the last node to the first. Removes the stages, and the
/// parts of a `$set`, whose fields nothing reads, and tells the scan, each sort and each
/// unwound join which fields are needed.
///
///     $lookup {as: "x"}, $sort {a: 1}, $group {_id: "$b"}   ─►   $sort {a: 1} of a and b, $group
///
/// An expression that can fail stays, as in MongoDB, so that a pipeline still reports its bad data.
/// A field that a node overwrites keeps its position in the row. So it stays needed before that
/// node, unless the rows end in a group.
enum ProjectionPushdown {
    /// A sort is not told of more fields, since it would save little.
    private static let fieldCountMax = 32

    /// Returns whether it has removed anything.
    static func apply(_ plan: inout LogicalPlan) -> Bool {
        var needed = FieldSet.all
        var (isChanged, showsPositions) = (false, true)
        for index in plan.nodes.indices.reversed() {
            let node = plan.nodes[index]
            if index > 0 { plan.nodes[index - 1].innerFields = nil }
            switch node.kind {
            case .match(let conjuncts): if needed.names != nil { for conjunct in conjuncts { needed.formUnion(conjunct.reads) } }
            case .slice, .sample, .union: break
            case .sort(var sort):
                for key in sort.keys { needed.insert(key.path.text) }
                let isWide = index == 0 || plan.nodes[index - 1].lineage.others == .kept
                let names = isWide && needed.names?.count ?? .max <= fieldCountMax ? needed.names : nil
                sort.fields = names?.sorted { $0.lexicographicallyPrecedes($1) }
                plan.nodes[index].kind = .sort(sort)
            case .map(nil) where needed.names?.isEmpty == true && node.name == "$project" && node.written.isTotal:
                plan.nodes.remove(at: index)
                isChanged = true
            case .map(let assignments?):
                guard needed.names != nil else { break }
                let live = assignments.filter { needed.observes($0.name, node.lineage) || !$0.value.isTotal }
                for assignment in live where !showsPositions && node.replaces(assignment) { needed.remove(assignment.name) }
                for assignment in live { needed.formUnion(assignment.reads) }
                if live.isEmpty {
                    plan.nodes.remove(at: index)
                    isChanged = true
                } else if live.count < assignments.count, !live[0].entry.isEmpty {
                    plan.nodes[index].rewrite(.map(assignments: live), argument: argument(of: live))
                    isChanged = true
                }
            case .unwind where index > 0 && plan.nodes[index - 1].name == "$lookup":
                if let path = node.arrayPath, path == plan.nodes[index - 1].arrayPath, path == path.topLevel {
                    plan.nodes[index - 1].innerFields = needed.names(within: path)
                }
                needed.formUnion(node.reads)
            case .unwind, .window: needed.formUnion(node.reads)
            case .map(nil), .opaque: (needed, showsPositions) = (node.reads, true)
            case .group, .count: (needed, showsPositions) = (node.reads, false)
            }
        }
        plan.scan?.fields = needed.names?.sorted { $0.lexicographicallyPrecedes($1) }
        return isChanged
    }

    private static func argument(of assignments: [Node.Assignment]) -> [UInt8] {
        encoded { output in
            output.writeMapHeader(assignments.count)
            for assignment in assignments { output.append(assignment.entry) }
        }
    }
}

extension Node {
    /// Whether the result of the assignment does not depend on the field's old value, unless it reads that.
    fileprivate func replaces(_ assignment: Assignment) -> Bool {
        guard var entry = FieldWalk(assignment.value) else { return isTopLevel(assignment) }
        // An object of fields is merged into the old value.
        return entry.next() && entry.name.isOperator && isTopLevel(assignment)
    }

    private func isTopLevel(_ assignment: Assignment) -> Bool {
        if assignment.entry.isEmpty { return name == "$lookup" && arrayPath == assignment.name }
        return UnsafeRawBufferPointer(rebasing: assignment.entry.dropLast(assignment.value.count)).textBytes?.contains(.dot)
            == false
    }
}
