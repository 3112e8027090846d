// Detects that a library upgrade has changed the analyzer.
//
// The Unicode data is identified by its version. libstemmer has no version at run time, so the
// fingerprint hashes what it does to a fixed sample: roots in each script, joined to the endings of
// the language's stop words and to common suffixes. A change to a rule that the sample does not
// reach goes unnoticed, so extend the sample when the packages move to a new release of Snowball.

import CText
import Synchronization

extension TextAnalyzer {
    /// Stored with an index. If it differs from the stored one, the index must be rebuilt. It is
    /// equal on all platforms. The first call for a language takes a few milliseconds.
    package var fingerprint: UInt64 {
        if let known = Self.fingerprints.withLock({ $0[language] }) { return known }
        var hash: UInt64 = 0xCBF2_9CE4_8422_2325  // FNV-1a
        func add(_ bytes: some Sequence<UInt8>) {
            for byte in bytes { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01B3 }
            hash = hash &* 0x100_0000_01B3
        }
        add(String(cString: nexa_text_unicode_version()).utf8)
        sample.withUnsafeBytes { text in
            forEachToken(in: text) { if $0.kind != .stopWord { add($0.term) } }
        }
        Self.fingerprints.withLock { [hash] in $0[language] = hash }
        return hash
    }

    private static let fingerprints = Mutex<[TextLanguage: UInt64]>([:])

    private var sample: [UInt8] {
        let space = UInt8(ascii: " ")
        let stopWords = String(cString: nexa_text_stop_words(number)).utf8.split(separator: space)
        var text = [UInt8](Self.words.utf8)
        for (roots, suffixes) in Self.scripts {
            for root in roots.utf8.split(separator: space) {
                for ending in suffixes.utf8.split(separator: space) + stopWords.prefix(100) {
                    text.append(space)
                    text += root
                    text += ending
                }
            }
        }
        return text
    }

    private static let words = """
        added biologist emergency evening generously lateral organic pasted skies university Straße İstanbul ǅ ﬁn \
        Ｆｕｌｌ ｶﾞ 東京都 한국어 ภาษาไทย l'avion don’t 3.14 mempermainkan bhfuinneog
        """

    private static let scripts: [(roots: String, suffixes: String)] = [
        (
            "nation kabel organis",
            """
            a e i o s y ed en er es et ar as os em ing ly ers ene erne ets ens ern ness ment ation ations ational ize \
            ity ive ful able ogist ement euse aux ée és ait ière ité ación acion amente ando ção ções azione ità ung \
            heit lich erin erinnen ig heden tje lijk ssa stä lle nsa ban ből nak okat lar ları ında ului ilor ție ţie \
            arekin etik kan nya acht ams iuose ovima ama
            """
        ),
        ("работ красив", "а ы ого ами ать ая ость ейший ившись ёт ом има"),
        ("ανθρωπ", "ος ους ων ικός ότητα ίζω"), ("كتاب الكتاب", "ة ات ون ها هم ان"), ("գրք", "եր երի ում ով ություն"),
        ("किताब", "ें ों ी ता हरू लाई को"), ("புத்தக", "ம் ங்கள் த்தில் த்தை"), ("קינד", "ער ן עלע ונג"),
    ]
}
