import CSupport
import NexaTestKit
import Testing

/// The arithmetic of the vector index (`nexa_codes.h`). Where an entry lies depends on it, so all kernels have to agree to the bit.
@Suite(.serialized)
struct CodeTests {
    private static let kinds = [NEXA_CODE_BINARY, NEXA_CODE_INT4, NEXA_CODE_INT8, NEXA_CODE_FLOAT32]

    /// The kernels that this processor runs, the portable one first. Afterwards the best one is in use again.
    private func forEachKernel(_ body: (nexa_codes_kernel) throws -> Void) rethrows {
        let best = nexa_codes_best_kernel()
        defer { nexa_codes_use_kernel(best) }
        for number in NEXA_CODES_PORTABLE.rawValue...NEXA_CODES_AVX512.rawValue {
            let kernel = nexa_codes_kernel(rawValue: number)
            if nexa_codes_use_kernel(kernel) { try body(kernel) }
        }
    }

    private func generator(_ test: String) -> (SeededGenerator, UInt64) {
        let seed = SeededGenerator.seed(default: .random(in: 0..<1 << 32))
        print("\(test): NEXA_TEST_SEED=\(seed)")
        return (SeededGenerator(seed: seed), seed)
    }

    @Test func allKernelsGiveTheSameBits() throws {
        var (random, seed) = generator("allKernelsGiveTheSameBits")
        for round in 0..<120 {
            let dimensions =
                round % 20 == 0 ? Int.random(in: 4000...9000, using: &random) : Int.random(in: 1...900, using: &random)
            let count = Int.random(in: 1...(dimensions > 1000 ? 5 : 100), using: &random)
            let vectors = (0...count).map { _ in random.vector(dimensions) }
            var centroid = (0..<nexa_codes_padded(dimensions)).map { _ in Int8.random(in: .min ... .max, using: &random) }
            if round % 5 == 0 { centroid = centroid.map { _ in -128 } }
            var expected: [UInt32]?
            forEachKernel { kernel in
                let bits = Self.everything(vectors, centroid, seed: seed)
                if expected == nil { expected = bits }
                #expect(
                    bits == expected,
                    "kernel \(kernel.rawValue), \(dimensions) dimensions, \(count) codes, round \(round), seed \(seed)")
            }
        }
    }

    /// The bits of all results for some vectors, of which the first is the query.
    private static func everything(_ vectors: [[Float]], _ centroid: [Int8], seed: UInt64) -> [UInt32] {
        let d = centroid.count
        let count = vectors.count - 1
        var bits: [UInt32] = []
        var rotated = [[Float]]()
        var rows = [Int8]()
        for vector in vectors {
            var out = [Float](repeating: 0, count: d)
            var quantised = [Int8](repeating: 0, count: d)
            #expect(nexa_codes_rotate(vector, vector.count, seed, &out))
            bits.append(nexa_codes_quantise(out, d, &quantised).bitPattern)
            bits += out.map(\.bitPattern)
            rotated.append(out)
            rows += quantised
        }
        var dots = [Int32](repeating: 0, count: vectors.count)
        var squares = dots
        var order = [Float](repeating: 0, count: vectors.count)
        nexa_codes_dots(centroid, rows, vectors.count, d, &dots)
        for index in vectors.indices {
            let row = Array(rows[index * d..<(index + 1) * d])
            nexa_codes_dots(row, row, 1, d, &squares[index])
        }
        nexa_codes_order(dots, squares, vectors.count, 0.3, 0.1, &order)
        bits += dots.map(UInt32.init(bitPattern:)) + order.map(\.bitPattern) + rows.map { UInt32(UInt8(bitPattern: $0)) }
        for kind in kinds {
            let packed = PackedCodes(kind, rotated[1...], centroid, scale: 0.01)
            bits += packed.a.map(\.bitPattern) + packed.b.map(\.bitPattern) + packed.codes.map(UInt32.init)
            let distances = packed.estimate(rotated[0], centroid, scale: 0.01)
            #expect(distances.count == count)
            bits += distances.map(\.bitPattern)
        }
        return bits
    }

    @Test func productsAreExact() {
        var (random, seed) = generator("productsAreExact")
        forEachKernel { kernel in
            for d in [64, 128, 192, 65536] {
                for isSmallest in [false, true] {
                    let rows = (0..<5 * d).map { _ in isSmallest ? -128 : Int8.random(in: .min ... .max, using: &random) }
                    let query = (0..<d).map { _ in isSmallest ? -128 : Int8.random(in: .min ... .max, using: &random) }
                    var dots = [Int32](repeating: 0, count: 5)
                    nexa_codes_dots(query, rows, 5, d, &dots)
                    let expected = (0..<5).map { row in (0..<d).reduce(0) { $0 + Int(query[$1]) * Int(rows[row * d + $1]) } }
                    #expect(dots.map(Int.init) == expected, "kernel \(kernel.rawValue), \(d) dimensions, seed \(seed)")
                }
            }
        }
    }

    @Test(arguments: [1, 3, 64, 65, 100, 128, 300, 768, 960, 1000, 1536, 4096])
    func rotationKeepsLengthsAndDistances(_ dimensions: Int) {
        var (random, seed) = generator("rotationKeepsLengthsAndDistances")
        let d = nexa_codes_padded(dimensions)
        #expect(d >= dimensions && d < dimensions + 64 && d % 64 == 0)
        for _ in 0..<10 {
            let vectors = [random.vector(dimensions), random.vector(dimensions)]
            let rotated = vectors.map { vector in
                var out = [Float](repeating: 0, count: d)
                #expect(nexa_codes_rotate(vector, dimensions, seed, &out))
                return out
            }
            let length = squared(vectors[0]).squareRoot() + squared(vectors[1]).squareRoot()
            for (before, after) in [
                (squared(vectors[0]), squared(rotated[0])), (distance(vectors[0], vectors[1]), distance(rotated[0], rotated[1])),
            ] {
                #expect(abs(after.squareRoot() - before.squareRoot()) <= 2e-6 * length, "\(dimensions) dimensions, seed \(seed)")
            }
        }
        // A vector along one axis ends up in all directions: none has more than a small share, as of a random direction.
        guard dimensions >= 64 else { return }
        for axis in [0, dimensions / 2, dimensions - 1] {
            var vector = [Float](repeating: 0, count: dimensions)
            var out = [Float](repeating: 0, count: d)
            vector[axis] = 1
            #expect(nexa_codes_rotate(vector, dimensions, seed, &out))
            #expect(out.map { $0 * $0 * Float(d) }.max()! < 40, "axis \(axis) of \(dimensions), seed \(seed)")
        }
    }

    /// The errors of estimates have the standard deviation that is told for them, and no direction. For a binary code it is that of RaBitQ:
    /// about 2 |r| |q| sqrt((pi / 2 - 1) / d).
    @Test(arguments: [100, 128, 768], kinds.filter { $0 != NEXA_CODE_FLOAT32 })
    func estimatesAreAsGoodAsPromised(_ dimensions: Int, _ kind: nexa_code_kind) {
        var (random, seed) = generator("estimatesAreAsGoodAsPromised")
        let d = nexa_codes_padded(dimensions)
        let count = 400
        var sum = 0.0
        var squares = 0.0
        var promised = 0.0
        for _ in 0..<10 {
            let centre = random.vector(dimensions)
            let vectors = (0...count).map { _ in zip(centre, random.vector(dimensions)).map { $0 + 0.7 * $1 } }
            let rotated = (vectors + [centre]).map { vector in
                var out = [Float](repeating: 0, count: d)
                #expect(nexa_codes_rotate(vector, dimensions, seed, &out))
                return out
            }
            var centroid = [Int8](repeating: 0, count: d)
            let scale = nexa_codes_quantise(rotated[count + 1], d, &centroid)
            let packed = PackedCodes(kind, rotated[1...count], centroid, scale: scale)
            let distances = packed.estimate(rotated[0], centroid, scale: scale)
            let toQuery = distance(rotated[0], rotated[count + 1]).squareRoot()
            for (place, estimate) in distances.enumerated() {
                let error = (Double(estimate) - distance(vectors[0], vectors[place + 1])) / Double(packed.deviations[place])
                sum += error
                squares += error * error
                promised += Double(packed.deviations[place]) / (2 * Double(packed.a[place]).squareRoot() * toQuery)
            }
        }
        let total = Double(10 * count)
        let name = "kind \(kind.rawValue), \(dimensions) dimensions, seed \(seed)"
        #expect(abs(sum / total) < 0.35, "\(name)")
        #expect((0.8...1.2).contains((squares / total).squareRoot()), "\(name)")
        let binary = ((Double.pi / 2 - 1) / Double(d)).squareRoot()
        switch kind {
        case NEXA_CODE_BINARY: #expect((0.9...1.15).contains(promised / total / binary), "\(name)")
        case NEXA_CODE_INT4: #expect(promised / total < binary / 5, "\(name)")
        default: #expect(promised / total < binary / 50, "\(name)")
        }
    }

    @Test(arguments: kinds)
    func packedCodesComeBack(_ kind: nexa_code_kind) {
        var (random, seed) = generator("packedCodesComeBack")
        for count in [1, 2, 31, 32, 33, 64, 100] {
            let d = 64 * Int.random(in: 1...5, using: &random)
            let size = nexa_code_byte_count(kind, d)
            let codes = (0..<count * size).map { _ in UInt8.random(in: 0...255, using: &random) }
            var packed = [UInt8](repeating: 0, count: codes.count)
            var one = [UInt8](repeating: 0, count: size)
            nexa_code_pack(kind, d, codes, count, &packed)
            if count == 1 { #expect(packed == codes) }
            for index in 0..<count {
                nexa_code_unpack(kind, d, packed, count, index, &one)
                #expect(one[...] == codes[index * size..<(index + 1) * size], "code \(index) of \(count), seed \(seed)")
            }
        }
    }

    @Test func numbersOutOfRange() {
        var out = [Float](repeating: 0, count: 64)
        var quantised = [Int8](repeating: 1, count: 64)
        for vector: [Float] in [[1, .nan], [.infinity], [1e30], [3e38, 3e38]] {
            #expect(!nexa_codes_rotate(vector, vector.count, 1, &out))
        }
        #expect(nexa_codes_rotate([1e17, .leastNonzeroMagnitude], 2, 1, &out))
        // Next to nothing is nothing.
        for small: Float in [0, .leastNonzeroMagnitude, .leastNormalMagnitude] {
            #expect(nexa_codes_quantise([Float](repeating: small, count: 64), 64, &quantised) == 0)
            #expect(quantised.allSatisfy { $0 == 0 })
        }
        // A vector that is its centroid: the estimate is the distance of the centroid.
        let centroid = [Int8](repeating: 2, count: 64)
        let vector = [Float](repeating: 1, count: 64)
        for kind in Self.kinds {
            let packed = PackedCodes(kind, [vector], centroid, scale: 0.5)
            #expect(packed.a == [0] && packed.b == [0])
            #expect(packed.estimate([Float](repeating: 3, count: 64), centroid, scale: 0.5) == [256])
            #expect(packed.estimate(vector, centroid, scale: 0.5) == [0])
        }
    }
}

private func squared(_ vector: [Float]) -> Double { vector.reduce(0) { $0 + Double($1) * Double($1) } }

private func distance(_ left: [Float], _ right: [Float]) -> Double {
    zip(left, right).reduce(0) { $0 + (Double($1.0) - Double($1.1)) * (Double($1.0) - Double($1.1)) }
}

extension SeededGenerator {
    /// Numbers from -1 to 1, in some places ten times as large.
    fileprivate mutating func vector(_ dimensions: Int) -> [Float] {
        (0..<dimensions).map { Float.random(in: -1...1, using: &self) * ($0 % 7 == 0 ? 10 : 1) }
    }
}

/// Codes as a block of the index has them.
private final class PackedCodes {
    let kind: nexa_code_kind
    private(set) var a: [Float] = []
    private(set) var b: [Float] = []
    private(set) var codes: [UInt8]
    private(set) var deviations: [Float] = []

    init(_ kind: nexa_code_kind, _ vectors: ArraySlice<[Float]>, _ centroid: [Int8], scale: Float) {
        self.kind = kind
        let d = centroid.count
        let size = nexa_code_byte_count(kind, d)
        var single: [UInt8] = []
        for vector in vectors {
            var code = [UInt8](repeating: 0xaa, count: size)
            let factors = nexa_code_make(kind, vector, centroid, scale, d, &code)
            a.append(factors.a)
            b.append(factors.b)
            single += code
        }
        codes = [UInt8](repeating: 0, count: single.count)
        nexa_code_pack(kind, d, single, vectors.count, &codes)
    }

    func estimate(_ query: [Float], _ centroid: [Int8], scale: Float) -> [Float] {
        let memory = UnsafeMutableRawPointer.allocate(byteCount: nexa_code_query_byte_count(kind, centroid.count), alignment: 64)
        defer { memory.deallocate() }
        nexa_code_query_prepare(kind, query, centroid, scale, centroid.count, memory)
        var distances = [Float](repeating: 0, count: a.count)
        nexa_code_estimate(kind, memory, codes, a, b, a.count, &distances)
        deviations = [Float](repeating: 0, count: a.count)
        nexa_code_lower_bounds(kind, memory, a, b, a.count, -1, &deviations)
        return distances
    }
}
