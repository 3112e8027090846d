// Shrinks a compaction to the disk space that it may use. A merge needs space for its output before
// its inputs are removed, and with random keys all of L0 and the base level are one merge.
//
// Unlike `CompactionPicker`, this may take only the oldest of the overlapping L0 tables. The others
// are newer than the output, so the order of the levels holds.

extension CompactionPick {
    /// An upper bound of the output.
    var byteCount: UInt64 { isMove ? 0 : inputs.byteCount + overlapping.byteCount }

    /// This pick or a step towards it that writes at most `room` bytes; failing that, a smallest
    /// step, which may still fit because deleted entries are not written.
    package func fitted(to room: UInt64, levels: [[TableFile]]) -> CompactionPick {
        guard byteCount > room, outputLevel > inputLevel else { return self }
        if let level = overlapping.first?.level, level < outputLevel {
            return step(inputs, from: inputLevel, to: level, levels).fitted(to: room, levels: levels)
        }
        var part = self
        for count in (1...inputs.count).reversed() {
            // L0 is ordered newest first.
            let tables = Array(inputLevel == 0 ? inputs.suffix(count) : inputs.prefix(count))
            part = step(tables, from: inputLevel, to: outputLevel, levels)
            if part.byteCount <= room { return part }
        }
        guard let obstacle = part.overlapping.first else { return part }
        // The tables under the input are moved down first.
        if outputLevel + 1 < levels.count {
            return step([obstacle], from: outputLevel, to: outputLevel + 1, levels).fitted(to: room, levels: levels)
        }
        // Above the last level the input is split into tables with a bounded overlap each.
        return outputLevel - 1 > inputLevel ? step(part.inputs, from: inputLevel, to: outputLevel - 1, levels) : part
    }

    private func step(_ tables: [TableFile], from input: Int, to output: Int, _ levels: [[TableFile]]) -> CompactionPick {
        CompactionPick(
            reason: reason, inputLevel: input, inputs: tables, outputLevel: output,
            overlapping: levels.tables(inLevel: output, overlapping: tables), isMove: false)
    }
}
