/// Lets a sort keep only as many rows as the `$skip` and `$limit` after it take.
enum TopK {
    static func apply(_ plan: inout LogicalPlan) {
        for index in plan.nodes.indices {
            guard case .sort(var sort) = plan.nodes[index].kind, let limit = plan.rowsNeeded(from: index + 1) else { continue }
            // Most rows are rejected without being copied, so a projection would only add work.
            (sort.limit, sort.fields) = (limit, nil)
            plan.nodes[index].kind = .sort(sort)
        }
    }
}
