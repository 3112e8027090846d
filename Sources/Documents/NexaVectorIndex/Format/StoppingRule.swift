import NexaDocuments
import NexaWire

/// Early termination of an IVF search. It reads the partition of rank r, counted from 1, while
///
///     r × (D / T)^exponent ≤ reach
///
/// where D is the squared distance of the partition's centroid and T that of the k-th result so
/// far. A query with near neighbours thus stops early. One rule serves every k and every filter,
/// since both act through T.
package struct StoppingRule: Sendable, Equatable {
    package let exponent: Int
    package let reach: Float

    package init(exponent: Int, reach: Float) {
        self.exponent = exponent
        self.reach = reach
    }

    /// The left side of the rule. Computed by multiplication, which rounds alike on all nodes.
    @inline(__always)
    package static func cost(rank: Int, centroidDistance: Float, resultDistance: Float, exponent: Int) -> Float {
        guard centroidDistance > 0 else { return 0 }
        let ratio: Float = centroidDistance / max(0, resultDistance)
        var cost = Float(rank)
        for _ in 0..<exponent { cost *= ratio }
        return cost
    }

    @inline(__always)
    package func reads(rank: Int, centroidDistance: Float, resultDistance: Float) -> Bool {
        Self.cost(rank: rank, centroidDistance: centroidDistance, resultDistance: resultDistance, exponent: exponent) <= reach
    }
}

/// The rule of each `SearchEffort.level`, as `DepthCalibration` fits them.
package struct StoppingRules: Sendable, Equatable {
    package static let exponentMax: Int = 32

    package let rules: [StoppingRule]

    package init(_ rules: [StoppingRule]) {
        precondition(rules.count == SearchDepths.recalls.count)
        self.rules = rules
    }

    var stored: MessagePackValue { .array(rules.map { [.int(Int64($0.exponent)), .double(Double($0.reach))] }) }

    init?(stored: MessagePackValue) {
        guard case .array(let pairs) = stored else { return nil }
        rules = pairs.compactMap { (pair: MessagePackValue) -> StoppingRule? in
            guard case .array(let numbers) = pair, numbers.count == 2, let exponent: Int64 = numbers[0].intValue,
                (0...Int64(Self.exponentMax)).contains(exponent), let reach: Double = numbers[1].doubleValue
            else { return nil }
            return StoppingRule(exponent: Int(exponent), reach: Float(reach))
        }
        guard rules.count == SearchDepths.recalls.count else { return nil }
    }
}
