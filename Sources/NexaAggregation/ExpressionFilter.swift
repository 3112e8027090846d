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

    init(_ compiler: ExpressionCompiler, now: Int64) {
        (self.compiler, program, stage, self.now) = (compiler, compiler.program, compiler.stage, now)
    }

    /// For a filter outside of a pipeline.
    convenience init(_ context: WorkContext, now: Int64, _ collation: Collation) {
        self.init(ExpressionCompiler(ExpressionProgram(work: WorkClock(context, deadline: nil, collation)), now: now), now: now)
    }

    func compile(_ expression: ValueBytes) throws(DocumentError) -> (number: Int32, fields: ComputedFields) {
        var fields: PipelineFields = PipelineFields(.addsID)
        fields.readReferences(in: expression)
        return (try compiler.compile(expression), fields.computed)
    }

    func holds(_ number: Int32, in document: ValueBytes) throws(DocumentError) -> Bool {
        program.begin(stage: stage)
        return try program.evaluate(number, document).isTrue
    }

    func takeWork() -> Bool {
        defer { lookCount = program.work.lookCount }
        return lookCount != program.work.lookCount
    }
}

/// For `WorkContext.makeExpressions`.
@Sendable
package func makeFilterExpressions(_ context: WorkContext, now: Int64?, collation: Collation) -> any FilterExpressions {
    ExpressionFilter(context, now: now ?? (context.clock ?? .system).microseconds(), collation)
}
