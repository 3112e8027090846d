// `{$expr: expression}`: a condition in the expression language of pipelines. Its bounds are
// derived when a scan is planned, because they may depend on the outer row of a join.

import CSupport
import NexaWire

/// One derivation of the bounds of all expressions of a filter.
struct BoundsDerivation {
    /// Which comparisons are used: those with constants, and those with the variables of a join.
    let usesConstants: Bool
    let usesParameters: Bool
    /// The memory of the bounds so far, and of the plan that is made from them.
    var byteCount = 0
}

/// A condition that compares a field with values of the outer row of a join.
package protocol JoinCondition: AnyObject {
    var field: FieldPath { get }
    var bounds: ExpressionBounds { get }
    func holds(in document: UnsafeRawBufferPointer) throws(DocumentError) -> Bool
}

/// The `$expr`, join and geospatial conditions of a compiled filter. The C program cannot throw, so
/// an error waits here.
package final class ExpressionCondition {
    /// Set in the number of a geospatial condition.
    private static let geoBit: UInt32 = 1 << 31
    static let joinNumber: UInt32 = geoBit - 1

    /// Nil without `$expr`.
    package fileprivate(set) var evaluator: ExpressionFilter?
    fileprivate var join: (any JoinCondition)?
    /// The `$expr` and join conditions. `isRequired`: every match of the filter satisfies it.
    package fileprivate(set) var members: [(number: UInt32, isRequired: Bool, bounds: ExpressionBounds)] = []
    private var geoConditions: [GeoCondition] = []
    private var geoWork: Int = 0
    /// The memory of the geospatial conditions and of their coverings.
    private(set) var byteCount: Int = 0
    private var failure: DocumentError?
    /// The last condition that was evaluated is a `$expr`.
    private var wasExpression: Bool = false

    /// Returns its number. `vertexCount`: of all conditions so far.
    func add(_ condition: GeoCondition, vertexCount: Int) -> UInt32 {
        geoConditions.append(condition)
        byteCount = 8192 * geoConditions.count + 192 * vertexCount
        return Self.geoBit | UInt32(geoConditions.count - 1)
    }

    package func geoCondition(_ number: UInt32) -> GeoCondition? {
        number & Self.geoBit == 0 ? nil : geoConditions[Int(number & ~Self.geoBit)]
    }

    /// Whether so much work has been done since the last call that a scan should read its clock.
    package func takeWork() -> Bool {
        guard geoWork > 1 << 16 else { return evaluator?.takeWork() ?? false }
        geoWork = 0
        return true
    }

    /// `isFirst`: false if the previous call was for the same document.
    func holds(_ number: UInt32, in document: UnsafeRawBufferPointer, isFirst: Bool) -> Bool {
        guard failure == nil else { return false }
        let continues: Bool = !isFirst && wasExpression
        wasExpression = number < Self.joinNumber
        do throws(DocumentError) {
            if number == Self.joinNumber { return try join!.holds(in: document) }
            if number & Self.geoBit == 0 { return try evaluator!.holds(Int32(number), in: document, continues: continues) }
            return try geoConditions[Int(number & ~Self.geoBit)].holds(in: document, work: &geoWork)
        } catch {
            // A document that some plan skips must not fail the request with another plan.
            let isRefuted = members.contains {
                ($0.isRequired || $0.number == number) && evaluator?.refutes(Int32($0.number), document) == true
            }
            if !isRefuted || !error.isExpressionFailure { failure = error }
            return false
        }
    }

    /// Throws the error of the last evaluation of the filter, whose verdict is then void.
    package func check() throws(DocumentError) {
        guard let error = failure else { return }
        failure = nil
        throw error
    }
}

extension DocumentError {
    /// It stems from the values that an expression met, not from the request's time or memory.
    package var isExpressionFailure: Bool { code == .badRequest || code == .badFilter }
}

extension CompiledFilter {
    /// Derives the `ExpressionBounds` for the next scan, which `bounds()` then includes. Returns
    /// the filter with the key range that they imply.
    package func derivingBounds(ofConstants: Bool, ofParameters: Bool) throws(DocumentError) -> CompiledFilter {
        guard let expressions else { return self }
        var derivation = BoundsDerivation(usesConstants: ofConstants, usesParameters: ofParameters)
        var keys: (range: KeyRange, alternatives: [KeyRange])?
        for index in expressions.members.indices {
            let number = expressions.members[index].number
            let bounds =
                try number == ExpressionCondition.joinNumber
                ? ofParameters ? expressions.join!.bounds : ExpressionBounds()
                : expressions.evaluator!.bounds(Int32(number), &derivation)
            expressions.members[index].bounds = bounds
            for field in bounds.fields where expressions.members[index].isRequired && field.path.text.elementsEqual("_id".utf8) {
                let (known, found) = (keys ?? (keyRange, keyAlternatives), KeyBounds(field.intervals, collation))
                keys = (
                    known.range.intersection(found.range), known.alternatives.isEmpty ? found.alternatives : known.alternatives
                )
            }
        }
        return keys.map { CompiledFilter(self, keyRange: $0.range, alternatives: $0.alternatives) } ?? self
    }
}

extension FilterCompiler {
    /// Compiles the conjunction of `join`, which is evaluated first, and `filter`.
    mutating func compile(_ filter: UnsafeRawBufferPointer, after join: any JoinCondition) throws(DocumentError) {
        let root = begin(NEXA_FILTER_AND)
        appendExpression(ExpressionCondition.joinNumber, ComputedFields(path: join.field.text), isRequired: true).join = join
        try compile(filter)
        end(root)
    }

    mutating func compileExpression(
        _ name: UnsafeRawBufferPointer, _ operand: UnsafeRawBufferPointer, isRequired: Bool
    ) throws(DocumentError) {
        guard searches.count == 0 else { throw refuse(name, "cannot be used inside '$elemMatch'") }
        if subject.expressions == nil, let context = subject.context {
            // The time of an expression has no small bound, so it never runs on an event loop.
            guard context.mode != .inline else { throw .mustOffload }
            subject.expressions = ExpressionFilter(context, now: (context.clock ?? .system).microseconds(), subject.collation)
        }
        guard let evaluator = subject.expressions else {
            throw refuse(name, "is allowed only in the filter of a query or of a write by filter, and in $match")
        }
        let (number, fields) = try evaluator.compile(operand)
        appendExpression(UInt32(number), fields, isRequired: isRequired).evaluator = evaluator
    }

    private mutating func appendExpression(_ number: UInt32, _ fields: ComputedFields, isRequired: Bool) -> ExpressionCondition {
        let conditions = program.expressions ?? ExpressionCondition()
        program.expressions = conditions
        conditions.members.append((number, isRequired, ExpressionBounds()))
        program.computedFields.formUnion(fields.intersection(subject.computedFields))
        if subject.hidesTimes, number != ExpressionCondition.joinNumber { program.computedFields.insert(.withoutTimes) }
        let node: Int = begin(NEXA_FILTER_EXPRESSION)
        program.nodes[node].operand = number
        end(node)
        return conditions
    }
}
