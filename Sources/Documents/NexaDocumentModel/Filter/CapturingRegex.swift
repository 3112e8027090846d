import CRegex

/// A pattern with the syntax, options and limits of `$regex` that also reports where it matches.
/// It keeps the last match, so it is confined to one thread at a time.
package final class CapturingRegex {
    package struct Refusal: Error { package let cause: String }

    /// RE2 copies the positions of all groups for each thread of its automaton.
    private static let groupCountMax: Int = 100

    private let expression: UnsafeMutableRawPointer
    private var spans: [nexa_regex_span]
    /// An estimate from above of the memory of the program and of the states that it may cache.
    package let byteCount: Int

    /// `options` is made of the letters of `$options`.
    package init(_ pattern: UnsafeRawBufferPointer, options letters: UnsafeRawBufferPointer) throws(Refusal) {
        let limits = FilterLimits()
        guard let options = PatternOptions(Array(letters)) else {
            throw Refusal(cause: "its options are not among i, m, s and x")
        }
        guard pattern.count <= limits.patternByteCountMax else {
            throw Refusal(cause: "more than \(limits.patternByteCountMax) bytes")
        }
        let bare: [UInt8] = options.contains(.extended) ? RegexPattern.withoutComments(Array(pattern)) : Array(pattern)
        var error = [CChar](repeating: 0, count: 300)
        let compiled = nexa_regex_compile(
            bare.map { CChar(truncatingIfNeeded: $0) } + [0], bare.count, options.compilerOptions | NEXA_REGEX_CAPTURE.rawValue,
            limits.patternMemoryMax, limits.patternInstructionCountMax, &error, 300)
        guard let compiled else {
            throw Refusal(cause: String(decoding: error.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self))
        }
        let (groupCount, size): (Int, Int) = (nexa_regex_group_count(compiled), nexa_regex_size(compiled))
        guard groupCount <= Self.groupCountMax else {
            nexa_regex_free(compiled)
            throw Refusal(cause: "more than \(Self.groupCountMax) capturing groups")
        }
        expression = compiled
        spans = [nexa_regex_span](repeating: nexa_regex_span(), count: 1 + groupCount)
        byteCount = min(1024 * size * size, limits.patternMemoryMax) + 32 * size * spans.count
    }

    deinit { nexa_regex_free(expression) }

    package var groupCount: Int { spans.count - 1 }

    /// The first match that begins at or after byte `offset`, as a part of `text`, which has an address.
    package func find(in text: UnsafeRawBufferPointer, from offset: Int) -> UnsafeRawBufferPointer? {
        let start: UnsafePointer<UInt8> = text.baseAddress!.assumingMemoryBound(to: UInt8.self)
        let count: Int = spans.count
        return nexa_regex_find(expression, start, text.count, offset, &spans, count) ? group(0) : nil
    }

    /// What a group, counted from 1, has captured in the last match; nil if it took no part in it.
    package func group(_ number: Int) -> UnsafeRawBufferPointer? {
        spans[number].start.map { UnsafeRawBufferPointer(start: $0, count: spans[number].len) }
    }
}
