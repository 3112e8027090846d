// Operators on the kind of a value and on remainders: $type and $mod.

import CSupport
import NexaWire

extension FilterCompiler {
    /// The types that `$type` takes, with MongoDB's names and numbers.
    private static let types: [(name: StaticString, number: Int64?, set: UInt32)] = [
        ("double", 1, NEXA_FILTER_TYPE_DOUBLE.rawValue), ("string", 2, NEXA_FILTER_TYPE_STRING.rawValue),
        ("object", 3, NEXA_FILTER_TYPE_MAP.rawValue), ("array", 4, NEXA_FILTER_TYPE_ARRAY.rawValue),
        ("binData", 5, NEXA_FILTER_TYPE_BIN.rawValue | NEXA_FILTER_TYPE_UUID.rawValue),
        ("objectId", 7, NEXA_FILTER_TYPE_OBJECT_ID.rawValue), ("bool", 8, NEXA_FILTER_TYPE_BOOL.rawValue),
        ("date", 9, NEXA_FILTER_TYPE_DATE.rawValue), ("null", 10, NEXA_FILTER_TYPE_NULL.rawValue),
        ("regex", 11, NEXA_FILTER_TYPE_REGEX.rawValue),
        ("int", 16, NEXA_FILTER_TYPE_INT.rawValue), ("long", 18, NEXA_FILTER_TYPE_LONG.rawValue),
        ("decimal", 19, NEXA_FILTER_TYPE_DECIMAL.rawValue), ("number", nil, numberTypes),
        ("uuid", nil, NEXA_FILTER_TYPE_UUID.rawValue), ("ext", nil, NEXA_FILTER_TYPE_EXT.rawValue),
    ]

    static let numberTypes: UInt32 =
        NEXA_FILTER_TYPE_INT.rawValue | NEXA_FILTER_TYPE_LONG.rawValue | NEXA_FILTER_TYPE_DOUBLE.rawValue
        | NEXA_FILTER_TYPE_DECIMAL.rawValue

    /// BAD_FILTER for a regular expression as a bound: the comparison could never hold.
    func checkTypedOperand(_ operand: UnsafeRawBufferPointer, _ op: nexa_filter_op, at path: FilterPath) throws(DocumentError) {
        guard limits.refusesOperatorsInLists, op != NEXA_FILTER_EQ, FilterCompiler.isRegex(operand) else { return }
        throw FilterCompiler.refuse(
            "Bad filter: a regular expression cannot be a bound of '\(text(path.name))'", path: text(path.name))
    }

    /// One type or a list of them, each by its name or number.
    mutating func compileType(
        _ name: UnsafeRawBufferPointer, _ path: FilterPath, _ operand: UnsafeRawBufferPointer
    ) throws(DocumentError) {
        var reader = MessagePackReader(operand)
        var count = 1
        if reader.nextKind == .array, let header = try? reader.readArrayHeader() { count = header }
        var set: UInt32 = 0
        for _ in 0..<count {
            let wanted = try value(&reader)
            var number = MessagePackReader(wanted)
            let text = FilterCompiler.string(wanted)
            let code = text == nil ? try? number.readInt64() : nil
            guard
                let type = FilterCompiler.types.first(where: { type in
                    if let text { return type.name.withUTF8Buffer { $0.elementsEqual(text) } }
                    return code != nil && type.number == code
                })
            else {
                throw refuse(
                    name, at: path,
                    "needs a type or an array of types: \(FilterCompiler.types.map { "\($0.name)" }.joined(separator: ", "))")
            }
            set |= type.set
        }
        guard set != 0 else { throw refuse(name, at: path, "needs at least one type") }
        let node = begin(NEXA_FILTER_TYPE, path)
        program.nodes[node].operand = set
        end(node)
    }

    /// `[divisor, remainder]`, cut to integers.
    mutating func compileMod(
        _ name: UnsafeRawBufferPointer, _ path: FilterPath, _ reader: inout MessagePackReader
    ) throws(DocumentError) {
        guard reader.nextKind == .array, (try? reader.readArrayHeader()) == 2,
            let divisor = FilterCompiler.whole(try value(&reader)),
            let remainder = FilterCompiler.whole(try value(&reader))
        else { throw refuse(name, at: path, "needs an array of two numbers, the divisor and the remainder") }
        guard divisor != 0 else { throw refuse(name, at: path, "cannot divide by 0") }
        let node = begin(NEXA_FILTER_MOD, path)
        program.nodes[node].operand = UInt32(program.pool.count)
        program.nodes[node].operand_len = UInt32(MemoryLayout<nexa_filter_mod>.size)
        withUnsafeBytes(of: nexa_filter_mod(divisor: divisor, remainder: remainder)) { program.pool.append(contentsOf: $0) }
        end(node)
    }

    /// A number cut toward zero; nil for other values and for numbers beyond 64 bits.
    private static func whole(_ value: UnsafeRawBufferPointer) -> Int64? {
        var reader = MessagePackReader(value)
        if let decimal = Decimal128(value) { return decimal.truncated.flatMap { Int64(exactly: $0) } }
        guard reader.nextKind == .float else { return try? reader.readInt64() }
        return (try? reader.readDouble()).flatMap { Int64(exactly: $0.rounded(.towardZero)) }
    }
}
