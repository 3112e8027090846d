import NexaDocumentModel

/// Permits a skip scan when one row decides each group: the scan may leave out the others. The sort
/// and the group stay, and run on whatever it returns.
///
///     $sort {device: 1, at: -1}, $group {_id: "$device", last: {$first: "$value"}}
enum GroupPushdown {
    static func apply(_ plan: inout LogicalPlan, _ optimizer: Optimizer) {
        var order: [SortSpec.Key]?
        if case .sort(let sort) = plan.kind(at: 0) { order = sort.keys }
        guard plan.scan != nil, case .group(let group) = plan.kind(at: order == nil ? 0 : 1), let row = group.row,
            !group.paths.isEmpty
        else { return }
        var ordered = order?.map(\.path) ?? []
        if case .top(let keys) = row { ordered += keys.map(\.path) }
        // Index entries lack the computed fields.
        guard (group.paths + ordered).allSatisfy({ ComputedFields(path: $0.text).isEmpty }) else { return }
        switch row {
        case .any: break
        case .first: if order == nil { plan.requireKeyOrder() }
        case .last:
            // A group has its place and its `_id` from its first row, which must not differ from
            // the last.
            guard let order, optimizer.collation.isBinary, begins(order, with: group.paths) else { return }
            plan.scan?.wantsLast = true
        case .top(let keys):
            guard order == nil, optimizer.collation.isBinary,
                let served = optimizer.indexes().lazy.compactMap({ self.order(of: $0, group.paths, keys) }).first
            else { return }
            plan.scan?.order = served
        }
        plan.scan?.firstOf = group.paths
        plan.scan?.separatesMissing = group.isCompound
    }

    /// Whether the first keys have exactly these paths, in any order.
    private static func begins(_ keys: [SortSpec.Key], with paths: [FieldPath]) -> Bool {
        let leading = keys.prefix(paths.count).map(\.path)
        return leading.allSatisfy(paths.contains) && paths.allSatisfy(leading.contains)
    }

    /// The last fields of an index, forward or backward, if those are `paths` and then `keys`.
    private static func order(of index: [SortSpec.Key], _ paths: [FieldPath], _ keys: [Group.Key]) -> [SortSpec.Key]? {
        let fields = index.suffix(paths.count + keys.count)
        for isBackward in [false, true] {
            let order = fields.map { SortSpec.Key(path: $0.path, isDescending: $0.isDescending != isBackward) }
            let rest = order.dropFirst(paths.count).map { Group.Key(path: $0.path, isDescending: $0.isDescending) }
            if rest == keys, begins(order, with: paths) { return order }
        }
        return nil
    }
}
