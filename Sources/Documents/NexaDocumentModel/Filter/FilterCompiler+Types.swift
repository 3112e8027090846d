// Operators on the kind of a value and on remainders: $type and $mod.

import CSupport
import NexaWire

extension FilterCompiler {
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
            let text: String? = FilterCompiler.string(wanted).map { String(decoding: $0, as: UTF8.self) }
            let code: Int64? = text == nil ? try? number.readInt64() : nil
            guard let types = text.flatMap(ValueTypes.init(name:)) ?? code.flatMap(ValueTypes.init(number:)) else {
                let known: String = ValueTypes.named.map(\.name).joined(separator: ", ")
                throw refuse(name, at: path, "needs a type or an array of types: \(known)")
            }
            set |= (limits.hasNarrowTypes ? types.narrowed : types).rawValue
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
