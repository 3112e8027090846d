/// When an IVF index is trained, and with how many partitions. Tests use small values.
package struct VectorIndexOptions: Sendable {
    /// The minimum number of vectors for training. With fewer, every search is exhaustive.
    package var vectorCountMin = 10_000
    /// The target mean size of a partition; nil: see `partitionCount(for:)`.
    package var partitionVectorCount: Int?
    /// A partition is folded at this many delta entries, or at a quarter of its block if that is
    /// more.
    package var foldedEntryCount = 64
    /// The memory limit of the training sample, at one byte per dimension.
    package var sampleByteCountMax = 64 << 20
    /// Memory for all centroids of an index.
    package var centroidByteCountMax = 12 << 20
    /// Documents of one step of the build.
    package var stepDocumentCount = 256
    /// The seed of trainings; nil: random.
    package var seed: UInt64?

    package init() {}

    /// Partitions of 64 to 512 vectors, which balances ranking centroids against scanning
    /// partitions: 2√N while the sketches may fit the CPU cache, and 4√N from a million vectors.
    package func partitionCount(for vectorCount: Int) -> Int {
        let root = Int(Double(vectorCount).squareRoot())
        return vectorCount / (partitionVectorCount ?? min(512, max(64, min(256, root / 2), root / 4)))
    }
}
