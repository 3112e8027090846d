import NexaDocumentModel

/// Removes a sort whose order nothing observes. Sorts are stable, so an earlier one still decides
/// the ties of a later one.
///
///     $sort {a: 1}, $sort {b: 1}   ─►   $sort {b: 1, a: 1}
///     $sort {a: 1}, $count         ─►   $count
enum SortElimination {
    /// Merges the sort at `index` with one directly before it.
    static func apply(_ plan: inout LogicalPlan, at index: Int, _ optimizer: Optimizer) -> Bool {
        guard case .sort(let later) = plan.nodes[index].kind, case .sort(let earlier) = plan.kind(at: index - 1) else {
            return false
        }
        var keys = later.keys
        let hasDocuments = index == 1 && plan.scan != nil
        if !(hasDocuments && optimizer.collation.isBinary && keys.contains { $0.path.text == .id }) {
            for key in earlier.keys {
                // An array has another sort value in each direction.
                guard let same = keys.first(where: { $0.path == key.path }) else {
                    keys.append(key)
                    continue
                }
                guard same.isDescending == key.isDescending else { return false }
            }
        }
        guard keys.count <= SortSpec.keyCountMax else { return false }
        plan.nodes[index].rewrite(.sort(Node.Sort(keys: keys)))
        plan.nodes.remove(at: index - 1)
        return true
    }

    /// Removes the last sort before a count, unless the nodes between them both read rows and slice
    /// them: then the order decides which rows are read.
    static func apply(_ plan: inout LogicalPlan, beforeCountAt index: Int) -> Bool {
        guard plan.nodes[index].isCount else { return false }
        var (readsRows, slices) = (false, false)
        for place in (0..<index).reversed() {
            switch plan.nodes[place].kind {
            case .sort:
                plan.nodes.remove(at: place)
                return true
            case .slice: slices = true
            case .match, .map, .unwind, .union: readsRows = true
            default: return false
            }
            if readsRows && slices { break }
        }
        return false
    }
}
