// Moves a range of keys into the last level, one bounded compaction at a time. A pure function of
// the levels, like `CompactionPicker`.
//
// It ends although writes continue: it takes only tables with entries up to `lsn`, each step moves
// some of them down, and a table of the last level is rewritten only if it is older than the job.

import NexaSystem

/// A range to compact, and which of its tables count.
package struct RangeCompaction: Equatable, Sendable {
    /// Both inclusive. Nil: no upper bound.
    package var smallestKey: [UInt8]
    package var largestKey: [UInt8]?
    /// Tables above the last level are taken if they have an entry up to here.
    package var lsn: LSN
    /// Tables of the last level are rewritten if their number is lower.
    package var fileNumber: UInt64

    package init(smallestKey: [UInt8], largestKey: [UInt8]?, lsn: LSN, fileNumber: UInt64) {
        self.smallestKey = smallestKey
        self.largestKey = largestKey
        self.lsn = lsn
        self.fileNumber = fileNumber
    }

    /// The tables that are still to be compacted, by level.
    func pending(in levels: [[TableFile]]) -> [[TableFile]] {
        levels.indices.map { level in
            levels.tables(inLevel: level, smallestKey, largestKey).filter {
                level == levels.count - 1 ? $0.number < fileNumber : $0.smallestLSN <= lsn
            }
        }
    }

    /// The next step; nil when the range is done.
    package func pick(levels: [[TableFile]], policy: CompactionPolicy) -> CompactionPick? {
        let pending: [[TableFile]] = pending(in: levels)
        guard let level = pending.firstIndex(where: { !$0.isEmpty }) else { return nil }
        let first: TableFile = pending[level][0]
        if level == levels.count - 1 {
            // Small neighbors are merged.
            var byteCount: UInt64 = 0
            let run = levels.tables(inLevel: level, first.smallestKey, largestKey).drop { $0.number != first.number }
            let inputs: [TableFile] = run.prefix { table in
                defer { byteCount += table.byteCount }
                return table.number < fileNumber && (byteCount == 0 || byteCount + table.byteCount <= policy.tableByteCount)
            }
            return CompactionPick(
                reason: .range, inputLevel: level, inputs: inputs, outputLevel: level, overlapping: [], isMove: false)
        }
        var inputs: [TableFile] = level == 0 ? CompactionPicker.closure(of: first, in: levels[0]) : [first]
        let output: Int = Self.outputLevel(of: inputs, inLevel: level, levels, policy)
        var overlapping: [TableFile] = levels.tables(inLevel: output, overlapping: inputs)
        var pick: CompactionPick {
            CompactionPick(
                reason: .range, inputLevel: level, inputs: inputs, outputLevel: output, overlapping: overlapping, isMove: false)
        }
        let last = levels.count - 1
        if let deeper = pick.extended(to: (level == 0 ? last : output)...last, byteCountMax: policy.stepByteCountMax, levels) {
            return deeper
        }
        if level > 0 {
            // Tables that share one below are taken together, so that it is rewritten once.
            for next in levels[level].drop(while: { $0.number != first.number }).dropFirst() {
                guard let last = overlapping.last, next.overlaps(last.smallestKey, last.largestKey) else { break }
                let wider: [TableFile] = inputs + [next]
                let below: [TableFile] = levels.tables(inLevel: output, overlapping: wider)
                guard wider.byteCount + below.byteCount <= policy.stepByteCountMax,
                    (level + 1..<output).allSatisfy({ levels.tables(inLevel: $0, overlapping: wider).isEmpty })
                else { break }
                (inputs, overlapping) = (wider, below)
            }
        }
        return pick
    }

    /// The tables that the steps will read, about: the pending ones and those they are merged with.
    func rewritten(in levels: [[TableFile]], policy: CompactionPolicy) -> [TableFile] {
        var numbers: Set<UInt64> = []
        var tables: [TableFile] = []
        for (level, pending) in pending(in: levels).enumerated() {
            for table in pending {
                var met: [TableFile] = [table]
                if level < levels.count - 1 {
                    let output: Int = Self.outputLevel(of: met, inLevel: level, levels, policy)
                    met += levels.tables(inLevel: output, overlapping: met)
                }
                tables += met.filter { numbers.insert($0.number).inserted }
            }
        }
        return tables
    }

    /// The first level with tables under the inputs. If those are too many for one step, the level
    /// above it: there the output is split into tables with a bounded overlap each.
    private static func outputLevel(
        of inputs: [TableFile], inLevel level: Int, _ levels: [[TableFile]], _ policy: CompactionPolicy
    ) -> Int {
        for output in level + 1..<levels.count {
            let byteCount: UInt64 = levels.tables(inLevel: output, overlapping: inputs).byteCount
            if byteCount > policy.stepByteCountMax { return max(output - 1, level + 1) }
            if byteCount > 0 { return output }
        }
        return levels.count - 1
    }
}
