import NexaWire

/// What a filter is evaluated on, which decides the meaning of the server's own fields.
package struct FilterSubject {
    /// The computed fields that conditions can name.
    package var computedFields: ComputedFields = []
    /// Which fields hold server times: strings in the format of `TimestampFormatter`.
    package var times = Times.none
    /// The names of a row's fields, at any depth, that may hold server times beside other values.
    package var mixedTimeNames: Set<String> = []
    /// The documents have server times, but the request cannot see them.
    package private(set) var hidesTimes = false
    /// The times of stored documents may have got their zone, as in the rows of a hash join.
    package var mayHaveZones = false
    package var collation: Collation = .binary
    /// What `$text` searches; nil: it is refused.
    package var text: (any TextSchemaSource)?
    /// Evaluates `$expr`. If nil, one is created in `context`; without both, `$expr` is refused.
    package var expressions: ExpressionFilter?
    var context: WorkContext?
    /// A further condition of every match.
    package var join: (any JoinCondition)?
    package var geo: Geo

    /// Which geospatial conditions are allowed. They can fail, so the caller has to check for that.
    package enum Geo {
        case nothing, regions
        /// Also `$near`.
        case all
    }

    package enum Times {
        case none
        /// `_created_at` and `_updated_at` of a stored document.
        case stored
        /// The fields of a pipeline's rows with these names, at any depth. They may have been
        /// converted to timestamps on the way.
        case named(Set<String>)
    }

    package init(
        computedFields: ComputedFields = [], times: Times = .none, text: (any TextSchemaSource)? = nil, geo: Geo = .nothing
    ) {
        (self.text, self.geo) = (text, geo)
        self.computedFields = computedFields
        self.times = times
    }

    package static let storedTimeNames: Set<String> = ["_created_at", "_updated_at"]
}

extension FilterSubject {
    /// Stored documents, as a request sees them whose responses have this shape.
    package init(documents shape: DocumentShape, text: (any TextSchemaSource)? = nil) {
        self.init(computedFields: ComputedFields(availableIn: shape), times: .stored, text: text, geo: .all)
        hidesTimes = shape.contains(.dropsTimes)
    }

    package func holdsTime(at path: UnsafeRawBufferPointer) -> Bool {
        switch times {
        case .none: false
        case .stored: path.count == 11 && path[0] == UInt8(ascii: "_") && Self.storedTimeNames.contains(path.text)
        case .named(let names): Self.ends(path, in: names) || mixesTimes(at: path)
        }
    }

    package func mixesTimes(at path: UnsafeRawBufferPointer) -> Bool {
        !mixedTimeNames.isEmpty && Self.ends(path, in: mixedTimeNames)
    }

    private static func ends(_ path: UnsafeRawBufferPointer, in names: Set<String>) -> Bool {
        path.text.split(separator: ".").last.map { names.contains(String($0)) } ?? false
    }
}

/// An operand that is compared with a server time, converted to the format of that. Strings of the
/// format sort by time, so the comparison needs no parsing for each document and can use an index.
struct TimeOperand {
    /// The MessagePack string, rounded down to microseconds.
    let floor: [UInt8]
    /// The same with its zone. No other server time lies between the two.
    var zoned: [UInt8] { [floor[0] + 1] + floor[1...] + [UInt8(ascii: "Z")] }
    /// Nothing was lost in rounding.
    let isExact: Bool

    /// Nil if `operand` is not an instant, and so is compared as it is.
    init?(_ operand: UnsafeRawBufferPointer) {
        guard let instant = operand.date else { return nil }
        floor = MessagePackValue.string(TimestampFormatter.text(of: instant)).encoded()
        isExact = instant.nanoseconds % 1000 == 0
    }

    /// Whether a string has the format of a server time as far as it goes. Its last character is free,
    /// because programs append one such as "~" to get an upper bound.
    static func isPrefix(_ text: UnsafeRawBufferPointer) -> Bool {
        let format = "0000-00-00T00:00:00.000000Z".utf8
        let body = text.text.unicodeScalars.dropLast()
        return body.count <= format.count
            && zip(body, format).allSatisfy { $1 == UInt8(ascii: "0") ? ("0"..."9").contains($0) : $0.value == $1 }
    }
}
