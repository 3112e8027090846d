import NexaDocumentModel
import NexaQuery
import NexaWire

/// The variables of a stage's `let`. Their values are copied, to outlive the scratch memory.
final class Bindings {
    let program: ExpressionProgram
    private let stage: Int
    private let variables: [(expression: Int32, number: Int)]
    private let values: RowBuffer

    init(_ variables: [(expression: Int32, number: Int)], _ program: ExpressionProgram, stage: Int) {
        (self.variables, self.program, self.stage) = (variables, program, stage)
        values = RowBuffer(program.work.context, for: "A variable")
    }

    /// All values, each with its length.
    var bytes: ValueBytes { values.bytes }

    func evaluate(on row: ValueBytes) throws(DocumentError) {
        program.begin(stage: stage)
        values.release()
        for (expression, _) in variables { try values.append(field: try program.evaluate(expression, row)) }
        var fields: ValueBytes = values.bytes
        for (_, number) in variables { program.variables[number] = fields.takeField() }
    }
}

extension PipelineCompiler {
    /// Compiles `let` and brings its variables into scope. They do not see each other.
    mutating func bind(_ given: StageOptions) throws(DocumentError) -> Bindings {
        guard var walk = FieldWalk(given["let"] ?? program.single.emptyMap) else {
            throw given.refuse("needs an object of variables as 'let'")
        }
        var variables: [(expression: Int32, number: Int)] = []
        var names: [(name: String, number: Int32)] = []
        while walk.next() {
            let name: String = walk.name.text
            guard let first = name.first, first.isLowercase || !first.isASCII,
                name.allSatisfy({ $0 == "_" || $0.isLetter || $0.isNumber || !$0.isASCII })
            else { throw given.refuse("needs a lowercase letter, then letters, digits and '_' as a variable, not '\(name)'") }
            variables.append((try expressions.compile(walk.value), program.variables.count))
            names.append((name, Int32(program.variables.count)))
            program.variables.append(.none)
        }
        expressions.variables += names
        return Bindings(variables, program, stage: number)
    }
}
