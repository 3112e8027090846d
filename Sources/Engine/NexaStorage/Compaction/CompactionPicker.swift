// Which tables to compact next: a pure function of the levels, tested by text fixtures.
//
// Sizes. The last level is as large as the data is; the levels above shrink towards the base level, the first one in use,
// which holds `baseLevelByteCount`. The number of levels follows from the data: a small store goes from L0 straight to L6.
//
//     L0 ──────────────────────────► base (64 MiB) ──► x m ──► ... ──► L6
//                                    m = (L6 / base) ^ (1 / levels between), at most about `levelSizeRatio`
//
// Scores. L0: the highest of depth of overlap, bytes and number of tables, each over its trigger. Others: bytes over target. The
// highest score from 1 on wins. When none does, tables with range tombstones, or with mostly deletions, go down one level
// (or are rewritten at the bottom once no snapshot needs what they hide), so deleted data leaves the disk without new writes.
//
// Tiering. During a bulk load L0 becomes a new sorted run in the free level above the last one.
// The runs are merged when the levels are used up or the debt is at its limit.
//
// Invariants of a pick: if it has an L0 table, it has all L0 tables that overlap that one, directly
// or through others; in each level down to the output, it has all tables that overlap those above.

import NexaSystem
import NexaTable

/// The limits by which the picker decides.
package struct CompactionPolicy: Sendable {
    package var levelZeroDepth = 4
    package var baseLevelByteCount: UInt64 = 64 << 20
    package var levelSizeRatio: UInt64 = 10
    package var tableByteCount: UInt64 = 32 << 20
    /// For a bulk load, which has no readers to pay for more sorted runs.
    package var isTiered = false

    /// The score from which a tiered compaction is no longer deferred.
    static let tieredScore = 8.0
    /// A bulk load has this many times the limits of write pressure.
    static let tieredTolerance = 4.0
    /// The pressure at which it has to compact: just before writers would be delayed.
    static let tieredPressureMax = 0.4 * tieredTolerance

    /// The compaction debt at which the pressure is 1.
    var debtByteCountMax: UInt64 { 64 * baseLevelByteCount }
    /// What one compaction reads, unless the levels leave no choice.
    var stepByteCountMax: UInt64 { 16 * tableByteCount }
    /// Tables in L0 from which it is compacted: a point read checks the bounds of each.
    var levelZeroTableCount: Int { 8 * levelZeroDepth }
    /// A smaller table is not worth a file of its own.
    var smallTableByteCount: UInt64 { tableByteCount / 16 }

    package init() {}

    init(_ options: EngineOptions, _ plan: MemoryPlan) {
        levelZeroDepth = options.levelZeroCompactionDepth
        baseLevelByteCount = plan.baseLevelByteCount
        levelSizeRatio = UInt64(options.levelSizeRatio)
        tableByteCount = UInt64(options.tableByteCount)
    }
}

/// A compaction to do.
package struct CompactionPick: Equatable, Sendable {
    package enum Reason: String, Sendable {
        case levelZero, size, deletions, bottom, range
    }

    package let reason: Reason
    package let inputLevel: Int
    package let inputs: [TableFile]
    package let outputLevel: Int
    /// The tables below the inputs that are merged with them, by level.
    package let overlapping: [TableFile]
    /// The only input is moved to the output level without a rewrite.
    package let isMove: Bool
}

/// Picks compactions.
package enum CompactionPicker {
    /// The next compaction; nil when none is due. `levels[0]` is newest first, the others ascend. `oldestBoundary` is the LSN at
    /// and below which nothing but the newest version of a key can be seen by any reader.
    package static func pick(
        levels: [[TableFile]], oldestBoundary: LSN, policy: CompactionPolicy
    ) -> CompactionPick? {
        let shape = LevelShape(levels: levels, policy: policy)
        let best = shape.scores.indices.max { shape.scores[$0] < shape.scores[$1] }!
        if shape.scores[best] >= 1 {
            return best == 0 ? pickLevelZero(levels, shape, policy) : pickLevels(around: best, levels, shape, policy)
        }
        return pickDeletions(levels, shape, oldestBoundary: oldestBoundary, policy)
    }

    /// The largest number of L0 tables that share a key.
    package static func depth(_ tables: [TableFile]) -> Int {
        var edges: [(key: [UInt8], isEnd: Bool)] = []
        for table in tables {
            edges.append((table.smallestKey, false))
            edges.append((table.largestKey, true))
        }
        edges.sort {
            let order = compareBytes($0.key, $1.key)
            return order != 0 ? order < 0 : !$0.isEnd && $1.isEnd
        }
        var current = 0
        var deepest = 0
        for edge in edges {
            current += edge.isEnd ? -1 : 1
            deepest = max(deepest, current)
        }
        return deepest
    }

    // MARK: - By size

    /// One group of overlapping tables: the deepest if depth is what makes L0 due, else the one
    /// that rewrites the fewest bytes for what it removes. Of equal ones the oldest.
    private static func pickLevelZero(
        _ levels: [[TableFile]], _ shape: LevelShape, _ policy: CompactionPolicy
    ) -> CompactionPick {
        var groups: [[TableFile]] = []
        var taken: Set<UInt64> = []
        for table in levels[0].reversed() where !taken.contains(table.number) {
            groups.append(closure(of: table, in: levels[0]))
            taken.formUnion(groups[groups.count - 1].map(\.number))
        }
        if policy.isTiered { return pickTier(groups, levels, policy) }
        let isTooDeep: Bool = Double(shape.levelZeroDepth) / Double(policy.levelZeroDepth) >= shape.scores[0]
        let isTooLong: Bool = Double(levels[0].count) / Double(policy.levelZeroTableCount) >= shape.scores[0]
        let costs: [Double] = groups.map { group in
            if isTooDeep { return -Double(depth(group)) }
            let below: UInt64 = levels.tables(inLevel: shape.levelZeroOutput, overlapping: group).byteCount
            if below == 0 && group.count == 1 { return 0 }
            return Double(below + group.byteCount) / (isTooLong ? Double(group.count) : Double(max(group.byteCount, 1)))
        }
        let best: Int = costs.indices.min { costs[$0] < costs[$1] }!
        return makePick(.levelZero, 0, groups[best], shape.levelZeroOutput, levels, policy)
    }

    /// A table that can be moved, or else the deepest group. It is merged with the first level
    /// under it only if that adds little, or no level above is free.
    private static func pickTier(_ groups: [[TableFile]], _ levels: [[TableFile]], _ policy: CompactionPolicy) -> CompactionPick {
        func pick(_ group: [TableFile]) -> CompactionPick {
            let level = (1..<levels.count).first { !levels.tables(inLevel: $0, overlapping: group).isEmpty } ?? levels.count - 1
            let below = levels.tables(inLevel: level, overlapping: group).byteCount
            let merges = level == 1 || below <= max(group.byteCount / 4, policy.smallTableByteCount)
            return makePick(.levelZero, 0, group, merges ? level : level - 1, levels, policy)
        }
        return groups.lazy.filter { $0.count == 1 }.map(pick).first(where: \.isMove)
            ?? pick(groups.max { depth($0) < depth($1) }!)
    }

    /// Adjacent levels that are all too large are merged at once.
    private static func pickLevels(
        around level: Int, _ levels: [[TableFile]], _ shape: LevelShape, _ policy: CompactionPolicy
    ) -> CompactionPick {
        var (top, output) = (level, level + 1)
        while top > 1, shape.scores[top - 1] >= 1 { top -= 1 }
        while shape.scores[output] >= 1 { output += 1 }
        let pick = pickLevel(top, levels, policy)
        if pick.isMove || output == top + 1 { return pick }
        return pick.extended(to: top + 2...output, byteCountMax: policy.stepByteCountMax, levels)
            ?? pickLevel(level, levels, policy)
    }

    /// The table whose merge rewrites the fewest bytes of the next level for each byte that it removes from this one.
    private static func pickLevel(
        _ level: Int, _ levels: [[TableFile]], _ policy: CompactionPolicy
    ) -> CompactionPick {
        var best = levels[level][0]
        var bestCost = Double.infinity
        for table in levels[level] {
            let below = levels.tables(inLevel: level + 1, overlapping: [table]).byteCount
            let freed = Double(table.byteCount) * (1 + Double(table.tombstoneCount) / Double(max(table.entryCount, 1)))
            let cost = Double(below) / freed
            if cost < bestCost {
                best = table
                bestCost = cost
            }
        }
        return makePick(.size, level, [best], level + 1, levels, policy)
    }

    // MARK: - Deletions

    private static func pickDeletions(
        _ levels: [[TableFile]], _ shape: LevelShape, oldestBoundary: LSN, _ policy: CompactionPolicy
    ) -> CompactionPick? {
        for level in levels.indices {
            for table in levels[level] where table.largestLSN <= oldestBoundary {
                guard table.rangeTombstoneCount > 0 || (level > 0 && table.isMostlyDeletions) else { continue }
                if level == 0 {
                    return makePick(.deletions, 0, closure(of: table, in: levels[0]), shape.levelZeroOutput, levels, policy)
                }
                let hidesBelow = (level + 1..<levels.count).contains { !levels.tables(inLevel: $0, overlapping: [table]).isEmpty }
                return hidesBelow
                    ? makePick(.deletions, level, [table], level + 1, levels, policy)
                    : CompactionPick(
                        reason: .bottom, inputLevel: level, inputs: [table], outputLevel: level, overlapping: [], isMove: false)
            }
        }
        return nil
    }

    // MARK: - Overlap

    private static func makePick(
        _ reason: CompactionPick.Reason, _ inputLevel: Int, _ inputs: [TableFile], _ outputLevel: Int,
        _ levels: [[TableFile]], _ policy: CompactionPolicy
    ) -> CompactionPick {
        var outputLevel: Int = outputLevel
        let isFree: Bool = (outputLevel..<levels.count).allSatisfy { levels.tables(inLevel: $0, overlapping: inputs).isEmpty }
        if isFree { outputLevel = levels.count - 1 }
        var overlapping: [TableFile] = levels.tables(inLevel: outputLevel, overlapping: inputs)
        if overlapping.isEmpty, inputs.byteCount < policy.smallTableByteCount {
            overlapping = smallNeighbor(before: inputs[0], in: levels[outputLevel], policy)
        }
        var isMove = inputs.count == 1 && overlapping.isEmpty && reason != .deletions
        if isMove && outputLevel + 1 < levels.count {
            isMove = levels.tables(inLevel: outputLevel + 1, overlapping: inputs).byteCount <= 10 * policy.tableByteCount
        }
        return CompactionPick(
            reason: reason, inputLevel: inputLevel, inputs: inputs, outputLevel: outputLevel, overlapping: overlapping,
            isMove: isMove)
    }

    /// The table in front of `table`, if it is small and ends in the same collection or index.
    /// Merging the two keeps a trickle of ascending keys from leaving one file for each flush.
    private static func smallNeighbor(before table: TableFile, in tables: [TableFile], _ policy: CompactionPolicy) -> [TableFile]
    {
        tables[..<tables.partitioningIndex { !isBelow($0.largestKey, table.smallestKey) }].suffix(1).filter {
            $0.byteCount < policy.smallTableByteCount && keyPrefix($0.largestKey) == keyPrefix(table.smallestKey)
        }
    }

    /// Every table of L0 that overlaps `seed`, directly or through others, newest first.
    static func closure(of seed: TableFile, in tables: [TableFile]) -> [TableFile] {
        var smallest = seed.smallestKey
        var largest = seed.largestKey
        var chosen: Set<UInt64> = [seed.number]
        var grows = true
        while grows {
            grows = false
            for table in tables where !chosen.contains(table.number) && table.overlaps(smallest, largest) {
                chosen.insert(table.number)
                if compareBytes(table.smallestKey, smallest) < 0 { smallest = table.smallestKey }
                if compareBytes(table.largestKey, largest) > 0 { largest = table.largestKey }
                grows = true
            }
        }
        return tables.filter { chosen.contains($0.number) }
    }
}

extension TableFile {
    var isMostlyDeletions: Bool { tombstoneCount > 0 && tombstoneCount * 2 >= entryCount }
}
