import NexaWire

/// Operators that find a substring, a pattern or an element.
extension ExpressionProgram {
    /// `[input, wanted, start, end]`: the first position, or -1.
    func indexOf(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        func position(_ index: Int, or standard: Int) throws(DocumentError) -> Int {
            guard hasOperand(index, node) else { return standard }
            guard let position = try operand(index, node, row).wholeNumber, position >= 0 else {
                throw failure(node.op, "needs positions of 0 or more")
            }
            return Int(position)
        }
        let input = try operand(0, node, row)
        if input.isNullOrMissing { return single.null }
        let wanted = try operand(1, node, row)
        let (start, end): (Int, Int) = (try position(2, or: 0), try position(3, or: .max))
        if node.op == .indexOfArray {
            guard input.isArray else { throw wrongType(node.op, "an array", input) }
            var elements = ElementWalk(input)
            for index in 0..<min(end, elements.remaining) {
                let element: ValueBytes = elements.next()!
                try work.note(element.count)
                if index >= start, wanted.count > 0, work.collation.equatesWithTimes(element, wanted) { return try value(index) }
            }
            return try value(-1)
        }
        guard let text = input.textBytes else { throw wrongType(node.op, "strings", input) }
        guard let part = wanted.textBytes else { throw wrongType(node.op, "strings", wanted) }
        if node.op == .indexOfBytes {
            return try value(try offset(of: part, in: UnsafeRawBufferPointer(rebasing: text.prefix(end)), from: start) ?? -1)
        }
        if text.isEmpty { return try value(part.isEmpty && start == 0 ? 0 : -1) }
        // A match has to begin before `end`, but may extend beyond it.
        let from: Int = Self.offset(of: Int64(start), in: text, from: 0)
        guard from < text.count, let found = try offset(of: part, in: text, from: from) else { return try value(-1) }
        let index: Int = start + Self.codePointCount(text[from..<found])
        return try value(index < end ? index : -1)
    }

    private func offset(of part: UnsafeRawBufferPointer, in text: UnsafeRawBufferPointer, from start: Int) throws(DocumentError)
        -> Int?
    {
        guard start <= text.count - part.count else { return nil }
        guard let first = part.first else { return start }
        for offset in start...text.count - part.count where text[offset] == first {
            try work.note(part.count)
            if areEqual(UnsafeRawBufferPointer(rebasing: text[offset..<offset + part.count]), part) { return offset }
        }
        return nil
    }

    /// `$replaceOne` and `$replaceAll`. The empty string is found before each character and at the end.
    func replace(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        func string(_ index: Int) throws(DocumentError) -> UnsafeRawBufferPointer? {
            let value = try operand(index, node, row)
            guard value.isNullOrMissing || value.textBytes != nil else { throw wrongType(node.op, "strings", value) }
            return value.textBytes
        }
        let (text, part, replacement) = (try string(0), try string(1), try string(2))
        guard let text, let part, let replacement else { return single.null }
        let start: Int = stack.byteCount
        defer { popStack(to: start) }
        var (copied, next): (Int, Int) = (0, 0)
        while let found = try offset(of: part, in: text, from: next) {
            try reserveStack(found - copied + replacement.count, from: start)
            stack.output.append(UnsafeRawBufferPointer(rebasing: text[copied..<found]))
            stack.output.append(replacement)
            copied = found + part.count
            if node.op == .replaceOne || copied == text.count { break }
            next = part.isEmpty ? Self.offset(of: 1, in: text, from: found) : copied
        }
        try push(UnsafeRawBufferPointer(rebasing: text[copied...]), from: start)
        return try textValue(UnsafeRawBufferPointer(rebasing: stack.bytes[start...]))
    }

    /// `$regexFind` and `$regexFindAll`. A match is `{match, idx, captures}`.
    func regexFind(_ node: Node, _ row: ValueBytes) throws(DocumentError) -> ValueBytes {
        let input = try operand(0, node, row)
        if input.isNullOrMissing { return node.op == .regexFind ? single.null : single.emptyArray }
        guard let text = input.textBytes else { throw wrongType(node.op, "a string as 'input'", input) }
        let (finder, start): (CapturingRegex, Int) = (finders[Int(node.first)], stack.byteCount)
        defer { popStack(to: start) }
        // `index` counts the code points before byte `counted`.
        var (next, counted, index, count): (Int, Int, Int, Int) = (0, 0, 0, 0)
        while let match = finder.find(in: text, from: next) {
            // A search may read to the end of the text, however short its match is.
            try work.note(text.count - next)
            let found: Int = match.baseAddress! - text.baseAddress!
            index += Self.codePointCount(text[counted..<found])
            counted = found
            try pushMatch(of: finder, in: text, at: index, from: start)
            if node.op == .regexFind { return try valueOfStack(from: start) }
            count += 1
            next = match.isEmpty ? Self.offset(of: 1, in: text, from: found) : found + match.count
            if next == text.count { break }
        }
        return node.op == .regexFind ? single.null : try arrayOfStack(from: start, count: count)
    }

    private func pushMatch(of finder: CapturingRegex, in text: UnsafeRawBufferPointer, at index: Int, from start: Int)
        throws(DocumentError)
    {
        func push(_ part: UnsafeRawBufferPointer?) throws(DocumentError) {
            try reserveStack(part?.count ?? 0, from: start)
            guard let part else { return stack.output.writeNil() }
            // `\C` matches one byte.
            let offset: Int = part.baseAddress! - text.baseAddress!
            if Self.splitsCharacter(offset..<offset + part.count, of: text) {
                throw failure(.regexFind, "has matched a part of a character")
            }
            stack.output.writeString(bytes: part)
        }
        try reserveStack(0, from: start)
        stack.output.writeMapHeader(3)
        stack.output.writeString("match")
        try push(finder.group(0))
        stack.output.writeString("idx")
        stack.output.writeInt(index)
        stack.output.writeString("captures")
        stack.output.writeArrayHeader(finder.groupCount)
        for group in 0..<finder.groupCount { try push(finder.group(group + 1)) }
    }
}
