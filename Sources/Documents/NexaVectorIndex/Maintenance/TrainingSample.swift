import CSupport
import NexaDocuments
import NexaStorage
import NexaWire

/// A uniform reservoir sample of a collection's vectors for training, at one byte per dimension.
/// Confined to one thread.
final class TrainingSample {
    /// The number of vectors in the collection and, for the metric `dot`, their largest norm apart
    /// from outliers (`excludeOutliers`).
    private(set) var vectorCount = 0
    private(set) var norm: Float = 0
    /// Vectors in the sample.
    private(set) var count = 0
    /// The padded dimensions, as for centroids.
    let dimensions: Int
    /// The vectors as contiguous int8 rows, each in units of its scale.
    private(set) var rows: UnsafeMutablePointer<Int8>
    private(set) var scales: UnsafeMutablePointer<Float>
    /// A second, small sample at full precision: the calibration queries.
    private(set) var queries: [DepthCalibration.Query] = []

    private let definition: VectorIndexDefinition
    private let capacity: Int
    private let floats: UnsafeMutablePointer<Float>
    private var random: TrainingRandom

    init(_ definition: VectorIndexDefinition, capacity: Int, seed: UInt64) {
        self.definition = definition
        dimensions = CentroidTable.codeDimensions(definition.dimensions, definition.metric)
        self.capacity = capacity
        rows = .allocate(capacity: capacity * dimensions)
        scales = .allocate(capacity: capacity)
        floats = .allocate(capacity: dimensions)
        floats.initialize(repeating: 0, count: dimensions)
        random = TrainingRandom(state: seed)
    }

    deinit {
        rows.deallocate()
        scales.deallocate()
        floats.deallocate()
    }

    /// Frees `rows` and `scales`, which must not be used afterwards. The counts and the queries
    /// stay.
    func freeRows() {
        rows.deallocate()
        scales.deallocate()
        (rows, scales) = (.allocate(capacity: 1), .allocate(capacity: 1))
    }

    /// Offers a document's vector to the reservoirs.
    func offer(_ key: UnsafeRawBufferPointer, _ vector: UnsafePointer<Float>) {
        let square = CentroidTable.square(vector, definition.dimensions)
        // Such vectors have no partition.
        guard CentroidTable.hasPartition(square: square, definition.metric) else { return }
        vectorCount += 1
        if definition.metric == .dot { norm = max(norm, Float(square.squareRoot()).nextUp) }
        if let place = place(among: DepthCalibration.queryCountMax(dimensions: dimensions)) {
            let query = DepthCalibration.Query(
                key: Array(key), floats: Array(UnsafeBufferPointer(start: vector, count: definition.dimensions)))
            if place == queries.count { queries.append(query) } else { queries[place] = query }
        }
        guard let place = place(among: capacity) else { return }
        count = max(count, place + 1)
        floats.update(from: vector, count: definition.dimensions)
        scales[place] = nexa_codes_quantise(floats, dimensions, rows + place * dimensions)
    }

    /// Reservoir sampling (Algorithm R): the slot of the latest vector in a reservoir of this size,
    /// or nil if it is not sampled.
    private func place(among capacity: Int) -> Int? {
        let place = vectorCount <= capacity ? vectorCount - 1 : Int(random.next(below: UInt64(vectorCount)))
        return place < capacity ? place : nil
    }

    /// Maps all vectors into centroid space. The sample is invalid once `isStopped`.
    func rotate(seed: UInt64, unless isStopped: () -> Bool) {
        if definition.metric == .dot { excludeOutliers() }
        let rotated = UnsafeMutablePointer<Float>.allocate(capacity: dimensions)
        defer { rotated.deallocate() }
        var kept = 0
        for place in 0..<count {
            if place & 63 == 0, isStopped() { return }
            let row = rows + place * dimensions
            for number in 0..<definition.dimensions { floats[number] = Float(row[number]) * scales[place] }
            if definition.metric == .dot { shorten(floats) }
            guard
                CentroidTable.rotate(
                    floats, definition.dimensions, definition.metric, norm: norm, seed: seed, isQuery: false, into: rotated)
            else { continue }
            scales[kept] = nexa_codes_quantise(rotated, dimensions, rows + kept * dimensions)
            kept += 1
        }
        count = kept
    }

    /// Limits `norm` to 16 times the 99th percentile of the norms. Distances grow with its square,
    /// so one very long vector would leave the differences between all others below float32's
    /// precision. Longer vectors go to the partition `outside`, where they are scored exactly.
    private func excludeOutliers() {
        let squares: [Double] = queries.map { CentroidTable.square($0.floats, definition.dimensions) }.sorted()
        guard !squares.isEmpty, case let square = squares[(squares.count - 1) * 99 / 100], square > 0 else { return }
        norm = min(norm, Float(16 * square.squareRoot()))
    }

    /// Scales down outliers, and vectors that quantisation error has made longer than `norm`.
    private func shorten(_ floats: UnsafeMutablePointer<Float>) {
        let length = CentroidTable.square(floats, definition.dimensions).squareRoot()
        guard length > Double(norm) else { return }
        let factor = Float(Double(norm) / length).nextDown.nextDown
        for number in 0..<definition.dimensions { floats[number] *= factor }
    }
}

/// SplitMix64.
struct TrainingRandom {
    var state: UInt64

    mutating func next() -> UInt64 {
        state &+= 0x9E37_79B9_7F4A_7C15
        var mixed = state
        mixed = (mixed ^ (mixed >> 30)) &* 0xBF58_476D_1CE4_E5B9
        mixed = (mixed ^ (mixed >> 27)) &* 0x94D0_49BB_1331_11EB
        return mixed ^ (mixed >> 31)
    }

    mutating func next(below bound: UInt64) -> UInt64 { next().multipliedFullWidth(by: bound).high }
}
