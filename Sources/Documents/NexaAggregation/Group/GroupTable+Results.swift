import NexaDocumentModel
import NexaWire

/// Writes the result of each group.
extension GroupTable {
    /// Appends the row of a group: `_id` and a field for each accumulator.
    func appendRow(_ group: Group, stage: Int, to row: RowBuffer) throws(DocumentError) {
        try row.reserve()
        row.output.writeMapHeader(1 + columns.count)
        row.output.writeString("_id")
        try row.append(key(group))
        for index in 0..<columns.count {
            try row.append(name(of: columns[index]))
            let (state, operation) = (state(group, index).pointee, columns[index].operation)
            switch operation {
            case .count: row.output.writeInt(state.count)
            case .sum:
                guard let sum = state.sum else {
                    throw PipelineError.refuse(
                        stage: stage, "$sum", "overflows a 64-bit integer: convert it with $toDouble")
                }
                row.output.append(atMost: UpdateNumber.byteCountMax) { $0 + sum.write(to: $0) }
            case .avg:
                if state.count == 0 {
                    row.output.writeNil()
                } else {
                    row.output.append(atMost: UpdateNumber.byteCountMax) { $0 + state.average.write(to: $0) }
                }
            case .stdDevPop, .stdDevSamp:
                if let deviation = state.deviation(isOfSample: operation == .stdDevSamp) {
                    row.output.writeDouble(deviation)
                } else {
                    row.output.writeNil()
                }
            case .mergeObjects: try appendMergedObject(state, to: row)
            case .firstN, .lastN, .minN, .maxN, .top, .topN, .bottom, .bottomN:
                try appendSelected(state, accumulators[index].selection!, to: row)
            case .min, .max, .first, .last:
                let value = held(state)
                if value.count == 0 { row.output.writeNil() } else { try row.append(value) }
            case .push, .addToSet, .concatArrays, .setUnion:
                guard row.byteCount + state.listByteCount <= OutputStage.rowByteCountMax else { throw OutputStage.rowTooLarge }
                try row.reserve(state.listByteCount)
                let output = row.output
                output.writeArrayHeader(Int(state.count))
                try eachElement(state) { output.append($0) }
            case .percentile, .median:
                let shares = accumulators[index].shares
                try row.reserve(9 * shares.count)
                if operation == .percentile { row.output.writeArrayHeader(shares.count) }
                try appendPercentiles(state, shares, to: row.output)
            }
        }
    }

    /// For each share, the smallest number such that at least this share of all numbers is not above it.
    private func appendPercentiles(_ state: AccumulatorState, _ shares: [Double], to output: OutputBytes) throws(DocumentError) {
        let count = Int(state.count)
        guard count > 0 else {
            for _ in shares { output.writeNil() }
            return
        }
        let byteCount = 8 * count + 16 * shares.count
        try memory.charge(byteCount)
        defer { memory.refund(byteCount) }
        var numbers: [Double] = []
        numbers.reserveCapacity(count)
        try eachElement(state) { value in numbers.append(UpdateNumber(value)?.asDouble ?? 0) }
        let ranks = shares.map { AccumulatorState.rank(ofShare: $0, among: count) }
        try select(ranks.sorted()[...], in: 0..<count, of: &numbers)
        for rank in ranks { output.writeDouble(numbers[rank]) }
    }

    /// Quickselect: moves the numbers with these ascending ranks to where a sort would put them. O(n log ranks.count).
    private func select(_ ranks: ArraySlice<Int>, in range: Range<Int>, of numbers: inout [Double]) throws(DocumentError) {
        guard !ranks.isEmpty else { return }
        guard range.count > 64 else { return numbers[range].sort() }
        let pivot = numbers[Int.random(in: range)]
        var (below, next, above) = (range.lowerBound, range.lowerBound, range.upperBound)
        while next < above {
            try work.note()
            if numbers[next] > pivot {
                above -= 1
                numbers.swapAt(next, above)
                continue
            }
            if numbers[next] < pivot {
                numbers.swapAt(next, below)
                below += 1
            }
            next += 1
        }
        try select(ranks.prefix { $0 < below }, in: range.lowerBound..<below, of: &numbers)
        try select(ranks.drop { $0 < above }, in: above..<range.upperBound, of: &numbers)
    }
}
