// Prefix queries over an index of stems.
//
// A prefix that ends inside a suffix is longer than the stem: `runni*` should find "running", whose
// term is `run`. Indexing each word a second time as written would enlarge every index for the sake
// of a few queries. Instead the prefix is completed with likely endings, and each completion is
// stemmed. As with any stemmed query, the other forms of the word match too ("runs").

extension TextAnalyzer {
    /// The stems of `word` and its completions that do not begin with `folded`, in bytewise order.
    func stems(completing word: UnsafeRawBufferPointer, folded: [UInt8]) -> [[UInt8]] {
        guard language != .none else { return [] }
        var text = [UInt8](word)
        // A stemmer would reduce the completions of a shorter prefix to unrelated short words.
        if String(decoding: folded, as: UTF8.self).unicodeScalars.count > 3 {
            for ending in Self.completions[language] ?? [] {
                text.append(UInt8(ascii: " "))
                text += word
                text += ending
            }
        }
        var stems: Set<[UInt8]> = []
        // The prefix of a compound must not cover the compound's words.
        let whole = TextAnalyzer(language, version: .joinsCompounds)
        text.withUnsafeBytes { text in
            whole.forEachToken(in: text) {
                if $0.kind == .word, !$0.term.starts(with: folded) { stems.insert([UInt8]($0.term)) }
            }
        }
        return stems.sorted { $0.lexicographicallyPrecedes($1) }
    }

    /// Every proper tail of each language's long suffixes. The prefix alone covers short ones.
    private static let completions: [TextLanguage: Set<[UInt8]>] = suffixes.mapValues { list in
        Set(
            list.split(separator: " ").flatMap { suffix in
                (1..<suffix.count).map { [UInt8](suffix.dropFirst($0).utf8) }
            })
    }

    private static let suffixes: [TextLanguage: String] = [
        .english: "ning ted ies ational ization fulness ously ively ement ance ence able ibility icate alism ator ical ent ant",
        .danish: "erne ende heder", .dutch: "heden heid ende ing lijk baar",
        .french: "ement ation ateur atrice ance ence able isme iste euse ité aient ions ière ièrement èrent",
        .german: "ungen heit keit lich isch end ern", .italian: "amente azione atore amento abile ista ando endo ità",
        .norwegian: "ene ende heter", .portuguese: "amente ação ações amento ador idade ista ável ando endo",
        .romanian: "ului ilor elor itate", .russian: "ого ему ыми ами ость ться ать ение",
        .spanish: "amente ación aciones amiento ador idad ista able ando iendo ías", .swedish: "arna erna orna ande heter",
    ]
}
