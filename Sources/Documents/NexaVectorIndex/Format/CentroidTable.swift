import CSupport
import NexaDocuments

/// The coarse quantiser of an IVF index: the k-means centroids of one training, and the assignment
/// of vectors to partitions. Immutable.
///
/// It has two levels. Nearby centroids form a page, which has a centroid of its own, so a vector is
/// compared with the centroids of a few pages rather than all.
///
/// A vector's partition and code depend only on the vector and this table, and are bit-identical on
/// all processors: they use integer sums, and float additions in a fixed order. A delete thus finds
/// the partition that the create chose, on any node.
package final class CentroidTable: Sendable {
    /// The overflow partition, for vectors that cannot be compared with centroids, such as zero
    /// vectors under `cosine`. It has no codes: searches score its documents exactly.
    package static let outside: UInt32 = .max
    /// The number of pages whose centroids are compared with a vector.
    private static let visitedPageCount = 8

    package struct Header: Sendable, Equatable {
        /// The seed of the random rotation.
        package var seed: UInt64
        /// The quantisation step of the int8 centroids.
        package var scale: Float
        /// The dimensions of the vectors in documents.
        package var dimensions: Int
        package var metric: VectorMetric
        package var precision: VectorPrecision
        /// For the metric `dot`: the largest vector norm at training time, apart from outliers.
        package var norm: Float
        /// The number of vectors in the collection at training time.
        package var trainedCount: Int
        package var pageCount: Int
        package var depths: SearchDepths
        /// Nil in generations of release a19e035b, which `VectorIndexMaintenance` retrains.
        package var rules: StoppingRules?

        package init(
            seed: UInt64, scale: Float, dimensions: Int, metric: VectorMetric, precision: VectorPrecision, norm: Float,
            trainedCount: Int, pageCount: Int, depths: SearchDepths, rules: StoppingRules? = nil
        ) {
            self.seed = seed
            self.scale = scale
            self.dimensions = dimensions
            self.metric = metric
            self.precision = precision
            self.norm = norm
            self.trainedCount = trainedCount
            self.pageCount = pageCount
            self.depths = depths
            self.rules = rules
        }
    }

    package let header: Header
    /// The padded dimensions of rotated vectors and centroids: a multiple of 64.
    package let codeDimensions: Int
    package let codeKind: nexa_code_kind
    package let codeByteCount: Int
    package var scale: Float { header.scale }
    package var seed: UInt64 { header.seed }
    package var trainedCount: Int { header.trainedCount }
    package let partitionCount: Int

    /// The mean of the centroids, in their scale: the origin of sketches (`nexa_sketch_put`).
    nonisolated(unsafe) package let mean: UnsafePointer<Int8>

    /// The page centroids, followed by the partition centroids page by page.
    nonisolated(unsafe) private let rows: UnsafePointer<Int8>
    /// The squared norm of each row.
    nonisolated(unsafe) private let squares: UnsafePointer<Int32>
    /// The index of each page's first partition, followed by `partitionCount`.
    private let pageStarts: [Int]
    private let largestPageCount: Int

    /// `pages` are in stored form: the page's centroid, then those of its partitions.
    package init?(_ header: Header, pages: [[UInt8]]) {
        let codeDimensions = Self.codeDimensions(header.dimensions, header.metric)
        guard pages.count == header.pageCount, (1...Int(UInt16.max)).contains(pages.count),
            pages.allSatisfy({ $0.count >= 2 * codeDimensions && $0.count % codeDimensions == 0 })
        else { return nil }
        self.header = header
        self.codeDimensions = codeDimensions
        codeKind = header.precision.codeKind
        codeByteCount = nexa_code_byte_count(codeKind, codeDimensions)
        var starts = [0]
        for page in pages { starts.append(starts.last! + page.count / codeDimensions - 1) }
        pageStarts = starts
        partitionCount = starts.last!
        largestPageCount = pages.map { $0.count / codeDimensions - 1 }.max()!
        let rowCount = pages.count + partitionCount
        let memory = UnsafeMutableRawPointer.allocate(byteCount: rowCount * codeDimensions, alignment: 64)
        for (number, page) in pages.enumerated() {
            page.withUnsafeBytes { page in
                (memory + number * codeDimensions).copyMemory(from: page.baseAddress!, byteCount: codeDimensions)
                (memory + (pages.count + starts[number]) * codeDimensions).copyMemory(
                    from: page.baseAddress! + codeDimensions, byteCount: page.count - codeDimensions)
            }
        }
        let rows = UnsafePointer(memory.bindMemory(to: Int8.self, capacity: rowCount * codeDimensions))
        let squares = UnsafeMutablePointer<Int32>.allocate(capacity: rowCount)
        for row in 0..<rowCount {
            nexa_codes_dots(rows + row * codeDimensions, rows + row * codeDimensions, 1, codeDimensions, squares + row)
        }
        var sums: [Int] = Array(repeating: 0, count: codeDimensions)
        for row in pages.count..<rowCount {
            for place in 0..<codeDimensions { sums[place] += Int(rows[row * codeDimensions + place]) }
        }
        let mean: UnsafeMutablePointer<Int8> = .allocate(capacity: codeDimensions)
        for place in 0..<codeDimensions { mean[place] = Int8(sums[place] / partitionCount) }
        self.mean = UnsafePointer(mean)
        self.rows = rows
        self.squares = UnsafePointer(squares)
    }

    deinit {
        mean.deallocate()
        rows.deallocate()
        squares.deallocate()
    }

    /// With the metric `dot` vectors get one more dimension.
    package static func codeDimensions(_ dimensions: Int, _ metric: VectorMetric) -> Int {
        nexa_codes_padded(dimensions + (metric == .dot ? 1 : 0))
    }

    // MARK: Partitions

    /// The id of the partition at an index in 0..<`partitionCount`: its page and its slot in that
    /// page.
    package func partition(at place: Int) -> UInt32 {
        var (lower, upper) = (0, pageStarts.count - 1)
        while upper - lower > 1 {
            let middle = (lower + upper) / 2
            if pageStarts[middle] <= place { lower = middle } else { upper = middle }
        }
        return UInt32(lower) << 16 | UInt32(place - pageStarts[lower])
    }

    /// The index of a partition; nil if it does not exist or is `outside`.
    package func place(of partition: UInt32) -> Int? {
        let (page, place) = (Int(partition >> 16), Int(partition & 0xFFFF))
        guard page < header.pageCount, place < pageStarts[page + 1] - pageStarts[page] else { return nil }
        return pageStarts[page] + place
    }

    /// The centroid of a partition that is not `outside`.
    @inline(__always)
    package func centroid(_ partition: UInt32) -> UnsafePointer<Int8> {
        rows + (header.pageCount + pageStarts[Int(partition >> 16)] + Int(partition & 0xFFFF)) * codeDimensions
    }

    /// The centroid of the partition at an index.
    @inline(__always)
    package func centroid(at place: Int) -> UnsafePointer<Int8> { rows + (header.pageCount + place) * codeDimensions }

    /// The nearest partition of a prepared vector. Ties go to the lower id.
    package func partition(of vector: PreparedVector) -> UInt32 {
        compare(vector, rows: 0, count: header.pageCount)
        var nearest = (order: Float.infinity, partition: UInt32(0))
        withUnsafeTemporaryAllocation(of: Int.self, capacity: Self.visitedPageCount) { pages in
            var count = 0
            for page in 0..<header.pageCount {
                let order = vector.orders[page]
                var place = count
                while place > 0, order < vector.orders[pages[place - 1]] { place -= 1 }
                guard place < Self.visitedPageCount else { continue }
                if count < Self.visitedPageCount { count += 1 }
                var moved = count - 1
                while moved > place {
                    pages[moved] = pages[moved - 1]
                    moved -= 1
                }
                pages[place] = page
            }
            for page in pages[..<count].sorted() {
                let pageCount = pageStarts[page + 1] - pageStarts[page]
                compare(vector, rows: header.pageCount + pageStarts[page], count: pageCount)
                for place in 0..<pageCount where vector.orders[place] < nearest.order {
                    nearest = (vector.orders[place], UInt32(page) << 16 | UInt32(place))
                }
            }
        }
        return nearest.partition
    }

    /// Writes the distance order of some rows to `vector.orders`; see `nexa_codes_order`.
    private func compare(_ vector: PreparedVector, rows first: Int, count: Int) {
        nexa_codes_dots(vector.quantised, rows + first * codeDimensions, count, codeDimensions, vector.dots)
        nexa_codes_order(vector.dots, squares + first, count, vector.scale, header.scale, vector.orders)
    }

    /// For each partition by index, a value that orders its distance from a prepared query (see
    /// `distance`). Valid until the next use of `vector`.
    package func orders(of vector: PreparedVector) -> UnsafePointer<Float> {
        compare(vector, rows: header.pageCount, count: partitionCount)
        return UnsafePointer(vector.orders)
    }

    /// The squared distance that an element of `orders` stands for. `square` is the vector's
    /// `quantisedSquare`.
    @inline(__always)
    package func distance(order: Float, square: Float) -> Float { max(0, square + order * header.scale * header.scale) }

    /// The squared norm of a prepared vector after quantisation.
    package func quantisedSquare(of vector: PreparedVector) -> Float {
        var dot: Int32 = 0
        nexa_codes_dots(vector.quantised, vector.quantised, 1, codeDimensions, &dot)
        return Float(dot) * vector.scale * vector.scale
    }

    // MARK: Vectors

    /// Prepares a document's vector of `header.dimensions` elements. Returns false if it belongs in
    /// `outside`.
    package func prepare(_ floats: UnsafePointer<Float>, into vector: PreparedVector) -> Bool {
        prepare(floats, into: vector, isQuery: false)
    }

    /// Prepares a vector that is already rotated and quantised, for `partition(of:)` only.
    package func prepare(quantised row: UnsafePointer<Int8>, scale: Float, into vector: PreparedVector) {
        vector.reserve(dimensions: codeDimensions, rowCount: max(header.pageCount, largestPageCount))
        vector.quantised.update(from: row, count: codeDimensions)
        vector.scale = scale
    }

    /// Prepares a query vector. Returns false if the partitions cannot be ranked for it, so that
    /// the search must be exhaustive.
    package func prepareQuery(_ floats: UnsafePointer<Float>, into vector: PreparedVector) -> Bool {
        prepare(floats, into: vector, isQuery: true)
    }

    private func prepare(_ floats: UnsafePointer<Float>, into vector: PreparedVector, isQuery: Bool) -> Bool {
        vector.reserve(dimensions: codeDimensions, rowCount: isQuery ? partitionCount : max(header.pageCount, largestPageCount))
        vector.factor = isQuery && header.metric == .dot ? Self.queryFactor(floats, header.dimensions, norm: header.norm) : 1
        guard
            Self.rotate(
                floats, header.dimensions, header.metric, norm: header.norm, seed: header.seed, isQuery: isQuery,
                into: vector.rotated)
        else { return false }
        vector.scale = nexa_codes_quantise(vector.rotated, codeDimensions, vector.quantised)
        return true
    }

    /// Maps a vector into a space where Euclidean distance ranks like the metric, and rotates it.
    /// Returns false if that is impossible. For `dot` this is the reduction of maximum inner
    /// product search to nearest neighbour search by one extra dimension (Bachrach et al., 2014).
    package static func rotate(
        _ floats: UnsafePointer<Float>, _ dimensions: Int, _ metric: VectorMetric, norm: Float, seed: UInt64, isQuery: Bool,
        into out: UnsafeMutablePointer<Float>
    ) -> Bool {
        let square = Self.square(floats, dimensions)
        guard hasPartition(square: square, metric) else { return false }
        var count = dimensions
        switch metric {
        case .cosine:
            let length = square.squareRoot()
            for place in 0..<dimensions { out[place] = Float(Double(floats[place]) / length) }
        case .l2:
            out.update(from: floats, count: dimensions)
        case .dot:
            // Its products exceed what any centroid predicts, so searches would miss it.
            if !isQuery, square > Double(norm) * Double(norm) { return false }
            let factor = isQuery ? queryFactor(floats, dimensions, norm: norm) : 1
            for place in 0..<dimensions { out[place] = Float(Double(floats[place]) * factor) }
            // All documents get the length `norm`, so equal distances mean equal products.
            out[dimensions] = isQuery ? 0 : Float(max(0, Double(norm) * Double(norm) - square).squareRoot())
            count += 1
        }
        return nexa_codes_rotate(out, count, seed, out)
    }

    /// The scale factor of a query under `dot`. Its length does not affect the order of products,
    /// but does affect the order of centroids and the quantisation error: near the origin all
    /// vectors are equidistant. A length of twice `norm` measured best.
    private static func queryFactor(_ floats: UnsafePointer<Float>, _ dimensions: Int, norm: Float) -> Double {
        let length = square(floats, dimensions).squareRoot()
        return length > 0 && norm > 0 ? 2 * Double(norm) / length : 1
    }

    /// Whether a vector with this squared norm can be compared with centroids. Float32 squares are
    /// inaccurate far from 1, and `cosine` needs a direction.
    package static func hasPartition(square: Double, _ metric: VectorMetric) -> Bool {
        metric == .cosine ? square > 0 : square == 0 || (1e-30...1e30).contains(square)
    }

    /// The squared norm, summed in a fixed order.
    package static func square(_ floats: UnsafePointer<Float>, _ count: Int) -> Double {
        var sums = SIMD8<Double>()
        var place = 0
        while place + 8 <= count {
            let eight = SIMD8<Double>(UnsafeRawPointer(floats + place).loadUnaligned(as: SIMD8<Float>.self))
            sums += eight * eight
            place += 8
        }
        var sum = 0.0
        for lane in 0..<8 { sum += sums[lane] }
        while place < count {
            sum += Double(floats[place]) * Double(floats[place])
            place += 1
        }
        return sum
    }
}
