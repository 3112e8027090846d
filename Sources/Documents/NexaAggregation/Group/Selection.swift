import NexaDocumentModel
import NexaWire

/// Which `n` entries of a group an accumulator keeps, and in which order it returns them. Among entries that tie, the earlier
/// ones are kept and come first.
///
/// An entry is a value, or with `sortBy` an array of the row's sort values and its output. Each sort value is wrapped in an
/// array, which is empty for a field that is an empty array, so that this sorts below null.
///
///     [[sort value], [sort value], ..., output]
final class Selection {
    let operation: Accumulator.Operation
    private let keyCount: Int
    /// One bit for each sort value.
    private let descending: Int
    private let limit: Int32
    private var constantLimit: Int?
    private let program: ExpressionProgram
    private let stage: Int
    private let collation: Collation

    /// `limit` is the expression of `n`, which is evaluated on the key of each group.
    init(_ operation: Accumulator.Operation, order: SortSpec?, limit: Int32, _ program: ExpressionProgram, stage: Int)
        throws(DocumentError)
    {
        (self.operation, self.limit, self.program, self.stage) = (operation, limit, program, stage)
        collation = program.work.collation
        keyCount = order?.keys.count ?? 0
        descending = order?.keys.reversed().reduce(0) { $0 << 1 | ($1.isDescending ? 1 : 0) } ?? 0
        if program.nodes[Int(limit)].op == .constant { constantLimit = try countMax(ofGroup: .none) }
    }

    func countMax(ofGroup key: ValueBytes) throws(DocumentError) -> Int {
        if let constantLimit { return constantLimit }
        return try program.evaluate(limit, key.isMap ? key : .none, stage: stage) { value throws(DocumentError) in
            guard let count = value.wholeNumber, count > 0 else {
                throw PipelineError.refuse(
                    stage: stage, operation.rawValue, "needs a positive integer as 'n': a constant, or an expression on '_id'")
            }
            return Int(count)
        }
    }

    /// Below 0 if `left` comes first in the result, 0 for a tie.
    func compare(_ left: ValueBytes, _ right: ValueBytes) -> Int32 {
        if operation == .minN { return collation.compareWithTimes(left, right) }
        if operation == .maxN { return collation.compareWithTimes(right, left) }
        guard keyCount > 0 else { return 0 }
        var (left, right) = (ElementWalk(left), ElementWalk(right))
        for index in 0..<keyCount {
            let order: Int32 = collation.compare(left.next()!, right.next()!)
            if order != 0 { return descending >> index & 1 == 0 ? order : -order }
        }
        return 0
    }

    /// Whether `left` is kept rather than `right`.
    func prefers(_ left: ValueBytes, to right: ValueBytes, isEarlier: Bool) -> Bool {
        if operation == .lastN { return !isEarlier }
        let order: Int32 = compare(left, right)
        return order == 0 ? isEarlier : (order > 0) == (operation == .bottom || operation == .bottomN)
    }

    func output(of entry: ValueBytes) -> ValueBytes {
        guard keyCount > 0 else { return entry }
        var elements = ElementWalk(entry)
        for _ in 0..<keyCount { _ = elements.next() }
        return elements.rest(of: entry)
    }
}
