/// `requires` or `excludes` of the request table: a field that applies only with another, or only
/// without it.
struct FieldRule: Sendable {
    let field: RequestField
    let other: RequestField
    let isRequired: Bool

    init(_ field: RequestField, requires other: RequestField) { (self.field, self.other, isRequired) = (field, other, true) }

    init(_ field: RequestField, excludes other: RequestField) { (self.field, self.other, isRequired) = (field, other, false) }

    /// A field that every violation has. Not a positional one, which would make each request pay for
    /// the check.
    func trigger(positional: [RequestField]) -> RequestField { !isRequired && positional.contains(field) ? other : field }
}
