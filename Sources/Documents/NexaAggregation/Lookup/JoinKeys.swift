import CSupport
import NexaDocumentModel
import NexaWire

/// The equalities between the inner and the outer row that a join's filter requires, as hashes: two
/// rows that match have one in common.
///
/// Any number of keys have one value on each side. At most one has several, so that the number of
/// hashes is not a product: the `JoinField`, or else a `$in`.
final class JoinKeys {
    private typealias Comparison = SargablePredicate.Comparison

    /// Some key depends on the outer row.
    let isParameterized: Bool
    /// No other sargable comparison does.
    let coversParameters: Bool

    private let scalars: [Comparison]
    private let list: Comparison?
    private let field: JoinField?
    /// The outer side of an equality with `_id`.
    private let idNode: Int32?
    private let isFieldID: Bool
    private let program: ExpressionProgram
    private let hash: ValueHash
    /// Some inner row has a key that fails. Such rows are candidates for every outer row, so that
    /// the filter decides whether that is an error.
    private var hasFailedKeys = false
    private static let failedKeyHash: UInt64 = 0

    init(_ filter: CompiledFilter, _ field: JoinField?, _ program: ExpressionProgram) {
        let predicates = filter.sargablePredicates
        let comparisons = predicates.flatMap(\.comparisons)
        let scalars = comparisons.filter { $0.kind == .scalar(NEXA_FILTER_EQ) }
        let list = comparisons.first { field == nil && $0.isParameterized && [.outerArray, .innerArray].contains($0.kind) }
        let count = scalars.count(where: \.isParameterized) + (list == nil ? 0 : 1)
        (self.scalars, self.list, self.field, self.program) = (scalars, list, field, program)
        isParameterized = count > 0 || field != nil
        coversParameters =
            count == comparisons.count(where: \.isParameterized) && predicates.allSatisfy { $0.disjunctions.isEmpty }
        idNode = scalars.first { $0.path?.text.elementsEqual("_id".utf8) == true }?.outer
        isFieldID = field?.field.text.elementsEqual("_id".utf8) == true
        hash = ValueHash(program.work.collation)
    }

    var mayDetermineID: Bool { isFieldID || idNode != nil }

    /// The only `_id` that can match the current outer row, valid until the next expression.
    func outerID() throws(DocumentError) -> ValueBytes? {
        var id: ValueBytes?
        if isFieldID, field!.local.values.count == 1 {
            id = field!.local.values.elements[0]
        } else if let idNode {
            program.begin(stage: program.stage)
            id = try evaluate(idNode, .none).flatMap { $0.date == nil ? $0 : nil }
        }
        return program.work.collation.isBinary || id?.mayBeCollatedID != true ? id : nil
    }

    /// Passes the hashes of an inner row to `body`, until that returns false.
    func eachInnerHash(of row: ValueBytes, _ body: (UInt64) throws(DocumentError) -> Bool) throws(DocumentError) {
        guard try !eachHash(of: row, isInner: true, body) else { return }
        hasFailedKeys = true
        _ = try body(Self.failedKeyHash)
    }

    /// False if a key of the outer row fails.
    func appendOuterHashes(to hashes: inout ReservedList<UInt64>) throws(DocumentError) -> Bool {
        if hasFailedKeys { try hashes.append(Self.failedKeyHash) }
        return try eachHash(of: .none, isInner: false) { hash throws(DocumentError) in
            try hashes.append(hash)
            return true
        }
    }

    /// Returns false, without a call of `body`, if a key fails.
    private func eachHash(of row: ValueBytes, isInner: Bool, _ body: (UInt64) throws(DocumentError) -> Bool)
        throws(DocumentError) -> Bool
    {
        program.begin(stage: program.stage)
        // Times of different forms can be equal. Under a collation a time can also equal a string
        // that is none.
        var (byInstant, byValue): (UInt64, UInt64) = (1, 1)
        for key in scalars {
            guard let value = try evaluate(isInner ? key.inner : key.outer, row) else { return false }
            let plain = hash(value)
            byValue = hash.mixed(byValue) &+ plain
            byInstant = hash.mixed(byInstant) &+ (instantHash(value) ?? plain)
        }
        let hasBoth = byValue != byInstant && !program.work.collation.isBinary
        func emitHash(_ own: UInt64) throws(DocumentError) -> Bool {
            guard try body(hash.mixed(byInstant) &+ own) else { return false }
            return hasBoth ? try body(hash.mixed(byValue) &+ own) : true
        }
        func emit(_ value: ValueBytes) throws(DocumentError) -> Bool {
            try program.work.note(value.count)
            // A `JoinField` lists the forms of a time itself.
            guard list != nil, let instant: UInt64 = instantHash(value) else { return try emitHash(hash(value)) }
            guard try emitHash(instant) else { return false }
            return program.work.collation.isBinary ? true : try emitHash(hash(value))
        }
        if let field, isInner {
            try field.field.eachJoinValue(in: row, emit)
        } else if let field {
            for value in field.local.values.elements { _ = try emit(value) }
        } else if let list {
            guard let value = try evaluate(isInner ? list.inner : list.outer, row) else { return false }
            guard isInner == (list.kind == .innerArray) else {
                _ = try emit(value)
                return true
            }
            guard value.isArray else { return false }
            var elements = ElementWalk(value)
            while let element = elements.next(), try emit(element) {}
        } else {
            _ = try emit(.none)
        }
        return true
    }

    /// Nil if the value is no time.
    private func instantHash(_ value: ValueBytes) -> UInt64? {
        value.date.map { hash.mixed(UInt64(bitPattern: $0.seconds)) &+ UInt64($0.nanoseconds) }
    }

    /// Nil if it fails.
    private func evaluate(_ node: Int32, _ row: ValueBytes) throws(DocumentError) -> ValueBytes? {
        do { return try program.evaluate(node, row) } catch {
            guard error.isExpressionFailure else { throw error }
            return nil
        }
    }
}
