import NexaWire

/// The totals of an upload of lines, and whether it has failed. Its size does not grow with the body.
struct BulkSummary {
    /// Further errors are only counted.
    private static let listedErrorCountMax: Int = 1_000

    private var count: Int = 0
    private var errors: [MessagePackValue] = []
    private(set) var errorCount: Int
    private(set) var token: PositionToken?
    private(set) var isSlowDown: Bool = false

    /// The field of an error that says where it is.
    private let placeName: String

    init(errorCount: Int = 0, placeName: String = "index") {
        self.errorCount = errorCount
        self.placeName = placeName
    }

    mutating func add(_ batch: BulkLoad.Batch) {
        token = batch.token ?? token
        isSlowDown = batch.isSlowDown
        for outcome in batch.outcomes {
            guard case .failed(let line, let code, let error) = outcome else {
                count += 1
                continue
            }
            errorCount += 1
            guard errors.count < Self.listedErrorCountMax else { continue }
            errors.append(
                .map([.init(placeName, .int(Int64(line))), .init("code", .string(code)), .init("error", .string(error))]))
        }
    }

    /// `count`, `error_count` and `errors`.
    var entries: [MessagePackValue.Entry] { Problem.batchDetails(count: count, errorCount: errorCount, errors: errors) }

    /// Nil if the upload has succeeded. `stoppedBy` is the error that ended it early.
    func problem(stoppedBy cause: Problem?, allowsRejected: Bool) -> Problem? {
        if var problem = cause {
            // The documents that were acknowledged before the error stay stored.
            problem.details += entries
            return problem.noting(token, isSlowDown: isSlowDown)
        }
        guard errorCount > 0, !allowsRejected else { return nil }
        return Problem.rejection(count: count, errorCount: errorCount, errors: errors).noting(token, isSlowDown: isSlowDown)
    }
}
