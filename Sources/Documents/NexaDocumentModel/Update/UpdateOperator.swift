import NexaWire

/// The update operators.
enum UpdateOperator: UInt8, CaseIterable {
    case set, unset, inc, mul, min, max, rename, currentDate, setOnInsert
    case push, pull, pullAll, pop, addToSet
    /// `$rename` at the new path. Requests cannot name this operator.
    case moved

    init?(_ name: UnsafeRawBufferPointer) {
        for known in Self.allCases where known != .moved {
            let text = known.name
            if areEqual(name, UnsafeRawBufferPointer(start: text.utf8Start, count: text.utf8CodeUnitCount)) {
                self = known
                return
            }
        }
        return nil
    }

    var name: StaticString {
        switch self {
        case .inc: "$inc"
        case .set: "$set"
        case .unset: "$unset"
        case .mul: "$mul"
        case .min: "$min"
        case .max: "$max"
        case .rename, .moved: "$rename"
        case .currentDate: "$currentDate"
        case .setOnInsert: "$setOnInsert"
        case .push: "$push"
        case .pull: "$pull"
        case .pullAll: "$pullAll"
        case .pop: "$pop"
        case .addToSet: "$addToSet"
        }
    }

    /// Whether the operator only removes, so that it does nothing where the field is missing.
    var onlyRemoves: Bool {
        switch self {
        case .unset, .rename, .pull, .pullAll, .pop: true
        default: false
        }
    }

    /// BAD_UPDATE for this operator at `path`.
    func refusal(_ path: UnsafeRawBufferPointer, _ reason: String) -> DocumentError {
        let path = UnsafeRawBufferPointer(rebasing: path.prefix(256)).text
        return DocumentError(
            .badUpdate, "\(name) of '\(path)': \(reason)",
            details: [.init("operator", .string("\(name)")), .init("path", .string(path))])
    }
}
