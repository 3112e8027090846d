/// A set of fields, one bit each.
struct RequestFieldSet: Sendable {
    let bits: UInt64

    init(_ fields: [RequestField]) { bits = fields.reduce(0) { $0 | RequestFields.bit($1) } }

    func contains(_ field: RequestField) -> Bool { bits & RequestFields.bit(field) != 0 }
}

/// The fields that a type's compact form has by their place; the options, a map of all others, come behind them.
struct CompactForm: Sendable {
    /// A byte for each place, the first one lowest: the field's raw value and 1.
    private let places: UInt32

    init(_ fields: [RequestField]) {
        precondition(fields.count <= 4)
        places = fields.reversed().reduce(0) { $0 << 8 | UInt32($1.rawValue + 1) }
    }

    /// The type has no compact form.
    var isEmpty: Bool { places == 0 }

    var count: Int { (39 - places.leadingZeroBitCount) / 8 }

    /// Nil: the options stand there, or nothing.
    @inline(__always)
    subscript(_ index: Int) -> RequestField? {
        RequestField(rawValue: UInt8(truncatingIfNeeded: places >> UInt32(truncatingIfNeeded: min(index, 4) * 8)) &- 1)
    }
}
