/// The checked options of a run of the load generator.
package struct LoadPlan: Sendable {
    package var connections = 16
    package var threads = 1
    /// The number of requests in flight on each connection.
    package var depth = 1
    package var warmUpNanoseconds: UInt64 = 500_000_000
    /// The duration of the measurement, unless `requests` ends it earlier.
    package var durationNanoseconds: UInt64 = 5_000_000_000
    /// The number of measured requests on all connections; nil: no limit.
    package var requests: UInt64?
    /// The number of requests per second on all connections, sent on schedule even if the server is slower; nil: a closed loop.
    package var rate: Double?
    /// The number of records written before the run: ids `0..<records`.
    package var records: UInt64 = 100_000
    /// The first id that create operations use; they count up from there.
    package var firstNewID: UInt64 = 0
    package var batchCount: UInt64 = 1_000
    /// The size of a document in MessagePack without `_id`.
    package var documentByteCount = BenchRecord.byteCount
    /// The limit of a query; 0: a random number from 1 to 100, as in YCSB E.
    package var queryLimit: UInt8 = 10
    package var seed: UInt64 = 1

    package init() {}

    /// One in this many responses is checked for its content. A power of two.
    static let sampleEvery: UInt64 = 128
    /// A run with more errors than this stops, because its results mean nothing.
    static let errorsMax: UInt64 = 10_000

    /// The share of thread `index` in `total`.
    func share(of total: UInt64, thread index: Int) -> UInt64 {
        total / UInt64(threads) + (UInt64(index) < total % UInt64(threads) ? 1 : 0)
    }
}

/// The reason why a run ended early.
package struct LoadFailure: Error, CustomStringConvertible {
    package let description: String

    package init(description: String) { self.description = description }
}
