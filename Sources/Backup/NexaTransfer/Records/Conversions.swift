import NexaWire

/// Counts the values that an import does not store as the input has them, so that it can report
/// each kind once. Has a fixed size and does not allocate.
struct Conversions: Sendable {
    typealias Kind = ConversionLog.Kind

    private var counts: SIMD16<UInt64> = .zero

    subscript(kind: Kind) -> UInt64 {
        get { counts[kind.rawValue] }
        set { counts[kind.rawValue] = newValue }
    }

    mutating func merge(_ other: Conversions) { counts &+= other.counts }

    var warning: String? {
        let parts = Kind.allCases.filter { self[$0] > 0 }.map { "\(counted(self[$0], $0.wording.noun)) \($0.wording.result)" }
        return parts.isEmpty ? nil : "warning: converted \(parts.joined(separator: ", ")); NexaDB has no such types"
    }
}

extension ConversionLog.Kind {
    fileprivate var wording: (noun: String, result: String) {
        switch self {
        case .symbol: ("$symbol value", "to string")
        case .undefined: ("$undefined value", "to null")
        case .timestamp: ("$timestamp value", "to object")
        case .legacyRegex: ("$regex value", "to object")
        case .code: ("$code value", "to object")
        case .dbPointer: ("$dbPointer value", "to object")
        case .keyBound: ("$minKey or $maxKey value", "to object")
        }
    }
}
