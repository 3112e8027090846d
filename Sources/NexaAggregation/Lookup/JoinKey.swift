import NexaDocumentModel
import NexaWire

/// An equality between a field and a variable that every match of a filter satisfies:
/// `{$expr: {$eq: ["$field", "$$variable"]}}`, or `$in` with an array in the variable.
struct JoinKey {
    let field: FieldPath
    /// The reference to the variable, as an expression.
    let variable: ValueBytes
    let isArray: Bool

    /// Those among the conjuncts of a filter that has been compiled.
    static func all(inFilter filter: ValueBytes) -> [JoinKey] {
        guard var walk = FieldWalk(filter) else { return [] }
        var keys: [JoinKey] = []
        while walk.next() {
            if walk.isNamed("$and") { keys += elements(walk.value).flatMap(all(inFilter:)) }
            if walk.isNamed("$expr") { keys += all(inExpression: walk.value) }
        }
        return keys
    }

    private static func all(inExpression expression: ValueBytes) -> [JoinKey] {
        guard var walk = FieldWalk(expression), walk.next() else { return [] }
        let operands: [ValueBytes] = elements(walk.value)
        if walk.isNamed("$and") { return operands.flatMap(all(inExpression:)) }
        guard operands.count == 2 else { return [] }
        if walk.isNamed("$in") { return [JoinKey(operands[0], operands[1], isArray: true)].compactMap { $0 } }
        guard walk.isNamed("$eq") else { return [] }
        return [JoinKey(operands[0], operands[1], isArray: false), JoinKey(operands[1], operands[0], isArray: false)]
            .compactMap { $0 }
    }

    private init?(_ reference: ValueBytes, _ variable: ValueBytes, isArray: Bool) {
        guard let path = reference.textBytes, path.starts(with: "$".utf8), !path.starts(with: "$$".utf8),
            let field = FieldPath(ValueBytes(rebasing: path.dropFirst())), let name = variable.textBytes,
            name.starts(with: "$$".utf8),
            !["$$ROOT", "$$CURRENT"].contains(where: { name.starts(with: $0.utf8) })
        else { return nil }
        (self.field, self.variable, self.isArray) = (field, variable, isArray)
    }

    private static func elements(_ array: ValueBytes) -> [ValueBytes] {
        Array(sequence(state: ElementWalk(array)) { $0.next() })
    }
}
