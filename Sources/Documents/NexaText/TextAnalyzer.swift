// Turns text into terms. nexa_text.h states the rules.

import CText

/// A word or n-gram of a text.
package struct TextToken {
    package enum Kind: Sendable {
        case word
        /// Takes a position and counts in phrases, but is not indexed.
        case stopWord
        /// One character of a script without spaces.
        case unigram
        /// Two adjacent characters of such a script. It follows the unigram of the first and has
        /// the same position.
        case bigram
        /// Words that full stops join, such as `invoice.pdf`. It follows the first of them and has
        /// the same position.
        case compound
    }

    /// UTF-8 without control characters, 1 to `TextAnalyzer.termByteCountMax` bytes. Borrowed:
    /// valid only during the call that receives the token.
    package let term: UnsafeRawBufferPointer
    /// Byte offsets in the text.
    package let range: Range<Int>
    package let position: Int
    package let kind: Kind

    init(_ token: nexa_text_token) {
        term = UnsafeRawBufferPointer(start: token.term, count: Int(token.len))
        range = token.start..<token.end
        position = Int(token.position)
        kind =
            switch token.kind {
            case NEXA_TEXT_STOP_WORD: .stopWord
            case NEXA_TEXT_UNIGRAM: .unigram
            case NEXA_TEXT_BIGRAM: .bigram
            case NEXA_TEXT_COMPOUND: .compound
            default: .word
            }
    }
}

/// The analyzer of one language. Any thread may use it: stemmers and caches are thread-local.
package struct TextAnalyzer: Sendable, Equatable {
    /// An index keeps the version that created it. A change to any term needs a new one.
    package enum Version: Int, Sendable {
        /// `invoice.pdf` is one word.
        case joinsCompounds = 1
        /// `invoice.pdf` is two words and a compound.
        case splitsCompounds = 2

        package static var latest: Version { .splitsCompounds }
    }

    package static let termByteCountMax = Int(NEXA_TEXT_TERM_MAX)

    package let language: TextLanguage
    package let version: Version
    /// The language's number in the C library. It is not stored.
    let number: UInt32

    /// `number` with the flags of the version, for the functions that tokenize.
    var tokenizer: UInt32 { version == .joinsCompounds ? number : number | NEXA_TEXT_SPLITS_COMPOUNDS }

    package init(_ language: TextLanguage, version: Version = .latest) {
        self.language = language
        self.version = version
        number = nexa_text_language(language.rawValue)
        precondition(number != UInt32.max, "the C library lacks a language")
    }

    /// Calls `body` for each token in order. `isPlain` turns off the ASCII fast path and the cache,
    /// so that tests can compare them with the general path.
    package func forEachToken(in text: UnsafeRawBufferPointer, isPlain: Bool = false, _ body: (TextToken) -> Void) {
        withoutActuallyEscaping(body) { body in
            var body = body
            _ = withUnsafeMutablePointer(to: &body) { context in
                nexa_text_tokenize(tokenizer, text.baseAddress, text.count, isPlain, context) { context, token in
                    context!.assumingMemoryBound(to: ((TextToken) -> Void).self).pointee(TextToken(token!.pointee))
                    return false
                }
            }
        }
    }

    /// A word in normal form without case or accents, neither stemmed nor dropped as a stop word.
    func folded(_ word: UnsafeRawBufferPointer) -> [UInt8] {
        [UInt8](unsafeUninitializedCapacity: Self.termByteCountMax) { buffer, count in
            count = nexa_text_fold(number, word.baseAddress, word.count, buffer.baseAddress)
        }
    }
}
