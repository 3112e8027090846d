// `{$expr: expression}`: a condition in the expression language of pipelines, whose evaluator lies
// in a higher module. It bounds no index.

import CSupport
import NexaWire

/// Compiles and evaluates the expressions of one filter. Confined to one thread at a time.
package protocol FilterExpressions: AnyObject {
    /// Returns the number for `holds`, and the computed fields that the expression names.
    func compile(_ expression: UnsafeRawBufferPointer) throws(DocumentError) -> (number: Int32, fields: ComputedFields)
    func holds(_ number: Int32, in document: UnsafeRawBufferPointer) throws(DocumentError) -> Bool
    /// Whether so much work has been done since the last call that a scan should read its clock.
    func takeWork() -> Bool
    /// `$$NOW` in microseconds since 1970, which another thread's copy of the filter has to share.
    var now: Int64 { get }
}

/// The `$expr` and geospatial conditions of a compiled filter. The C program cannot throw, so an
/// error waits here.
package final class ExpressionCondition {
    /// Set in the number of a geospatial condition.
    private static let geoBit: UInt32 = 1 << 31

    /// Nil without `$expr`.
    package fileprivate(set) var evaluator: (any FilterExpressions)?
    private var geoConditions: [GeoCondition] = []
    private var geoWork: Int = 0
    /// The memory of the geospatial conditions and of their coverings.
    private(set) var byteCount: Int = 0
    private var failure: DocumentError?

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

    func holds(_ number: UInt32, in document: UnsafeRawBufferPointer) -> Bool {
        guard failure == nil else { return false }
        do throws(DocumentError) {
            if number & Self.geoBit == 0 { return try evaluator!.holds(Int32(number), in: document) }
            return try geoConditions[Int(number & ~Self.geoBit)].holds(in: document, work: &geoWork)
        } catch {
            failure = error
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

extension FilterCompiler {
    mutating func compileExpression(_ name: UnsafeRawBufferPointer, _ operand: UnsafeRawBufferPointer) throws(DocumentError) {
        guard searches.count == 0 else { throw refuse(name, "cannot be used inside '$elemMatch'") }
        if subject.expressions == nil { subject.expressions = try subject.makeExpressions?() }
        guard let evaluator = subject.expressions else {
            throw refuse(name, "is allowed only in the filter of a query or of a write by filter, and in $match")
        }
        if program.expressions == nil { program.expressions = ExpressionCondition() }
        program.expressions?.evaluator = evaluator
        let (number, fields): (Int32, ComputedFields) = try evaluator.compile(operand)
        program.computedFields.formUnion(fields.intersection(subject.computedFields))
        let node: Int = begin(NEXA_FILTER_EXPRESSION)
        program.nodes[node].operand = UInt32(number)
        end(node)
    }
}
