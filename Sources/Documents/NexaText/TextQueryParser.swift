// The query syntax, which is MongoDB's with prefixes added.
//
//     query  = { clause }
//     clause = [ "-" ] ( '"' text [ '"' ] | chunk [ "*" ] )
//
// A chunk runs to the next white space or quote and may hold several words. A hyphen negates only
// at the start of a clause, so `e-mail` is two words, and `-e-mail` excludes them as a phrase. A
// phrase without its closing quote runs to the end. A star counts only directly after a chunk's
// last word. A compound such as `invoice.pdf` is searched as a whole.

/// The clauses of a query as terms.
struct ParsedTextQuery {
    struct Phrase: Equatable {
        /// One term for each position. That of a stop word ends in a zero byte.
        var words: [[UInt8]]
        var isExcluded: Bool
    }

    /// What the clauses say of one term.
    struct Entry {
        var term: TextQuery.Term
        var isScored = false
        /// It occurs outside a phrase.
        var isWord = false
        var isExcluded = false
    }

    /// Sorted and distinct. The stems of prefixes and all words of phrases have one too.
    var entries: [Entry] = []
    var prefixes: [TextQuery.Prefix] = []
    var excludedPrefixes: [TextQuery.Prefix] = []
    var phrases: [Phrase] = []

    /// The position at which the term's entry is or belongs.
    func place(of term: [UInt8]) -> Int {
        var (low, high) = (0, entries.count)
        while low < high {
            let middle = (low + high) / 2
            if entries[middle].term.bytes.lexicographicallyPrecedes(term) { low = middle + 1 } else { high = middle }
        }
        return low
    }

    mutating func add(_ term: [UInt8], _ change: (inout Entry) -> Void = { _ in }) {
        if entries.isEmpty { entries.reserveCapacity(8) }
        let place = place(of: term)
        if place == entries.count || entries[place].term.bytes != term {
            entries.insert(Entry(term: TextQuery.Term(bytes: term, isRequired: false)), at: place)
        }
        change(&entries[place])
    }
}

struct TextQueryParser {
    private struct Token {
        var term: [UInt8]
        var range: Range<Int>
        var kind: TextToken.Kind
        /// A later word of a compound: it only takes its position in a phrase.
        var isInCompound: Bool
    }

    private let analyzer: TextAnalyzer
    private let requiresAll: Bool
    private var query = ParsedTextQuery()

    static func parse(
        _ text: UnsafeRawBufferPointer, analyzer: TextAnalyzer, match: TextQuery.Match
    ) throws(TextError) -> ParsedTextQuery {
        guard text.count <= TextQuery.byteCountMax else {
            throw TextError("The text query has \(text.count) bytes; the limit is \(TextQuery.byteCountMax)")
        }
        var parser = TextQueryParser(analyzer: analyzer, requiresAll: match == .all)
        var index = 0
        while index < text.count {
            let space = spaceLength(text, at: index)
            if space > 0 {
                index += space
            } else {
                index = try parser.readClause(text, at: index)
            }
        }
        try parser.checkLimits()
        return parser.query
    }

    private init(analyzer: TextAnalyzer, requiresAll: Bool) {
        self.analyzer = analyzer
        self.requiresAll = requiresAll
    }

    /// Returns the offset after the clause.
    private mutating func readClause(_ text: UnsafeRawBufferPointer, at offset: Int) throws(TextError) -> Int {
        let isExcluded = text[offset] == UInt8(ascii: "-")
        var start = offset + (isExcluded ? 1 : 0)
        let opening = Self.quoteLength(text, at: start)
        start += opening
        var end = start
        while end < text.count, Self.quoteLength(text, at: end) == 0, opening > 0 || Self.spaceLength(text, at: end) == 0 {
            end += 1
        }
        let body = UnsafeRawBufferPointer(rebasing: text[start..<end])
        guard opening > 0 else {
            try addChunk(body, isExcluded: isExcluded)
            return end
        }
        addPhrase(tokens(of: body), isExcluded: isExcluded)
        return end + Self.quoteLength(text, at: end)
    }

    /// One token for each position. A run of n-grams gives its bigrams and then its last unigram.
    /// A compound takes the place of its first word.
    private func tokens(of text: UnsafeRawBufferPointer) -> [Token] {
        var tokens: [Token] = []
        tokens.reserveCapacity(4)
        var compoundEnd = 0
        analyzer.forEachToken(in: text) {
            if $0.kind == .bigram || $0.kind == .compound { tokens.removeLast() }
            tokens.append(
                Token(term: [UInt8]($0.term), range: $0.range, kind: $0.kind, isInCompound: $0.range.lowerBound < compoundEnd))
            if $0.kind == .compound { compoundEnd = $0.range.upperBound }
        }
        return tokens
    }

    /// The terms to look up: no stop words, and nothing that a bigram or a compound already covers.
    private func indexedTerms(of tokens: [Token]) -> [[UInt8]] {
        tokens.indices.filter {
            tokens[$0].kind != .stopWord && !tokens[$0].isInCompound
                && ($0 == 0 || tokens[$0].kind == .bigram || tokens[$0 - 1].kind != .bigram)
        }
        .map { tokens[$0].term }
    }

    private mutating func addChunk(_ text: UnsafeRawBufferPointer, isExcluded: Bool) throws(TextError) {
        var tokens = tokens(of: text)
        // N-grams already match inside words, so a star adds nothing to them.
        if let last = tokens.lastIndex(where: { !$0.isInCompound }), tokens[last].kind != .unigram,
            text[tokens[last].range.upperBound...].first == UInt8(ascii: "*")
        {
            guard !isExcluded || last == 0 else {
                throw TextError("An excluded prefix must be a single word, as in -data*")
            }
            addPrefix(UnsafeRawBufferPointer(rebasing: text[tokens[last].range]), isExcluded: isExcluded)
            tokens.removeSubrange(last...)
            try checkLimits()
        }
        if isExcluded {
            // Without quotes, a stop word is ignored after a minus too.
            if tokens.count > 1 || tokens.first?.kind != .stopWord { addPhrase(tokens, isExcluded: true) }
            return
        }
        for term in indexedTerms(of: tokens) {
            query.add(term) { [requiresAll] in
                ($0.isScored, $0.isWord, $0.term.isRequired) = (true, true, requiresAll || $0.term.isRequired)
            }
        }
    }

    private mutating func addPhrase(_ tokens: [Token], isExcluded: Bool) {
        let terms = indexedTerms(of: tokens)
        let isOneTerm = terms.count == 1 && !tokens.contains { $0.kind == .stopWord && !$0.isInCompound }
        if isExcluded {
            if isOneTerm { query.add(terms[0]) { $0.isExcluded = true } }
        } else {
            for term in terms {
                query.add(term) { ($0.isScored, $0.isWord, $0.term.isRequired) = (true, $0.isWord || isOneTerm, true) }
            }
        }
        guard !isOneTerm, !tokens.isEmpty else { return }
        if !isExcluded, query.entries.allSatisfy({ $0.term.phrasePositions == 0 }) {
            for (position, token) in tokens.enumerated() where token.kind != .stopWord {
                query.add(token.term) { $0.term.phrasePositions |= 1 << (position % 8) }
            }
        }
        let phrase = ParsedTextQuery.Phrase(
            words: tokens.map { $0.kind == .stopWord ? $0.term + [0] : $0.term }, isExcluded: isExcluded)
        for word in phrase.words { query.add(word) }
        if !query.phrases.contains(phrase) { query.phrases.append(phrase) }
    }

    private mutating func addPrefix(_ word: UnsafeRawBufferPointer, isExcluded: Bool) {
        let bytes = analyzer.folded(word)
        let known = isExcluded ? query.excludedPrefixes : query.prefixes
        guard !bytes.isEmpty, !known.contains(where: { $0.bytes == bytes }) else { return }
        let stems = analyzer.stems(completing: word, folded: bytes)
        for stem in stems { query.add(stem) }
        let prefix = TextQuery.Prefix(bytes: bytes, stems: stems, isRequired: requiresAll && !isExcluded)
        if isExcluded { query.excludedPrefixes.append(prefix) } else { query.prefixes.append(prefix) }
    }

    private func checkLimits() throws(TextError) {
        let termCount = query.entries.count(where: \.isScored) + query.entries.count(where: \.isExcluded)
        guard termCount <= TextQuery.termCountMax else {
            throw TextError("The text query has more than \(TextQuery.termCountMax) distinct terms")
        }
        guard query.prefixes.count + query.excludedPrefixes.count <= TextQuery.prefixCountMax else {
            throw TextError("The text query has more than \(TextQuery.prefixCountMax) prefixes")
        }
        guard query.phrases.reduce(0, { $0 + $1.words.count }) <= TextQuery.phraseWordCountMax else {
            throw TextError("The phrases of the text query have more than \(TextQuery.phraseWordCountMax) words")
        }
    }

    /// The bytes of the ASCII white space, no-break space or ideographic space at `index`, or 0.
    private static func spaceLength(_ text: UnsafeRawBufferPointer, at index: Int) -> Int {
        switch text[index] {
        case ...0x20: 1
        case 0xC2: text[index...].starts(with: "\u{A0}".utf8) ? 2 : 0
        case 0xE3: text[index...].starts(with: "\u{3000}".utf8) ? 3 : 0
        default: 0
        }
    }

    /// The bytes of the quote at `index`, or 0. Phone keyboards type typographic quotes. A quote
    /// between Hebrew letters is part of an acronym.
    private static func quoteLength(_ text: UnsafeRawBufferPointer, at index: Int) -> Int {
        guard index < text.count else { return 0 }
        switch text[index] {
        case UInt8(ascii: "\""):
            return index >= 2 && index + 1 < text.count && text[index - 2] == 0xD7 && text[index + 1] == 0xD7 ? 0 : 1
        case 0xE2: return ["“", "”", "„"].contains { text[index...].starts(with: $0.utf8) } ? 3 : 0
        default: return 0
        }
    }
}
