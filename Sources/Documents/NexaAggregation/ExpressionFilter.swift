import NexaDocumentModel
import NexaSystem
import NexaWire

/// The `$expr` conditions of one filter. In a pipeline they share its program and see the variables
/// that are in scope at their stage.
final class ExpressionFilter: FilterExpressions {
    private var compiler: ExpressionCompiler
    private let program: ExpressionProgram
    private let stage: Int
    let now: Int64
    private var lookCount: Int = 0
    private var boundsMemory: MemoryReservation
    fileprivate var predicates: [Int32: SargablePredicate] = [:]
    /// Those of its expressions in the program.
    fileprivate var nodes: Range<Int>

    init(_ compiler: ExpressionCompiler, now: Int64) {
        (self.compiler, program, stage, self.now) = (compiler, compiler.program, compiler.stage, now)
        boundsMemory = MemoryReservation(compiler.program.work.context, for: "The filter")
        nodes = compiler.program.nodes.count..<compiler.program.nodes.count
    }

    /// For a filter outside of a pipeline.
    convenience init(_ context: WorkContext, now: Int64, _ collation: Collation) {
        self.init(ExpressionCompiler(ExpressionProgram(work: WorkClock(context, deadline: nil, collation)), now: now), now: now)
    }

    func compile(_ expression: ValueBytes) throws(DocumentError) -> (number: Int32, fields: ComputedFields) {
        // A filter may ignore the error of an expression, and so would miss `wouldBlock`.
        try program.work.requirePool()
        var fields = PipelineFields(.addsID)
        fields.readReferences(in: expression)
        let parameterCount = program.variables.count
        let number = try compiler.compile(expression)
        predicates[number] = SargablePredicate(number, program, parameterCount: parameterCount)
        nodes = nodes.lowerBound..<program.nodes.count
        return (number, fields.computed)
    }

    func bounds(_ number: Int32, _ derivation: inout BoundsDerivation) throws(DocumentError) -> ExpressionBounds {
        try predicates[number]!.bounds(program, &derivation, &boundsMemory)
    }

    func refutes(_ number: Int32, _ document: ValueBytes) -> Bool { predicates[number]?.isFalse(for: document, program) ?? false }

    func holds(_ number: Int32, in document: ValueBytes) throws(DocumentError) -> Bool {
        program.begin(stage: stage)
        return try program.evaluate(number, document).isTrue
    }

    func takeWork() -> Bool {
        defer { lookCount = program.work.lookCount }
        return lookCount != program.work.lookCount
    }
}

extension CompiledFilter {
    /// Those that every match satisfies.
    var sargablePredicates: [SargablePredicate] {
        guard let expressions, let filter = expressions.evaluator as? ExpressionFilter else { return [] }
        return expressions.members.filter(\.isRequired).compactMap { filter.predicates[Int32($0.number)] }
    }

    /// The nodes of its `$expr` conditions in the pipeline's program.
    var expressionNodes: Range<Int> { (expressions?.evaluator as? ExpressionFilter)?.nodes ?? 0..<0 }
}

/// For `WorkContext.makeExpressions`.
@Sendable
package func makeFilterExpressions(_ context: WorkContext, now: Int64?, collation: Collation) -> any FilterExpressions {
    ExpressionFilter(context, now: now ?? (context.clock ?? .system).microseconds(), collation)
}
