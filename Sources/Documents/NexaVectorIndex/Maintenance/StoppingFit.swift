import Glibc
import NexaDocuments

/// Fits `StoppingRules` to queries whose true neighbours are known. For each exponent, the reach is
/// the smallest at which every k has the effort's recall; the exponent that then reads the fewest
/// partitions wins. It keeps histograms over the logarithm of `StoppingRule.cost`, so its memory is
/// constant.
package struct StoppingFit {
    private static let exponents: [Int] = [0, 2, 3, 4, 5, 6, 8, 11, 16, 22, StoppingRules.exponentMax]
    /// Costs from 2^-24 to 2^40, with 16 buckets per doubling.
    private static let bucketCount: Int = 1_024
    private static let bucketsPerDoubling: Float = 16
    private static let logarithmMin: Float = -24

    private struct Histograms {
        /// The true neighbours, and the partitions, that a reach at the top of each bucket adds.
        var neighbours: [Int] = Array(repeating: 0, count: bucketCount)
        var partitions: [Int] = Array(repeating: 0, count: bucketCount)
    }

    /// By exponent and `SearchDepths.neighbourCounts`.
    private var histograms: [[Histograms]] = Array(
        repeating: Array(repeating: Histograms(), count: SearchDepths.neighbourCounts.count), count: exponents.count)

    package init() {}

    /// Adds a query. `neighbourRanks` are the ranks, from 0, of its true neighbours' partitions,
    /// and `centroidDistances` ascend.
    package mutating func add(column: Int, neighbourRanks: [Int], centroidDistances: [Float], resultDistance: Float) {
        var neighbourCounts: [Int] = Array(repeating: 0, count: centroidDistances.count)
        for rank in neighbourRanks { neighbourCounts[rank] += 1 }
        for (rank, distance) in centroidDistances.enumerated() {
            let base: Float = log2(Float(rank + 1)) - Self.logarithmMin
            // Clamped, so that a distance of 0 gives no infinity.
            let slope: Float = distance > 0 ? min(64, max(-64, log2(distance / max(0, resultDistance)))) : -64
            for (number, exponent) in Self.exponents.enumerated() {
                let position: Float = (base + Float(exponent) * slope) * Self.bucketsPerDoubling
                // Every search reads the nearest partitions.
                let bucket: Int = rank < SearchEffort.fast.depthMin ? 0 : min(Self.bucketCount - 1, max(0, Int(position)))
                histograms[number][column].partitions[bucket] += 1
                histograms[number][column].neighbours[bucket] += neighbourCounts[rank]
            }
        }
    }

    package var rules: StoppingRules { StoppingRules(SearchDepths.recalls.map(rule)) }

    private func rule(recall: Double) -> StoppingRule {
        // Without queries, every partition is read.
        var best: (rule: StoppingRule, work: Double) = (StoppingRule(exponent: 0, reach: .greatestFiniteMagnitude), .infinity)
        for (exponent, columns) in zip(Self.exponents, histograms) {
            let last: Int = columns.map { Self.bucket(covering: recall, of: $0.neighbours) }.max() ?? 0
            // The geometric mean, with the smallest k, the commonest, counted three times.
            let work: Double = ([columns[0], columns[0]] + columns).reduce(0) {
                $0 + log(Double(1 + $1.partitions[...last].reduce(0, +)))
            }
            guard last < Self.bucketCount - 1, work < best.work else { continue }
            best = (
                StoppingRule(exponent: exponent, reach: exp2(Float(last + 1) / Self.bucketsPerDoubling + Self.logarithmMin)), work
            )
        }
        return best.rule
    }

    /// The first bucket up to which the histogram has this share of its total; the last if it is
    /// empty.
    private static func bucket(covering share: Double, of histogram: [Int]) -> Int {
        var missing: Double = max(1, share * Double(histogram.reduce(0, +)))
        return histogram.indices.first {
            missing -= Double(histogram[$0])
            return missing <= 0
        } ?? histogram.count - 1
    }
}
