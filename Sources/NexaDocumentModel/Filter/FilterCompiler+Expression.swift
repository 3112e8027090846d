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

/// The expressions of a compiled filter. The C program cannot throw, so an error waits here.
package final class ExpressionCondition {
    package let evaluator: any FilterExpressions
    private var failure: DocumentError?

    init(_ evaluator: any FilterExpressions) { self.evaluator = evaluator }

    func holds(_ number: UInt32, in document: UnsafeRawBufferPointer) -> Bool {
        guard failure == nil else { return false }
        do throws(DocumentError) { return try evaluator.holds(Int32(number), in: document) } catch {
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
        if program.expressions == nil { program.expressions = ExpressionCondition(evaluator) }
        let (number, fields): (Int32, ComputedFields) = try evaluator.compile(operand)
        program.computedFields.formUnion(fields.intersection(subject.computedFields))
        let node: Int = begin(NEXA_FILTER_EXPRESSION)
        program.nodes[node].operand = UInt32(number)
        end(node)
    }
}
