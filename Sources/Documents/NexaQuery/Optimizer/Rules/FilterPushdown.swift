import NexaDocumentModel
import NexaWire

/// Moves each conjunct of a `$match` towards the scan, where an index can serve it. One that cannot
/// pass a node may send an implied copy ahead.
///
///     $set {b: ...}, $match {a: 1, b: 2}   ─►   $match {a: 1}, $set {b: ...}, $match {b: 2}
///     $set {b: "$a.x"}, $match {b: 1}      ─►   $match {"a.x": 1}, $set {b: "$a.x"}, $match {b: 1}
enum FilterPushdown {
    static func apply(_ plan: inout LogicalPlan, at index: Int) -> Bool {
        guard case .match(let conjuncts) = plan.nodes[index].kind else { return false }
        if case .match(let earlier) = plan.kind(at: index - 1) {
            plan.nodes[index - 1].rewrite(.match(earlier + conjuncts))
            plan.nodes.remove(at: index)
            return true
        }
        if JoinFilterPushdown.apply(&plan, at: index) { return true }
        // Nothing may come between the scan and a sort that gives it its order.
        var entersScan = index == 0
        if index == 1, plan.scan != nil, case .sort = plan.nodes[0].kind { entersScan = true }
        var (moved, kept): ([Conjunct], [Conjunct]) = ([], [])
        for var conjunct in conjuncts {
            // A conjunct that stays may be the guard of one that fails.
            let mayMove =
                conjunct.isMovable
                || (conjunct.failsUniformly && kept.isEmpty && (entersScan || plan.nodes[index - 1].isOneToOne))
            guard mayMove,
                let before = entersScan ? move(conjunct, into: plan.scan) : move(conjunct, before: plan.nodes[index - 1])
            else {
                kept.append(conjunct)
                continue
            }
            moved.append(before)
            conjunct.hasCopy = before.isImplied && !conjunct.isImplied
            if conjunct.hasCopy { kept.append(conjunct) }
        }
        if kept.isEmpty {
            plan.nodes.remove(at: index)
        } else if !moved.isEmpty {
            plan.nodes[index].rewrite(.match(kept))
        }
        guard !moved.isEmpty else { return kept.isEmpty }
        if entersScan {
            plan.scan?.conjuncts += moved
            // An index may now find the documents, in its own order.
            plan.requireKeyOrder()
            return true
        }
        if case .union = plan.nodes[index - 1].kind { plan.nodes[index - 1].filterInnerRows(by: moved) }
        plan.nodes.insert(Node(match: moved), at: index - 1)
        return true
    }

    /// Puts the `inputFilter` of a node in front of it.
    static func apply(_ plan: inout LogicalPlan, before index: Int) -> Bool {
        let conjuncts = exchange(&plan.nodes[index].inputFilter, with: [])
        if !conjuncts.isEmpty { plan.nodes.insert(Node(match: conjuncts), at: index) }
        return !conjuncts.isEmpty
    }

    private static func move(_ conjunct: Conjunct, before node: Node) -> Conjunct? {
        switch node.kind {
        case .sort: conjunct
        case .map, .unwind: conjunct.before(node.lineage)
        // All rows of a group or partition must have the same verdict.
        case .group, .window: conjunct.comparesByValue ? conjunct.before(node.lineage) : nil
        // With a variable it is the condition of a join, which would then scan for each outer row.
        case .union: !conjunct.readsVariables && node.takesInnerFilter ? conjunct : nil
        case .match, .slice, .sample, .count, .opaque: nil
        }
    }

    private static func move(_ conjunct: Conjunct, into scan: Scan?) -> Conjunct? {
        scan != nil && conjunct.holdsForDocuments ? conjunct : nil
    }
}

extension LogicalPlan {
    /// Makes the key order of the written scan explicit, as a sort that most access paths serve
    /// for free. A first sort breaks its ties by key, and needs no other.
    mutating func requireKeyOrder() {
        guard scan?.isKeyOrdered == true else { return }
        scan?.isKeyOrdered = false
        if case .sort = kind(at: 0) { return }
        nodes.insert(Node("$sort", .sort(Node.Sort(keys: [])), stage: 1), at: 0)
    }
}
