import NexaWire

/// The `$expr` conditions of one filter. In a pipeline they share its program and see the variables
/// that are in scope at their stage. Confined to one thread at a time.
package final class ExpressionFilter {
    private var compiler: ExpressionCompiler
    private let program: ExpressionProgram
    private let stage: Int
    private var lookCount: Int = 0
    private var boundsMemory: MemoryReservation
    fileprivate var predicates: [Int32: SargablePredicate] = [:]
    /// Those of its expressions in the program.
    fileprivate var nodes: Range<Int>

    /// `$$NOW` in microseconds since 1970, which another thread's copy of the filter has to share.
    package var now: Int64 { compiler.now }

    package init(_ compiler: ExpressionCompiler) {
        (self.compiler, program, stage) = (compiler, compiler.program, compiler.stage)
        boundsMemory = MemoryReservation(compiler.program.work.context, for: "The filter")
        nodes = compiler.program.nodes.count..<compiler.program.nodes.count
    }

    /// For a filter outside of a pipeline.
    package convenience init(_ context: WorkContext, now: Int64, _ collation: Collation) {
        self.init(ExpressionCompiler(ExpressionProgram(work: WorkClock(context, deadline: nil, collation)), now: now))
    }

    /// Returns the number for `holds`, and the computed fields that the expression names.
    func compile(_ expression: ValueBytes) throws(DocumentError) -> (number: Int32, fields: ComputedFields) {
        // A filter may ignore the error of an expression, and so would miss a deferral.
        try program.work.requirePool()
        var readsRoot = false
        let parameterCount = program.variables.count
        let number = try compiler.compile(expression)
        predicates[number] = SargablePredicate(number, program, parameterCount: parameterCount)
        nodes = nodes.lowerBound..<program.nodes.count
        return (number, ComputedFields(readBy: expression, readsRoot: &readsRoot))
    }

    func bounds(_ number: Int32, _ derivation: inout BoundsDerivation) throws(DocumentError) -> ExpressionBounds {
        try predicates[number]!.bounds(program, &derivation, &boundsMemory)
    }

    /// Whether one of the comparisons by which a plan may skip the document is false for it.
    func refutes(_ number: Int32, _ document: ValueBytes) -> Bool { predicates[number]?.isFalse(for: document, program) ?? false }

    /// `continues`: the program's last expression was on the same document, whose fields it may have
    /// cached.
    func holds(_ number: Int32, in document: ValueBytes, continues: Bool) throws(DocumentError) -> Bool {
        if !continues || program.scratch.hasGrown { program.begin(stage: stage) }
        return try program.evaluate(number, document).isTrue
    }

    /// At least the top-level fields that its expressions read; nil: one reads the whole document.
    var fields: [[UInt8]]? {
        let paths = nodes.map { program.nodes[$0] }.filter { $0.op == .path }
        return paths.contains { $0.count == 0 } ? nil : paths.map { Array(program.name($0.first)) }
    }

    func takeWork() -> Bool {
        defer { lookCount = program.work.lookCount }
        return lookCount != program.work.lookCount
    }
}

extension CompiledFilter {
    /// Those that every match satisfies.
    package var sargablePredicates: [SargablePredicate] {
        guard let expressions, let filter = expressions.evaluator else { return [] }
        return expressions.members.filter(\.isRequired).compactMap { filter.predicates[Int32($0.number)] }
    }

    /// The nodes of its `$expr` conditions in the pipeline's program.
    package var expressionNodes: Range<Int> { expressions?.evaluator?.nodes ?? 0..<0 }
}
