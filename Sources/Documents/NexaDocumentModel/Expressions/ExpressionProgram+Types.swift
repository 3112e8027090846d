import Glibc
import NexaWire

/// `$type`, and conversions between types. The conversion of a null or missing value is null.
extension ExpressionProgram {
    func convert(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let value = try operand(0, node, row)
        if node.op == .type {
            let name = value.typeName
            return try textValue(UnsafeRawBufferPointer(start: name.utf8Start, count: name.utf8CodeUnitCount))
        }
        if node.op == .isNumber { return single.bool(UpdateNumber(value) != nil) }
        return value.isNullOrMissing ? single.null : try convert(value, by: node.op)
    }

    /// The targets of `$convert`, by name and by BSON's number.
    private static let conversions: [(name: String, number: Int64?, op: ExpressionOperator)] = [
        ("double", 1, .toDouble), ("string", 2, .toText), ("bool", 8, .toBool), ("date", 9, .toDate), ("int", 16, .toInt),
        ("long", 18, .toLong), ("decimal", 19, .toDecimal), ("objectId", 7, .toObjectID), ("uuid", nil, .toUUID),
    ]

    /// `$convert`. `onError` replaces a failed conversion, but neither a failed operand nor an unknown target.
    func convertToNamedType(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        var target = try operand(1, node, row)
        if FieldWalk(target)?.fieldCount == 1 { target = findValue("type", in: target) ?? target }
        let (name, number): (String?, Int64?) = (target.textBytes?.text, target.wholeNumber)
        let op: ExpressionOperator? = Self.conversions.first { $0.name == name || (number != nil && $0.number == number) }?.op
        guard op != nil || target.isNullOrMissing else {
            let names: String = Self.conversions.map { "'\($0.name)'" }.joined(separator: ", ")
            let given: String = name.map { "'\($0.prefix(64))'" } ?? ValueString.scalar(target) ?? "\(target.typeName)"
            throw failure(.convert, "takes one of \(names) as 'to', not \(given)")
        }
        let value = try operand(0, node, row)
        if value.isNullOrMissing { return hasOperand(3, node) ? try operand(3, node, row) : single.null }
        guard let op else { return single.null }
        do throws(DocumentError) { return try convert(value, by: op) } catch {
            guard [.badRequest, .badFilter].contains(error.code) else { throw error }
            if hasOperand(2, node) { return try operand(2, node, row) }
            let cause = error.message.replacing("'$expr'", with: "").drop { $0 != "$" }
            throw failure(.convert, "has no 'onError', and \(cause)")
        }
    }

    private func convert(_ value: ValueBytes, by op: ExpressionOperator) throws(DocumentError) -> ValueBytes {
        switch op {
        case .toText: return try toString(value)
        case .toInt, .toLong: return try toInteger(value, op)
        case .toDouble: return try toDouble(value)
        case .toDecimal: return try toDecimal(value, op)
        case .toObjectID: return try toObjectID(value, op)
        case .toUUID: return try toUUID(value, op)
        case .toBool: return single.bool(value.isTrue)
        default:
            if let date = value.date ?? value.objectIDTime
                ?? value.textBytes.flatMap({ DateText(guessing: $0) })?.instant(in: utc)
            {
                return try self.value(date)
            }
            guard let number = UpdateNumber(value) else {
                throw failure(.toDate, "needs a date, an ISO 8601 string or milliseconds since 1970")
            }
            guard let count = value.wholeNumber ?? Int64(exactly: number.asDouble.rounded(.towardZero)),
                let date = Timestamp(seconds: 0, nanoseconds: 0).adding(milliseconds: Int128(count))
            else { throw failure(.toDate, "overflows the date range") }
            return try self.value(date)
        }
    }

    private func toString(_ value: ValueBytes) throws(DocumentError) -> ValueBytes {
        if value.textBytes != nil { return value }
        if let text = ValueString.scalar(value) { return try textValue(text) }
        let start = stack.byteCount
        defer { popStack(to: start) }
        if let unsupported = try ValueString.appendJSON(value, to: stack, work) {
            throw failure(.toText, "cannot convert a value of type \(unsupported.typeName)")
        }
        return try textValue(UnsafeRawBufferPointer(rebasing: stack.bytes[start...]))
    }

    /// The operand of a string operator that also takes a number, a Boolean or a date.
    func coercedToString(_ value: ValueBytes, _ op: ExpressionOperator) throws(DocumentError) -> ValueBytes {
        if value.textBytes != nil { return value }
        guard value.kind != .binary, TypedValue(value) == nil || Decimal128(value) != nil, let text = ValueString.scalar(value)
        else {
            throw wrongType(op, "a string, a number, a boolean or a date", value)
        }
        return try textValue(text)
    }

    /// `$toInt` returns 32 bits, `$toLong` 64.
    private func toInteger(_ value: ValueBytes, _ op: ExpressionOperator) throws(DocumentError) -> ValueBytes {
        let whole: Int128
        switch UpdateNumber(value) {
        case .integer(let number)?: whole = number
        case .float(let number)?:
            guard let truncated = Int64(exactly: number.rounded(.towardZero)) else {
                throw failure(op, "needs a number of at most \(op == .toInt ? 32 : 64) bits")
            }
            whole = Int128(truncated)
        case .decimal(let number)?:
            guard let truncated = number.truncated, Int64(exactly: truncated) != nil else {
                throw failure(op, "needs a number of at most \(op == .toInt ? 32 : 64) bits")
            }
            whole = truncated
        case nil:
            if value.kind == .bool { return single[value[0] == 0xC3 ? 1 : 0] }
            if let date = value.timestamp {
                guard op == .toLong else { throw failure(op, "cannot convert a date: $toLong returns its milliseconds") }
                return try self.value(.integer(date.milliseconds))
            }
            guard let text = value.textBytes else { throw wrongType(op, "a number, a string, a boolean or a date", value) }
            guard let number = Int64(text.text) else { throw failure(op, "needs a string that is an integer of at most 64 bits") }
            whole = Int128(number)
        }
        guard op == .toLong || Int32(exactly: whole) != nil else {
            throw failure(op, "needs a number of at most 32 bits, not \(whole): $toLong takes 64")
        }
        return try self.value(.integer(whole))
    }

    private func toDouble(_ value: ValueBytes) throws(DocumentError) -> ValueBytes {
        if let decimal = Decimal128(value), decimal.isFinite, !decimal.isZero, !decimal.asDouble.isNormal {
            throw failure(.toDouble, "needs a decimal in the range of a double")
        }
        if let number = UpdateNumber(value) { return try self.value(.float(number.asDouble)) }
        if value.kind == .bool { return try self.value(.float(value[0] == 0xC3 ? 1 : 0)) }
        if let date = value.timestamp { return try self.value(.float(Double(date.milliseconds))) }
        guard let text = value.textBytes else { throw wrongType(.toDouble, "a number, a string, a boolean or a date", value) }
        guard let number = Self.parseDouble(text) else {
            throw failure(.toDouble, "needs a string that is a number in the range of a double")
        }
        return try self.value(.float(number))
    }

    /// Nil unless all of `text` is a number that neither overflows nor underflows to zero.
    private static func parseDouble(_ text: UnsafeRawBufferPointer) -> Double? {
        guard let first = text.first, first > UInt8(ascii: " ") else { return nil }
        return text.text.withCString { start in
            var end: UnsafeMutablePointer<CChar>?
            errno = 0
            let number = strtod(start, &end)
            let isOutOfRange = errno == ERANGE && (number == 0 || number.isInfinite)
            return UnsafePointer(end) == start + text.count && !isOutOfRange ? number : nil
        }
    }
}
