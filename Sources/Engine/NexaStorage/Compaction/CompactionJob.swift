// Does the compaction that was picked: a move or a drop changes only the manifest, anything else is a merge. The inputs stay until
// the edit is durable and their last reader has ended; the outputs are durable before the edit names them.

import NexaSystem
import NexaTable
import Synchronization

extension Engine {
    /// Does the next compaction, if one is due. One at a time.
    func compactOnce() throws(StorageError) -> Bool {
        try compacting.withLock { () throws(StorageError) -> Bool in
            defer { tableStore.removeDiscarded() }
            let version = views.load().view.version
            // Boundaries make older positions unavailable to new pins, so they are taken only for work that is due.
            let outlook: RetentionBoundaries = snapshots.outlook { visibleLSN }
            if !coveredTables(of: version, boundaries: outlook).isEmpty,
                try dropCoveredTables(of: version, boundaries: snapshots.boundaries { visibleLSN })
            {
                return true
            }
            let levels: [[TableFile]] = version.files
            var policy = CompactionPolicy(options, plan)
            policy.isTiered = background.isBulkLoading.load(ordering: .relaxed)
            guard let pick = CompactionPicker.pick(levels: levels, oldestBoundary: outlook.positions[0], policy: policy) else {
                return false
            }
            if pick.isMove {
                try move(pick, in: version)
                return true
            }
            if defersCompaction(LevelShape(levels: levels, policy: policy), isTiered: policy.isTiered) { return false }
            let space = CompactionSpace(pick, levels: levels, engine: self)
            try merge(space, in: version, boundaries: snapshots.boundaries { visibleLSN }, effort: .fast) { _ in }
            return true
        }
    }

    /// Merging more at once rewrites less. No reader pays for that during a bulk load, whose
    /// compactions therefore wait almost until writers would be delayed.
    private func defersCompaction(_ shape: LevelShape, isTiered: Bool) -> Bool {
        if isTiered, !shape.isOverdue, pressure(of: shape) < CompactionPolicy.tieredPressureMax { return true }
        return !shape.isUrgent && background.mayDefer()
    }

    /// Does the next step of a range; false when it is done. `effort` applies in the last level.
    /// `check` is called before the step and about every mebibyte, with the bytes of the inputs
    /// that have reached the last level, and abandons the step by throwing.
    func compactStep(
        _ range: RangeCompaction, effort: CompressionEffort, check: (UInt64) throws(StorageError) -> Void
    ) throws(StorageError) -> Bool {
        defer { tableStore.removeDiscarded() }
        return try compacting.withLock { () throws(StorageError) -> Bool in
            let version: Version = views.load().view.version
            let boundaries: RetentionBoundaries = snapshots.boundaries { visibleLSN }
            if try dropCoveredTables(of: version, boundaries: boundaries) { return true }
            guard let wanted = range.pick(levels: version.files, policy: CompactionPolicy(options, plan)) else { return false }
            let space = CompactionSpace(wanted, levels: version.files, engine: self)
            let pick = space.pick
            let isLast: Bool = pick.outputLevel == Version.levelCount - 1
            let byteCount: Double = isLast ? Double((pick.inputs + pick.overlapping).byteCount) : 0
            try check(0)
            try merge(space, in: version, boundaries: boundaries, effort: isLast ? effort : .fast) {
                (share: Double) throws(StorageError) in try check(UInt64(byteCount * share))
            }
            return true
        }
    }

    /// The levels of the tables that a range tombstone hides whole from every reader, by file number.
    private func coveredTables(of version: Version, boundaries: RetentionBoundaries) -> [UInt64: Int] {
        var covered: [UInt64: Int] = [:]
        for holder in version.levels.joined() where holder.file.rangeTombstoneCount > 0 {
            // A table that cannot be read fails its own compaction; it must not stop all others.
            guard let reader = try? holder.reader(mayBlock: true) else { continue }
            for tombstone in reader.rangeTombstones.tombstones where boundaries.isOldestStripe(tombstone.lsn) {
                for level in 0..<Version.levelCount {
                    for table in version.tables(inLevel: level, lowerBound: tombstone.start, upperBound: tombstone.end)
                    where table.file.largestLSN < tombstone.lsn && !isBelow(table.file.smallestKey, tombstone.start)
                        && isBelow(table.file.largestKey, tombstone.end)
                    {
                        covered[table.file.number] = level
                    }
                }
            }
        }
        return covered
    }

    /// Removes those without reading them (a delete-only compaction). False when there is none.
    private func dropCoveredTables(of version: Version, boundaries: RetentionBoundaries) throws(StorageError) -> Bool {
        let covered: [UInt64: Int] = coveredTables(of: version, boundaries: boundaries)
        guard !covered.isEmpty else { return false }
        var edit = VersionEdit()
        edit.removed = covered.sorted { $0.key < $1.key }.map { VersionEdit.RemovedFile(level: $0.value, number: $0.key) }
        try publish(edit, adding: [], floor: boundaries.visible)
        counters.compactionCount.add(1, ordering: .relaxed)
        return true
    }

    private func move(_ pick: CompactionPick, in version: Version) throws(StorageError) {
        let handles = version.handles(of: pick.inputs)
        var edit = VersionEdit()
        edit.removed = pick.inputs.map { VersionEdit.RemovedFile(level: pick.inputLevel, number: $0.number) }
        edit.added = handles.map { $0.file(inLevel: pick.outputLevel) }
        try publish(edit, adding: handles.map { (level: pick.outputLevel, table: $0) }, floor: 0)
        counters.trivialMoveCount.add(1, ordering: .relaxed)
    }

    /// `check` gets the share of the entries that were read. Changes nothing if the disk budget
    /// asks for a smaller step.
    private func merge(
        _ space: CompactionSpace, in version: Version, boundaries: RetentionBoundaries, effort: CompressionEffort,
        check: (Double) throws(StorageError) -> Void
    ) throws(StorageError) {
        guard try space.mayContinue() else { return }
        let pick = space.pick
        let reading = TableReadOptions(fillCache: false, mayBlock: true)
        var children: [InternalIterator] = []
        var tombstones: [RangeTombstone] = []
        let lower = (pick.inputLevel...pick.outputLevel).map { level in pick.overlapping.filter { $0.level == level } }
        for run in (pick.inputLevel == 0 ? pick.inputs.map { [$0] } : [pick.inputs]) + lower where !run.isEmpty {
            var readers: [TableReader] = []
            for handle in version.handles(of: run) {
                let reader = try handle.reader(mayBlock: true)
                readers.append(reader)
                tombstones += reader.rangeTombstones.tombstones
            }
            children.append(LevelIterator(readers, options: reading))
        }
        let below = Array(version.levels.dropFirst(pick.outputLevel + 1))
        let tableByteCount = UInt64(options.tableByteCount)
        let isBulkLoad = effort == .fast && background.isBulkLoading.load(ordering: .relaxed)
        let plan = MergePlan(
            outputLevel: pick.outputLevel, boundaries: boundaries, tombstones: tombstones, below: below,
            alignment: below.first?.map(\.file) ?? [], tableByteCount: tableByteCount,
            splitPoints: SplitPoints(version, tableByteCount: tableByteCount), effort: effort,
            fillsCache: !isBulkLoad)
        let read: [TableFile] = pick.inputs + pick.overlapping
        let entryCount = Double(max(read.reduce(0) { $0 + $1.entryCount }, 1))
        var pacer = Pacer(yieldsToReaders: effort == .strong)
        let source = children.count == 1 ? children[0] : MergingIterator(children)
        var fits = true
        let files: [TableFile]
        do throws(StorageError) {
            files = try MergeJob.run(source, store: tableStore, plan: plan) { (readCount: Int) throws(StorageError) in
                if background.mustStop { throw .closed }
                fits = try space.mayContinue()
                if !fits { throw .wouldBlock }
                try check(min(Double(readCount) / entryCount, 1))
                // A bulk load has deferred this merge for as long as it could.
                if !isBulkLoad { pacer.rest(self) }
            }
        } catch {
            if fits { throw error }
            return
        }
        var edit = VersionEdit()
        edit.added = files
        edit.removed = read.map { VersionEdit.RemovedFile(level: $0.level, number: $0.number) }
        let added = files.map { (level: pick.outputLevel, table: TableHandle($0, store: tableStore)) }
        for (_, table) in added { table.openAhead() }
        try publish(edit, adding: added, floor: boundaries.visible)
        counters.compactionCount.add(1, ordering: .relaxed)
        counters.compactionReadByteCount.add(read.byteCount, ordering: .relaxed)
        counters.compactionWrittenByteCount.add(files.byteCount, ordering: .relaxed)
    }

    private func publish(_ edit: VersionEdit, adding added: [(level: Int, table: TableHandle)], floor: LSN) throws(StorageError) {
        try publish(edit) { view in
            View(
                memTables: view.memTables, version: view.version.applying(added: added, removed: edit.removed),
                floor: max(view.floor, floor), counts: view.counts)
        }
    }
}
