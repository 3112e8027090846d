/// What a cluster does about a database that its own log says it owns, given the directory's entry.
/// The log may be behind: it was restored, copied back, or declared lost.
///
/// Invariant: the generation in the entry of a database never falls.
package enum DirectoryRule: Equatable, Sendable {
    case serve
    /// Serve, and replace the entry by compare-and-swap.
    case enter
    /// The database has moved on: redirect for good, and keep the copy.
    case yield
    /// Another copy is as new, or this cluster once had a newer one. An operator has to choose.
    case withhold
    /// The name belongs to another database. Each cluster serves its own.
    case conflict

    /// - Parameters:
    ///   - held: the entry that this cluster would write.
    ///   - predecessors: the clusters that it `succeeds`.
    package static func decide(
        held: DirectoryEntry, listed: DirectoryEntry?, predecessors: Set<String> = []
    ) -> DirectoryRule {
        if listed == held { return .serve }
        guard let listed, listed.generation >= held.generation else { return .enter }
        let isOwn: Bool = listed.cluster == held.cluster || predecessors.contains(listed.cluster)
        let isSame: Bool = isSameDatabase(held, listed) ?? isOwn
        if isOwn { return isSame && listed.generation > held.generation ? .withhold : .enter }
        guard isSame else { return .conflict }
        return listed.generation > held.generation ? .yield : .withhold
    }

    /// Whether `listed`, the entry of another name, shows that the database of `held` was renamed and has
    /// moved. Only the entry of a name that has moved counts: its cluster has a placement, and so removes
    /// the id when the name loses the database. Any other entry may be from before an earlier rename.
    package static func hasMoved(_ held: DirectoryEntry, as listed: DirectoryEntry, predecessors: Set<String> = []) -> Bool {
        held.id != nil && listed.id == held.id && listed.generation > 0 && listed.cluster != held.cluster
            && !predecessors.contains(listed.cluster)
    }

    /// Nil if one of them names no database.
    package static func isSameDatabase(_ left: DirectoryEntry, _ right: DirectoryEntry) -> Bool? {
        let (lefts, rights): ([String], [String]) = (
            [left.id, left.lineage].compactMap { $0 }, [right.id, right.lineage].compactMap { $0 }
        )
        return lefts.isEmpty || rights.isEmpty ? nil : lefts.contains(where: rights.contains)
    }
}
