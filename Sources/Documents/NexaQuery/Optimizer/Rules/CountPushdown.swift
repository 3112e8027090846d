import NexaWire

/// Lets the scan count its matches, from index entries if it can, when only `$skip` stands between
/// it and a count. A `$group` that counts becomes a `$count`.
///
///     $group {_id: null, n: {$sum: 1}}   ─►   $count "count", $replaceWith {_id: null, n: "$count"}
///
/// Counting does not stop at a limit, so that reaches the scan by `LimitPushdown` instead.
enum CountPushdown {
    static func apply(_ plan: inout LogicalPlan) {
        var index = 0
        while case .slice(_, nil) = plan.kind(at: index) { index += 1 }
        guard plan.scan != nil, index < plan.nodes.count, plan.nodes[index].isCount else { return }
        plan.scan?.countsOnly = true
        guard case .group(let group) = plan.nodes[index].kind else { return }
        let stage = plan.nodes[index].stage
        plan.nodes[index] = Node("$count", .count, argument: encoded { $0.writeString("count") }, stage: stage)
        plan.nodes.insert(Node("$replaceWith", .opaque, argument: group.countRow, stage: stage), at: index + 1)
    }
}
