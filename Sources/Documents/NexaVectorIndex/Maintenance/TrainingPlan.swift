import NexaDocuments

/// The sizes of one training, fitted to the work memory that one request may require. From the
/// default `memory` on, the limits of `VectorIndexOptions` apply instead.
struct TrainingPlan {
    /// Training samples per partition.
    private static let partitionSampleCount: Int = 64
    /// A row's scale, and its entries in the lists of members and assignments.
    private static let rowOverheadByteCount: Int = 24
    /// The peak in units of the stored centroids: floats and their sums, pages, the table and the
    /// log record.
    private static let centroidCopyCount: Int = 11
    /// A query's key and its heap of neighbours.
    private static let queryOverheadByteCount: Int = 10 << 10

    /// The histograms of `StoppingFit`.
    private static let fitByteCount: Int = 600 << 10

    /// Rows of the sample.
    let sampleCount: Int
    let partitionCountMax: Int
    /// The peak of the whole training, and the part of it that the calibration no longer needs.
    let byteCount: Int
    let sampleByteCount: Int

    init(_ definition: VectorIndexDefinition, _ options: VectorIndexOptions, documentCount: Int, byteCountMax: Int) {
        let dimensions: Int = CentroidTable.codeDimensions(definition.dimensions, definition.metric)
        let wanted: Int = options.partitionCount(for: documentCount) + 1
        let rowByteCount: Int = dimensions + Self.rowOverheadByteCount
        sampleCount = max(
            1,
            min(
                Self.partitionSampleCount * max(wanted, 64), options.sampleByteCountMax / dimensions,
                byteCountMax / 8 * 3 / rowByteCount))
        // The margin allows for documents written before the scan begins.
        partitionCountMax = max(
            1, min(wanted + wanted / 8 + 1, min(options.centroidByteCountMax, byteCountMax / 32) / dimensions, 1 << 20))
        let queryByteCount: Int = 5 * dimensions + Self.queryOverheadByteCount
        sampleByteCount = sampleCount * rowByteCount
        byteCount =
            sampleByteCount + Self.centroidCopyCount * partitionCountMax * dimensions
            + DepthCalibration.queryCountMax(dimensions: dimensions) * queryByteCount + Self.fitByteCount
    }
}
