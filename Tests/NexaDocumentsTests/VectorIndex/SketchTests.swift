import CSupport
import NexaTestKit
import Testing

/// Sketches against distances computed in double. `Tests/Kernels` compares their kernels bit for
/// bit.
struct SketchTests {
    @Test(arguments: [128, 384, 4_096])
    func estimatesAreUnbiasedAndTheBoundsMatchTheirError(_ d: Int) {
        let seed = SeededGenerator.seed(default: 71)
        var random = SeededGenerator(seed: seed)
        func noise() -> [Float] {
            (0..<d).map { _ in (0..<3).reduce(0) { sum, _ in sum + Float.random(in: -1...1, using: &random) } }
        }
        let (scale, count): (Float, Int) = (0.05, d > 1_000 ? 100 : 500)
        let mean = noise().map { Int8(10 * $0) }
        let centroid = zip(mean, noise()).map { $0 + Int8(20 * $1) }
        func point() -> [Float] { zip(centroid, noise()).map { scale * Float($0) + $1 } }
        let query = point()
        var sketches = [UInt8](repeating: 0, count: nexa_sketch_byte_count(d, count))
        var code = [UInt8](repeating: 0, count: d / 2)
        let truths = (0..<count).map { index -> Float in
            // Some are near the query, as the vectors that matter are.
            let vector = zip(point(), query).map { index % 10 == 0 ? ($0 + $1) / 2 : $0 }
            let factors = nexa_code_make(NEXA_CODE_INT4, vector, centroid, scale, d, &code)
            nexa_sketch_put(code, factors, centroid, mean, scale, d, &sketches, index)
            return Float(zip(vector, query).reduce(0.0) { $0 + Double($1.0 - $1.1) * Double($1.0 - $1.1) })
        }
        var prepared = [UInt8](repeating: 0, count: nexa_sketch_query_byte_count(d))
        nexa_sketch_query_prepare(query, mean, scale, d, &prepared)
        func bounds(_ factor: Float) -> [Float] {
            var bounds = [Float](repeating: 0, count: count + Int(NEXA_SKETCH_RUN))
            nexa_sketch_bounds(
                prepared, nexa_codes_centroid_distance(query, centroid, scale, d), factor, sketches, count, nil, &bounds)
            return bounds
        }
        let (estimates, lower) = (bounds(0), bounds(1))
        let errors = truths.indices.map { (estimates[$0] - truths[$0]) / (estimates[$0] - lower[$0]) }
        #expect(abs(errors.reduce(0, +)) / Float(count) < 0.5, "seed \(seed)")
        #expect((0.65...1.35).contains((errors.reduce(0) { $0 + $1 * $1 } / Float(count)).squareRoot()), "seed \(seed)")
    }
}
