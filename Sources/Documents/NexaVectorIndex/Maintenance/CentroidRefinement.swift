import NexaDocuments

/// One Lloyd iteration over all partitions, with the assignment that writes will use. Hierarchical
/// k-means never lets a vector cross a page boundary; a few of these iterations repair that, and
/// searches of text embeddings read about a fifth fewer vectors. Confined to one thread.
final class CentroidRefinement {
    private static let stepByteCount: Int = 1 << 20

    private let table: CentroidTable
    private let sample: TrainingSample
    private let vector = PreparedVector()
    /// The sum and the number of each partition's members.
    private var sums: ContiguousArray<Float>
    private var counts: [Int]
    private var rowCount: Int = 0

    init(_ table: CentroidTable, _ sample: TrainingSample) {
        self.table = table
        self.sample = sample
        sums = ContiguousArray(repeating: 0, count: table.partitionCount * sample.dimensions)
        counts = Array(repeating: 0, count: table.partitionCount)
    }

    /// Assigns the next rows of the sample. Returns true when all are assigned.
    func step() -> Bool {
        let dimensions: Int = sample.dimensions
        let end: Int = min(sample.count, rowCount + Self.stepByteCount / dimensions)
        sums.withUnsafeMutableBufferPointer { sums in
            for member in rowCount..<end {
                let (row, scale): (UnsafeMutablePointer<Int8>, Float) = (sample.rows + member * dimensions, sample.scales[member])
                table.prepare(quantised: row, scale: scale, into: vector)
                let place: Int = table.place(of: table.partition(of: vector))!
                let sum: UnsafeMutablePointer<Float> = sums.baseAddress! + place * dimensions
                for number in 0..<dimensions { sum[number] += Float(row[number]) * scale }
                counts[place] += 1
            }
        }
        rowCount = end
        return end == sample.count
    }

    /// Moves each centroid that has members to their mean. `pages` are laid out as in
    /// `CentroidTable`.
    func move(_ pages: inout [ContiguousArray<Float>]) {
        let dimensions: Int = sample.dimensions
        var place: Int = 0
        for page in pages.indices {
            var (total, memberCount): ([Float], Int) = (Array(repeating: 0, count: dimensions), 0)
            for start in stride(from: dimensions, to: pages[page].count, by: dimensions) {
                defer { place += 1 }
                guard counts[place] > 0 else { continue }
                memberCount += counts[place]
                for number in 0..<dimensions {
                    pages[page][start + number] = sums[place * dimensions + number] / Float(counts[place])
                    total[number] += sums[place * dimensions + number]
                }
            }
            for number in 0..<dimensions where memberCount > 0 { pages[page][number] = total[number] / Float(memberCount) }
        }
    }
}
