// A parsed text query, bound to the schema of an index.
//
// A document matches if and only if
//
//   1. it has at least one of `terms` or a term that one of `prefixes` covers,
//   2. it has every term and prefix that `isRequired`,
//   3. it has none of `excludedTerms` and no term that `excludedPrefixes` covers, and
//   4. it has every required phrase and no excluded phrase.
//
// Posting lists decide 1 to 3. Only the document decides 4; `matches` decides all four.

import CText

/// Immutable, so threads may share it.
package final class TextQuery: Sendable {
    package static let byteCountMax = 8192
    /// Distinct terms, excluded ones included.
    package static let termCountMax = 256
    package static let prefixCountMax = Int(NEXA_TEXT_PREFIXES_MAX)
    /// Words of all phrases together, stop words included.
    package static let phraseWordCountMax = Int(NEXA_TEXT_PHRASE_WORDS_MAX)

    package enum Match: String, Sendable {
        case any, all
    }

    package struct Term: Sendable, Equatable {
        package let bytes: [UInt8]
        /// Part of a required phrase, or the query has `match: all`.
        package var isRequired: Bool
        /// Bit `i` is set if the first required phrase has the term at a position that is `i`
        /// modulo 8.
        package var phrasePositions: UInt8 = 0
    }

    /// `pre*`. It covers the terms that begin with `bytes`, and `stems`.
    package struct Prefix: Sendable, Equatable {
        /// Not empty.
        package let bytes: [UInt8]
        /// Stems of words with this prefix that do not begin with it themselves, such as `run` for
        /// `runni*`. Sorted and distinct.
        package let stems: [[UInt8]]
        package let isRequired: Bool

        package func covers(_ term: some Collection<UInt8>) -> Bool {
            term.starts(with: bytes) || stems.contains { $0.elementsEqual(term) }
        }
    }

    package let schema: TextSchema
    /// The terms that score: those of words and of required phrases. Sorted and distinct.
    package let terms: [Term]
    package let prefixes: [Prefix]
    package let excludedTerms: [[UInt8]]
    package let excludedPrefixes: [Prefix]
    /// Whether a candidate from the posting lists must still pass `matches`.
    package let hasPhrases: Bool
    let matcher: TextMatcher

    /// True for a query of only stop words, punctuation or exclusions.
    package var matchesNothing: Bool { terms.isEmpty && prefixes.isEmpty }

    /// An estimate of its memory, from above.
    package var byteCount: Int { 2048 + 512 * Int(matcher.compiled.pointee.entry_count) }

    /// Parses UTF-8 `text`. Unbalanced quotes and stray signs are not errors.
    package init(_ text: UnsafeRawBufferPointer, schema: TextSchema, match: Match = .any) throws(TextError) {
        let parsed = try TextQueryParser.parse(text, analyzer: schema.analyzer, match: match)
        self.schema = schema
        terms = parsed.entries.filter(\.isScored).map(\.term)
        prefixes = parsed.prefixes
        excludedTerms = parsed.entries.filter(\.isExcluded).map(\.term.bytes)
        excludedPrefixes = parsed.excludedPrefixes
        hasPhrases = !parsed.phrases.isEmpty
        matcher = TextMatcher(parsed)
    }

    package convenience init(_ text: String, schema: TextSchema, match: Match = .any) throws(TextError) {
        let bytes = UnsafeMutableRawBufferPointer.allocate(byteCount: text.utf8.count, alignment: 1)
        defer { bytes.deallocate() }
        bytes.copyBytes(from: text.utf8)
        try self.init(UnsafeRawBufferPointer(bytes), schema: schema, match: match)
    }

    /// Whether the MessagePack map `document` matches. It analyzes the indexed fields at most once
    /// and does not allocate.
    package func matches(_ document: UnsafeRawBufferPointer) -> Bool {
        guard !matchesNothing else { return false }
        var state = nexa_text_match()
        state.matcher = UnsafePointer(matcher.compiled)
        state.language = schema.analyzer.tokenizer
        return withUnsafeMutablePointer(to: &state) { state in
            for index in schema.fields.indices where !state.pointee.is_decided {
                schema.forEachValue(ofField: index, in: document, state) { context, value, count in
                    guard let text = stringBytes(value, count) else { return false }
                    return nexa_text_match_add(
                        context!.assumingMemoryBound(to: nexa_text_match.self), text.baseAddress, text.count)
                }
            }
            return nexa_text_match_result(state)
        }
    }
}
