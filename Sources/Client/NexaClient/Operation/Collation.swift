/// How a request or an index compares strings. Without one, they are compared by their bytes.
public struct Collation: Sendable, Equatable {
    /// Which differences count.
    public enum Strength: Int, Sendable {
        /// Ignores case and accents.
        case primary = 1
        /// Ignores case.
        case secondary
        /// Ignores neither.
        case tertiary
    }

    /// `en`, or another language with the same order.
    public var locale: String
    public var strength: Strength
    /// Compares runs of digits as numbers.
    public var numericOrdering: Bool

    public init(locale: String = "en", strength: Strength = .tertiary, numericOrdering: Bool = false) {
        self.locale = locale
        self.strength = strength
        self.numericOrdering = numericOrdering
    }
}

extension Request {
    func collated(_ collation: Collation?) -> Request {
        guard let collation else { return self }
        var request: Request = self
        let fields: Document = [
            "locale": .string(collation.locale), "strength": .int(Int64(collation.strength.rawValue)),
            "numeric_ordering": .bool(collation.numericOrdering),
        ]
        request.add("collation", .document(fields))
        return request
    }
}
