// Multi-level compaction, as in Pebble: one merge passes through several levels. For sorted runs
// of similar size, as a bulk load leaves them, it writes each entry once instead of once per level.

extension CompactionPick {
    /// This pick, continued to the deepest of `outputLevels` for which that pays and reads at most
    /// `byteCountMax` below the inputs; nil if there is none.
    func extended(to outputLevels: ClosedRange<Int>, byteCountMax: UInt64, _ levels: [[TableFile]]) -> CompactionPick? {
        for output in outputLevels.reversed() {
            var pick = merging(inputs, spanning: inputs, to: output, levels)
            let passed = pick.overlapping.filter { $0.level < output }.byteCount
            guard passed > 0, pick.overlapping.byteCount <= min(5 * passed, byteCountMax) else { continue }
            // Tables that share one below are taken together, so that it is rewritten once.
            while inputLevel > 0 {
                let span = pick.inputs + pick.overlapping
                let wider = merging(levels.tables(inLevel: inputLevel, overlapping: span), spanning: span, to: output, levels)
                guard wider.byteCount > pick.byteCount, wider.byteCount <= byteCountMax else { break }
                pick = wider
            }
            return pick
        }
        return nil
    }

    /// Each level contributes all tables that overlap those taken above it, so no entry moves below
    /// an older version of its key.
    private func merging(
        _ inputs: [TableFile], spanning span: [TableFile], to output: Int, _ levels: [[TableFile]]
    ) -> CompactionPick {
        var overlapping: [TableFile] = []
        for level in inputLevel + 1...output {
            overlapping += levels.tables(inLevel: level, overlapping: span + inputs + overlapping)
        }
        return CompactionPick(
            reason: reason, inputLevel: inputLevel, inputs: inputs, outputLevel: output, overlapping: overlapping, isMove: false)
    }
}
