import NexaDocumentModel
import NexaDocuments

/// A scan of one index.
struct IndexPath: Sendable {
    /// The planner copies paths often. Boxed, these cost one reference count instead of ten.
    private final class Extent: Sendable {
        let index: PlannedIndex
        let bounds: IndexBounds
        let keyRange: KeyRange

        init(_ index: PlannedIndex, _ bounds: IndexBounds, _ keyRange: KeyRange) {
            self.index = index
            self.bounds = bounds
            self.keyRange = keyRange
        }
    }

    private var extent: Extent
    var index: PlannedIndex { _read { yield extent.index } }
    var bounds: IndexBounds {
        _read { yield extent.bounds }
        set { extent = Extent(index, newValue, keyRange) }
    }
    /// The keys of the documents that can match.
    var keyRange: KeyRange { _read { yield extent.keyRange } }
    var order = ScanOrder()
    /// `order` holds only within each interval, so the intervals are merged.
    var isSplit = false
    /// A skip scan: after a match, the entries that are equal in this many fields are skipped.
    var groupFieldCount = 0
    /// The order of a skip scan lacks only that of ties, so it also returns the entries that equal
    /// a group's first in this many fields; 0: it does not.
    var tiedFieldCount = 0
    /// Those of these fields in which the request tells null from a missing field.
    var groupKeys = IndexFields()
    /// The fields that are restored from an entry in place of its document; set by `PlanCandidate`.
    var covered: IndexFields?

    init(index: PlannedIndex, bounds: IndexBounds, keyRange: KeyRange, groupFieldCount: Int = 0) {
        extent = Extent(index, bounds, keyRange)
        self.groupFieldCount = groupFieldCount
    }

    var unordered: IndexPath {
        var path = self
        (path.order, path.isSplit) = (ScanOrder(), false)
        return path
    }

    /// The filter narrows the scan, and by more than the primary index would.
    var isBounded: Bool {
        bounds.boundCount > 0 || index.filter != nil || bounds.residual.contains { !index.keys[$0.field].path.isID }
    }

    var runCount: Int { isSplit ? bounds.intervals.count : 1 }

    func runs(in collection: Collection) -> [IndexRun] {
        guard isSplit else { return [IndexRun(self, collection)] }
        return bounds.intervals.map { interval in
            var part = self
            part.bounds = bounds.restricted(to: interval)
            return IndexRun(part, collection)
        }
    }
}

/// What a scan reads if it runs to its end.
struct ScanEstimate: Equatable, Sendable {
    var entryCount = 0
    var documentCount = 0
    var seekCount = 0
    /// The documents within exact bounds, which a count need not fetch.
    var certainCount = 0
    /// The entries of a skip scan if no document matches, so that it skips nothing.
    var unskippedCount = 0

    static func + (left: Self, right: Self) -> Self { left.combined(with: right, +) }

    func scaled(by factor: Double) -> Self { combined(with: self) { count, _ in Int(min(Double(count) * factor, 1e15)) } }

    private func combined(with other: Self, _ combine: (Int, Int) -> Int) -> Self {
        Self(
            entryCount: combine(entryCount, other.entryCount), documentCount: combine(documentCount, other.documentCount),
            seekCount: combine(seekCount, other.seekCount), certainCount: combine(certainCount, other.certainCount),
            unskippedCount: combine(unskippedCount, other.unskippedCount))
    }
}

/// An access path: the union of some index scans, or a collection scan.
struct PlanCandidate: Sendable {
    /// Empty: the collection is scanned.
    var paths: [IndexPath]
    /// The documents come in the requested order, or none was requested.
    var isOrdered: Bool
    /// Otherwise, the leading fields of that order by which they come sorted.
    var presortedCount = 0
    /// They would be in order but for truncated values or outliers, so the caller sorts them.
    var isNearlyOrdered = false
    /// The runs are merged, not read one after the other.
    var isMerged = false
    /// The entries are not in order, but are sorted before their documents are fetched.
    var sortsEntries = false
    /// The entries are in order but for their ties, which are sorted as long as they are few.
    var sortsTies = false
    /// Nil until it is estimated.
    var estimate: ScanEstimate?
    /// The first entries were found to lead to documents that follow each other.
    var isClustered = false

    var isCollectionScan: Bool { paths.isEmpty }
    /// Every document found is a match, so the filter need not be evaluated.
    var isExact: Bool { !paths.isEmpty && paths.allSatisfy(\.bounds.isExact) }
    /// Every entry is the next match in the requested order.
    var isDense: Bool { isExact && isOrdered && !skipsGroups && paths.allSatisfy { $0.bounds.residual.isEmpty } }
    /// Entries stand in for their documents, unless they have a value that cannot be restored.
    var isCovered: Bool { !paths.isEmpty && paths[0].covered != nil }
    var skipsGroups: Bool { !paths.isEmpty && paths[0].groupFieldCount > 0 }
    var mayRepeat: Bool { paths.count > 1 || paths.contains { $0.bounds.mayRepeat($0.index) } }
    var runCount: Int { paths.reduce(0) { $0 + $1.runCount } }
    /// A limit ends the scan early.
    var isPipelined: Bool { isOrdered || isNearlyOrdered || presortedCount > 0 }
    /// What EXPLAIN shows as the estimate.
    var readCount: Int? { isCollectionScan ? estimate?.documentCount : estimate?.entryCount }

    /// Whether a count takes the entries of the exact scans of a union without their documents.
    func countsSomeEntries(_ requirements: PlanRequirements) -> Bool {
        requirements.unreadCount == .max && !isExact && !isMerged && paths.contains(where: \.bounds.isExact)
    }

    /// The leading fields of `order` by which all entries sort as their documents do.
    func heldCount(of order: MatchOrder) -> Int {
        order.fields.firstIndex { key in
            !paths.allSatisfy { path in
                path.index.index != nil && path.index.field(key.path).map(path.bounds.isSorted) ?? false
                    && !path.index.keys.contains(where: \.isSpherical)
            }
        } ?? order.fields.count
    }

    /// The union of `paths`, with the order that they have in common if `isOrderUsed`.
    init(_ paths: [IndexPath], _ requirements: PlanRequirements, isOrderUsed: Bool = true) {
        (self.paths, isOrdered) = (paths, requirements.order == nil)
        defer { if requirements.fields != nil { cover(requirements) } }
        guard !isOrdered, !skipsGroups else { return }
        let isMergeable =
            runCount == 1 || (runCount <= IndexBounds.intervalCountMax && requirements.optimizations.contains(.orderedMerge))
        if isOrderUsed, isMergeable {
            isOrdered = paths.allSatisfy(\.order.isTotal)
            presortedCount = paths.reduce(.max) { min($0, $1.order.presortedCount) }
            if !isOrdered, runCount == 1, !paths[0].order.hasDirection { presortedCount = 0 }
        }
        if !isOrdered, let order = requirements.order {
            let hasLimit = requirements.topCount != nil
            sortsEntries = hasLimit && requirements.mayUseEntries && isExact && heldCount(of: order) == order.fields.count
            // Other scans that meet many ties have to leave the sort to their caller.
            sortsTies =
                presortedCount > 0 && presortedCount == order.fields.count
                && (sortsEntries || requirements.mayTakeOverSort && heldCount(of: order) == presortedCount)
            // All matches are sorted anyway.
            if !hasLimit, !sortsTies { presortedCount = 0 }
        }
        if isPipelined {
            isMerged = runCount > 1
        } else if paths.contains(where: { $0.isSplit || $0.order != ScanOrder() }) {
            self.paths = paths.map(\.unordered)
        }
        guard providesOrder, paths.contains(where: { $0.index.hasCutValues || !$0.bounds.outliers.isEmpty }) else { return }
        // Outliers come first, wherever they belong.
        if paths.contains(where: { !$0.bounds.outliers.matches.isEmpty })
            || (mayMeetTruncation(requirements) && (!requirements.mayTakeOverSort || requirements.start?.mayBeTruncated == true))
        {
            self = presorting
        }
    }

    /// The caller does not sort.
    var providesOrder: Bool { isOrdered || sortsEntries || sortsTies }

    /// Whether truncated values may make the order of the entries differ from the requested one.
    func mayMeetTruncation(_ requirements: PlanRequirements) -> Bool {
        guard let order = requirements.order, !skipsGroups else { return false }
        return paths.contains { $0.index.hasCutValues && (!order.fields.isEmpty || $0.index.hasIDField) }
    }

    /// The same scans for a caller that sorts. With a limit they still end soon after it.
    var presorting: PlanCandidate {
        var candidate = self
        (candidate.isOrdered, candidate.sortsEntries, candidate.sortsTies) = (false, false, false)
        for place in paths.indices where paths[place].index.hasCutValues && paths[place].index.hasIDField {
            candidate.paths[place].order.isTotal = false
        }
        candidate.isNearlyOrdered = isOrdered && candidate.paths.allSatisfy(\.order.isTotal)
        return candidate
    }

    private mutating func cover(_ requirements: PlanRequirements) {
        let isFiltered = !isExact
        for place in paths.indices {
            let (index, scalar) = (paths[place].index, paths[place].bounds.scalar)
            guard let fields = index.covered(requirements, isFiltered: isFiltered),
                index.keys.indices.allSatisfy({ scalar.contains($0) || !fields.contains($0) })
            else {
                for place in paths.indices { paths[place].covered = nil }
                return
            }
            paths[place].covered = fields
        }
    }

    /// A collection scan.
    init(_ requirements: PlanRequirements) {
        paths = []
        isOrdered =
            requirements.order.map {
                $0.fields.isEmpty && (!$0.isKeyDescending || requirements.optimizations.contains(.backwardScan))
            }
            ?? true
    }
}
