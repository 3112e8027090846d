import NexaDocumentModel
import NexaWire

/// The named arguments of a stage or a window function.
struct StageOptions {
    let operation: String
    private let stage: Int
    private let values: [String: ValueBytes]

    init(_ operation: String, stage: Int, _ values: [String: ValueBytes]) {
        (self.operation, self.stage, self.values) = (operation, stage, values)
    }

    subscript(_ name: String) -> ValueBytes? { values[name] }

    func text(_ name: String) throws(DocumentError) -> UnsafeRawBufferPointer {
        guard let text = values[name]?.textBytes, !text.isEmpty else { throw refuse("needs a string as '\(name)'") }
        return text
    }

    func path(_ name: String) throws(DocumentError) -> FieldPath {
        guard let path = FieldPath(try text(name)) else { throw refuse("needs a path as '\(name)'") }
        return path
    }

    func integer(_ name: String, atLeast least: Int = .min) throws(DocumentError) -> Int {
        guard let number = values[name]?.wholeNumber, number >= least else {
            throw refuse("needs an integer\(least == .min ? "" : " of at least \(least)") as '\(name)'")
        }
        return Int(number)
    }

    /// The case of `Choice` that the string names; nil if it is absent.
    func choice<Choice: RawRepresentable<String> & CaseIterable>(_ name: String) throws(DocumentError) -> Choice? {
        guard let value = values[name] else { return nil }
        guard let choice = value.textBytes.flatMap({ Choice(rawValue: $0.text) }) else {
            throw refuse("needs one of \(Choice.allCases.map(\.rawValue).joined(separator: ", ")) as '\(name)'")
        }
        return choice
    }

    func refuse(_ what: String) -> DocumentError { PipelineError.refuse(stage: stage, operation, what) }
}

extension PipelineCompiler {
    /// Any other name makes the request an error.
    func options(_ operation: String, _ map: ValueBytes, required: [String], optional: [String] = []) throws(DocumentError)
        -> StageOptions
    {
        func list(_ names: [String]) -> String { names.map { "'\($0)'" }.joined(separator: ", ") }
        guard var walk = FieldWalk(map) else {
            throw refuse(operation, "needs an object with \(list(required.isEmpty ? optional : required))")
        }
        var values: [String: ValueBytes] = [:]
        while walk.next() {
            let name: String = walk.name.text
            guard required.contains(name) || optional.contains(name) else {
                throw refuse(operation, "takes \(list(required + optional)); '\(name)' is invalid")
            }
            values[name] = walk.value
        }
        if let name = required.first(where: { values[$0] == nil }) { throw refuse(operation, "needs '\(name)'") }
        return StageOptions(operation, stage: number, values)
    }
}
