import NexaWire

/// Conversions to decimals, ObjectIds and UUIDs. The operand is neither null nor missing.
extension ExpressionProgram {
    func toDecimal(_ value: ValueBytes, _ op: ExpressionOperator) throws(DocumentError) -> ValueBytes {
        if let number = UpdateNumber(value) { return try self.value(.decimal(number.asDecimal)) }
        if value.kind == .bool { return try self.value(.decimal(Decimal128(value.isTrue ? 1 : 0))) }
        if let date = value.timestamp { return try self.value(.decimal(Decimal128(date.milliseconds))) }
        guard let text = value.textBytes else { throw wrongType(op, "a number, a string, a boolean or a date", value) }
        try work.note(text.count)
        guard let number = Decimal128(text: text.text, truncates: true) else {
            throw failure(op, "needs a string that is a number in the range of a decimal")
        }
        return try self.value(.decimal(number))
    }

    func toObjectID(_ value: ValueBytes, _ op: ExpressionOperator) throws(DocumentError) -> ValueBytes {
        if case .objectID = TypedValue(value) { return value }
        guard let text = value.textBytes, text.count == 24, let id = TypedValue(objectID: text.text) else {
            throw failure(op, "needs a string of 24 hexadecimal digits")
        }
        return try self.value(typed: id)
    }

    func toUUID(_ value: ValueBytes, _ op: ExpressionOperator) throws(DocumentError) -> ValueBytes {
        if case .uuid = TypedValue(value) { return value }
        guard let text = value.textBytes, text.count == 36, let id = TypedValue(uuid: text.text),
            id.text == text.text.lowercased()
        else { throw failure(op, "needs a string such as \"c8edabc3-f738-4ca3-b68d-ab92a91478a3\"") }
        return try self.value(typed: id)
    }

    private func value(typed: TypedValue) throws(DocumentError) -> ValueBytes {
        let bytes: [UInt8] = typed.value.encoded()
        let memory = UnsafeMutableRawBufferPointer(start: try scratch.allocate(bytes.count), count: bytes.count)
        memory.copyBytes(from: bytes)
        return ValueBytes(memory)
    }
}

extension UnsafeRawBufferPointer {
    /// Of a regular expression; nil for other values.
    var regexParts: (pattern: UnsafeRawBufferPointer, options: UnsafeRawBufferPointer)? {
        var reader = MessagePackReader(self)
        guard FilterCompiler.isRegex(self), let body = try? reader.readExt().1, let end = body.lastIndex(of: 0) else {
            return nil
        }
        return (Self(rebasing: body[..<end]), Self(rebasing: body[(end + 1)...]))
    }

    /// The second in which an ObjectId was made; nil for other values.
    var objectIDTime: Timestamp? {
        guard case .objectID(let bytes) = TypedValue(self) else { return nil }
        return Timestamp(seconds: bytes.prefix(4).reduce(0) { $0 << 8 | Int64($1) }, nanoseconds: 0)
    }
}
