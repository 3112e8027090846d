import NexaDocumentModel
import NexaWire

/// What happens to a batch when an item fails, and the list of those that did.
struct BatchFailures {
    enum Next {
        case goOn, stop
    }

    /// The errors that the contents of an item cause.
    private static let rejections: [ErrorCode] = [
        .badPayload, .badRequest, .badFilter, .badUpdate, .duplicate, .conflict, .tooLarge,
    ]

    let isAtomic: Bool
    let isOrdered: Bool
    /// Set if failed items become dead letters. One that a retry might write then fails the batch.
    var records: SourceRecords?
    /// The first item of each failed record.
    private(set) var failedRecords: Set<Int> = []
    /// An item has failed after others of its record were applied, so the WAL record has to be
    /// built again without them. That is quadratic if most records fail so.
    var needsRebuild: Bool = false
    private var errors: [BatchItemError] = []
    private var byteCount: Int = 0

    init(isAtomic: Bool, isOrdered: Bool) {
        self.isAtomic = isAtomic
        self.isOrdered = isOrdered
    }

    /// Throws in an atomic batch, and where the error concerns the whole batch. In an ordered batch the first failure by
    /// place is the one that counts: a later one, found earlier while planning, was never reached.
    mutating func note(_ error: DocumentError, index: Int, isApplying: Bool = false, _ budget: WriteBudget) throws(DocumentError)
        -> Next
    {
        if error.isDeferral || budget.hasFailed { throw error }
        if records != nil, !Self.rejections.contains(error.code) { throw error }
        // `index` is the place of the item in the batch, so the name of an index is in another field.
        var error = error
        error.details = error.details.map { $0.key == "index" ? .init("index_name", $0.value) : $0 }
        if isAtomic {
            error.details.append(.init("index", .int(Int64(index))))
            throw error
        }
        if isOrdered { errors.removeAll() }
        if let record = records?.record(of: index) {
            guard failedRecords.insert(record.lowerBound).inserted else { return .goOn }
            needsRebuild = isApplying && index > record.lowerBound
        }
        // The error exists in this list, in the sorted one and in the response.
        byteCount += 160 + 2 * error.message.utf8.count + 64 * error.details.count
        try budget.reserve(.errors, byteCount)
        try budget.spend(4)
        errors.append(BatchItemError(index: index, error: error))
        return isOrdered || needsRebuild ? .stop : .goOn
    }

    /// Whether its record has failed.
    @inline(__always)
    func excludes(_ index: Int) -> Bool {
        !failedRecords.isEmpty && records.map { failedRecords.contains($0.record(of: index).lowerBound) } == true
    }

    /// By place in the request.
    func sorted() -> [BatchItemError] { errors.sorted { $0.index < $1.index } }
}
