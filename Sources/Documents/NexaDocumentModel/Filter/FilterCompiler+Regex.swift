// $regex with $options, and regular expressions as values.

import CRegex
import CSupport
import NexaSystem
import NexaWire

extension FilterCompiler {
    package static func isRegex(_ value: UnsafeRawBufferPointer) -> Bool {
        guard value.kind == .ext, case .regex = TypedValue(value) else { return false }
        return true
    }

    /// A value without an operator: a regular expression is matched, any other is compared.
    mutating func compileLiteral(_ path: FilterPath, _ operand: UnsafeRawBufferPointer, bindsKey: Bool) throws(DocumentError) {
        if FilterCompiler.isRegex(operand) { return try compileRegex(operand, options: nil, path, bindsKey: bindsKey) }
        try compileComparison(NEXA_FILTER_EQ, path, operand, bindsKey: bindsKey)
    }

    /// Refuses a regular expression as the next value, where it would be compared and not matched.
    func refuseRegex(_ name: UnsafeRawBufferPointer, _ path: FilterPath, _ reader: MessagePackReader) throws(DocumentError) {
        var reader = reader
        guard reader.nextKind == .ext, FilterCompiler.isRegex(try value(&reader)) else { return }
        throw refuse(name, at: path, "cannot take a regular expression: use '$not'")
    }

    mutating func compileRegex(
        _ pattern: UnsafeRawBufferPointer?, options: UnsafeRawBufferPointer?, _ path: FilterPath, bindsKey: Bool
    ) throws(DocumentError) {
        guard let pattern else { throw refuse("$options", at: path, "needs a '$regex' beside it") }
        var source = FilterCompiler.string(pattern)
        var letters = options == nil ? [] : options.flatMap { FilterCompiler.string($0) }
        if case .regex(let own, let ownLetters) = TypedValue(pattern) {
            guard ownLetters.isEmpty || options == nil else {
                throw refuse("$options", at: path, "cannot be given beside a regular expression that has options")
            }
            source = Array(own.utf8)
            if options == nil { letters = Array(ownLetters.utf8) }
        }
        guard let text = source else { throw refuse("$regex", at: path, "needs a pattern, a string") }
        guard let options = letters.flatMap({ PatternOptions($0) }) else {
            throw refuse("$options", at: path, "needs a string of the letters i, m, s and x")
        }
        guard text.count <= limits.patternByteCountMax else {
            throw refuse("$regex", at: path, "has a pattern of more than \(limits.patternByteCountMax) bytes")
        }
        guard program.regexes.count < limits.patternCountMax else {
            throw tooComplex("has more than \(limits.patternCountMax) patterns; one pattern can hold them all as 'a|b'")
        }
        let bare = options.contains(.extended) ? RegexPattern.withoutComments(text) : text
        let node = begin(NEXA_FILTER_REGEX, path)
        program.nodes[node].operand = UInt32(program.regexes.count)
        end(node)
        // An index has the times without their zone.
        let prefixCountMax: Int = noteZones(at: path) ? TimestampFormatter.byteCount : .max
        switch FilterRegex.compile(bare, options, limits, prefixCountMax: prefixCountMax) {
        case .success(let regex): program.regexes.append(regex)
        case .failure(let refusal):
            throw refuse("$regex", at: path, "has a bad pattern: \(printable(refusal.cause, characterCountMax: 200))")
        }
        if bindsKey, path.isKey, let prefix = program.regexes.last?.prefix {
            keyRange.require(atLeast: prefix)
            if let end: [UInt8] = prefixSuccessor(prefix) { keyRange.require(below: end) }
        }
    }

    private func refuse(_ op: StaticString, at path: FilterPath, _ why: String) -> DocumentError {
        refuse(UnsafeRawBufferPointer(start: op.utf8Start, count: op.utf8CodeUnitCount), at: path, why)
    }
}

/// A compiled expression, freed with the last reference to it.
package final class FilterRegex {
    let expression: UnsafeMutableRawPointer
    /// The text with which every match begins; nil where the pattern does not show it.
    package let prefix: [UInt8]?
    /// The pattern is `^` and that text, so every text that begins with it matches.
    package let isPrefixOnly: Bool

    struct Refusal: Error { let cause: String }

    private init(_ expression: UnsafeMutableRawPointer, _ pattern: [UInt8], _ options: PatternOptions, _ prefixCountMax: Int) {
        self.expression = expression
        prefix = RegexPattern.anchoredPrefix(pattern, options).map { Array($0.prefix(prefixCountMax)) }
        isPrefixOnly = prefix?.count == pattern.count - 1
    }

    deinit { nexa_regex_free(expression) }

    static func compile(_ pattern: [UInt8], _ options: PatternOptions, _ limits: FilterLimits, prefixCountMax: Int = .max)
        -> Result<FilterRegex, Refusal>
    {
        var error = [UInt8](repeating: 0, count: 300)
        let expression = pattern.withUnsafeBytes { pattern in
            error.withUnsafeMutableBytes { error in
                nexa_regex_compile(
                    pattern.baseAddress?.assumingMemoryBound(to: CChar.self), pattern.count, options.compilerOptions,
                    limits.patternMemoryMax,
                    limits.patternInstructionCountMax,
                    error.baseAddress!.assumingMemoryBound(to: CChar.self), error.count)
            }
        }
        if let expression { return .success(FilterRegex(expression, pattern, options, prefixCountMax)) }
        return .failure(Refusal(cause: String(decoding: error.prefix { $0 != 0 }, as: UTF8.self)))
    }
}
