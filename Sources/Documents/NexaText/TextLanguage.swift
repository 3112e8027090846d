/// The language of a text index, which selects its stemmer and stop words.
///
/// The raw value is stored in the catalog and is the name of the Snowball algorithm.
package enum TextLanguage: String, Sendable, CaseIterable {
    /// No stemming and no stop words.
    case none
    case arabic, armenian, basque, catalan, danish, dutch, english, finnish, french, german, greek, hindi, hungarian
    case indonesian, irish, italian, lithuanian, nepali, norwegian, portuguese, romanian, russian, serbian, spanish
    case swedish, tamil, turkish, yiddish

    /// Accepts a name or an ISO 639-1 code, in any case. Chinese, Japanese, Korean and Thai are
    /// `none`: their scripts are indexed as n-grams in every language.
    package init?(name: String) {
        let name = name.lowercased()
        guard let language = TextLanguage(rawValue: name) ?? Self.aliases[name] else { return nil }
        self = language
    }

    /// As `init(name:)`, with an error that lists the languages.
    package static func named(_ name: String) throws(TextError) -> TextLanguage {
        if let language = TextLanguage(name: name) { return language }
        let names = allCases.map(\.rawValue).joined(separator: ", ")
        throw TextError("Unknown text language '\(String(name.unicodeScalars.prefix(40)))'; the languages are \(names)")
    }

    private static let aliases: [String: TextLanguage] = [
        "ar": .arabic, "hy": .armenian, "eu": .basque, "ca": .catalan, "da": .danish, "nl": .dutch, "en": .english,
        "fi": .finnish, "fr": .french, "de": .german, "el": .greek, "hi": .hindi, "hu": .hungarian, "id": .indonesian,
        "ga": .irish, "it": .italian, "lt": .lithuanian, "ne": .nepali, "nb": .norwegian, "no": .norwegian,
        "pt": .portuguese, "ro": .romanian, "ru": .russian, "sr": .serbian, "es": .spanish, "sv": .swedish, "ta": .tamil,
        "tr": .turkish, "yi": .yiddish, "chinese": .none, "zh": .none, "japanese": .none, "ja": .none, "korean": .none,
        "ko": .none, "thai": .none, "th": .none,
    ]
}
