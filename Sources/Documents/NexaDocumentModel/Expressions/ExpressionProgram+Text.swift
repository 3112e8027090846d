import NexaWire

/// Texts are UTF-8; places and counts are in code points.
extension ExpressionProgram {
    func text(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        switch node.op {
        case .concat: return try concat(node, row)
        case .toLower, .toUpper: return try changeCase(node, row)
        case .substrCP: return try substring(node, row)
        case .strLenCP:
            let value = try operand(0, node, row)
            guard let text = value.textBytes else { throw wrongType(.strLenCP, "a string", value) }
            return try self.value(Self.codePointCount(text[...]))
        case .split: return try split(node, row)
        case .regexMatch:
            let value = try operand(0, node, row)
            if value.isNullOrMissing { return single.bool(false) }
            guard value.textBytes != nil else { throw wrongType(.regexMatch, "a string as 'input'", value) }
            return single.bool(patterns[Int(node.first)].matchesElement(value))
        default: return try trim(node, row)
        }
    }

    static func codePointCount(_ text: Slice<UnsafeRawBufferPointer>) -> Int {
        guard let bytes = text.base.baseAddress?.assumingMemoryBound(to: UInt8.self) else { return 0 }
        var (offset, count): (Int, Int) = (text.startIndex, 0)
        let end: Int = text.endIndex
        while offset < end {
            count &+= bytes[offset] & 0xC0 == 0x80 ? 0 : 1
            offset &+= 1
        }
        return count
    }

    static func splitsCharacter(_ range: Range<Int>, of text: UnsafeRawBufferPointer) -> Bool {
        func isInside(_ offset: Int) -> Bool { offset < text.count && text[offset] & 0xC0 == 0x80 }
        return isInside(range.lowerBound) || isInside(range.upperBound)
    }

    /// `$strLenBytes`, `$substrBytes` and `$strcasecmp`.
    func textAsBytes(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        func string(_ index: Int) throws(DocumentError) -> UnsafeRawBufferPointer {
            let value = try operand(index, node, row)
            return try (value.isNullOrMissing ? single.emptyText : coercedToString(value, node.op)).textBytes!
        }
        func number(_ index: Int) throws(DocumentError) -> Double {
            let value = try operand(index, node, row)
            guard let number = UpdateNumber(value)?.asDouble, !number.isNaN else { throw wrongType(node.op, "numbers", value) }
            return number.rounded(.towardZero)
        }
        if node.op == .strLenBytes {
            let value = try operand(0, node, row)
            guard let text = value.textBytes else { throw wrongType(node.op, "a string", value) }
            return try self.value(text.count)
        }
        let text = try string(0)
        if node.op == .strcasecmp {
            func upper(_ byte: UInt8) -> UInt8 { byte &- 0x61 < 26 ? byte ^ 0x20 : byte }
            let other = try string(1)
            for index in 0..<min(text.count, other.count) where upper(text[index]) != upper(other[index]) {
                return single[upper(text[index]) < upper(other[index]) ? 0xFF : 1]
            }
            return try value((text.count - other.count).signum())
        }
        let (position, count): (Double, Double) = (try number(1), try number(2))
        guard position >= 0 else { throw failure(node.op, "needs a position of 0 or more") }
        let start = Int(min(position, Double(text.count)))
        let end: Int = count < 0 ? text.count : start + Int(min(count, Double(text.count - start)))
        if Self.splitsCharacter(start..<end, of: text) { throw failure(node.op, "would split a character: use $substrCP") }
        return try textValue(UnsafeRawBufferPointer(rebasing: text[start..<end]))
    }

    private func concat(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let begin = parts.count
        defer { parts.removeLast(parts.count - begin) }
        var byteCount = 0
        for index in 0..<Int(node.operandCount) {
            let value = try operand(index, node, row)
            if value.isNullOrMissing { return single.null }
            guard let text = value.textBytes else { throw wrongType(.concat, "strings", value) }
            byteCount += text.count
            parts.append(text)
        }
        let memory = try scratch.allocate(byteCount + 5)
        var end = memory + ContainerHeader.writeText(byteCount, to: memory)
        for part in parts[begin...] where part.count > 0 {
            end.copyMemory(from: part.baseAddress!, byteCount: part.count)
            end += part.count
        }
        return ValueBytes(start: memory, count: end - memory)
    }

    /// Changes only ASCII letters: `$toLower` A to Z, `$toUpper` a to z.
    private func changeCase(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let value = try operand(0, node, row)
        if value.isNullOrMissing { return single.emptyText }
        let source = try coercedToString(value, node.op)
        let copy = try scratch.allocate(source.count)
        copy.copyMemory(from: source.baseAddress!, byteCount: source.count)
        let changed = ValueBytes(start: copy, count: source.count)
        guard let text = changed.textBytes else { return changed }
        let letters: ClosedRange<UInt8> = node.op == .toLower ? 0x41...0x5A : 0x61...0x7A
        let bytes = UnsafeMutableRawBufferPointer(mutating: text)
        for index in 0..<bytes.count where letters.contains(bytes[index]) { bytes[index] ^= 0x20 }
        return changed
    }

    private func substring(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let value = try operand(0, node, row)
        let start = try operand(1, node, row)
        let count = try operand(2, node, row)
        if value.isNullOrMissing { return single.emptyText }
        let text = try coercedToString(value, .substrCP).textBytes!
        guard let start = start.wholeNumber, let count = count.wholeNumber, start >= 0, count >= 0 else {
            throw failure(.substrCP, "needs a position and a count of 0 or more")
        }
        let from = Self.offset(of: start, in: text, from: 0)
        let to = Self.offset(of: count, in: text, from: from)
        return try textValue(UnsafeRawBufferPointer(rebasing: text[from..<to]))
    }

    /// The byte offset of the code point that is `count` code points after the one at `start`.
    static func offset(of count: Int64, in text: UnsafeRawBufferPointer, from start: Int) -> Int {
        var left = count
        var offset = start
        while left > 0, offset < text.count {
            offset += 1
            while offset < text.count, text[offset] & 0xC0 == 0x80 { offset += 1 }
            left -= 1
        }
        return offset
    }

    private func split(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let value = try operand(0, node, row)
        let separator = try operand(1, node, row)
        if value.isNullOrMissing || separator.isNullOrMissing { return single.null }
        guard let text = value.textBytes else { throw wrongType(.split, "a string", value) }
        guard let mark = separator.textBytes, mark.count > 0 else {
            throw failure(.split, "needs a separator of at least one character")
        }
        let begin = stack.byteCount
        defer { popStack(to: begin) }
        var (start, offset, count) = (0, 0, 0)
        func addPiece(upTo end: Int) throws(DocumentError) {
            try stack.reserve(end - start)
            stack.output.writeString(bytes: UnsafeRawBufferPointer(rebasing: text[start..<end]))
            count += 1
        }
        while offset + mark.count <= text.count {
            if text[offset] == mark[0] {
                try work.note(mark.count)
                if areEqual(UnsafeRawBufferPointer(rebasing: text[offset..<offset + mark.count]), mark) {
                    try addPiece(upTo: offset)
                    offset += mark.count
                    start = offset
                    continue
                }
            }
            offset += 1
        }
        try addPiece(upTo: text.count)
        return try arrayOfStack(from: begin, count: count)
    }

    /// Removes white space, or the characters of `chars`, from the ends.
    private func trim(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let value = try operand(0, node, row)
        if value.isNullOrMissing { return single.null }
        guard let text = value.textBytes else { throw wrongType(node.op, "a string as 'input'", value) }
        var isTaken: (Unicode.Scalar) -> Bool = { $0.properties.isWhitespace || $0 == "\0" }
        if hasOperand(1, node) {
            let chars = try operand(1, node, row)
            if chars.isNullOrMissing { return single.null }
            guard let characters = chars.textBytes else { throw wrongType(node.op, "a string as 'chars'", chars) }
            var set: Set<Unicode.Scalar> = []
            var offset = 0
            while offset < characters.count {
                try work.note()
                let end = Self.offset(of: 1, in: characters, from: offset)
                set.insert(Self.scalar(characters[offset..<end]))
                offset = end
            }
            isTaken = { set.contains($0) }
        }
        var (start, end) = (0, text.count)
        while node.op != .rtrim, start < end {
            try work.note()
            let next = Self.offset(of: 1, in: text, from: start)
            guard isTaken(Self.scalar(text[start..<next])) else { break }
            start = next
        }
        while node.op != .ltrim, start < end {
            try work.note()
            var last = end - 1
            while last > start, text[last] & 0xC0 == 0x80 { last -= 1 }
            guard isTaken(Self.scalar(text[last..<end])) else { break }
            end = last
        }
        return try textValue(UnsafeRawBufferPointer(rebasing: text[start..<end]))
    }

    private static func scalar(_ bytes: Slice<UnsafeRawBufferPointer>) -> Unicode.Scalar {
        String(decoding: bytes, as: UTF8.self).unicodeScalars.first!
    }
}
