import NexaTestKit
import NexaText
import Testing

@Suite struct AnalyzerTests {
    @Test(arguments: [
        // The example of UAX #29, figure 1.
        ("The quick (“brown”) fox can’t jump 32.3 feet, right?", "the quick brown fox can't jump 32.3 feet right"),
        ("e-mail a:b example.com end. Next", "e mail a b example example.com com end next"),
        ("1,000.5 1,a a,b a.1 3a a3 1..2 'x'", "1,000.5 1 a a b a 1 3a a3 1 2 x"),
        ("snake_case _x ___ a_.b", "snake snake_case case _x a_ b"), ("_a__1_ b‿c.d", "_a _a__1_ 1_ b b‿c.d c d"),
        ("soft\u{AD}ware zero\u{200B}width a.\u{301}b", "software zero width a a.b b"),
        ("צה\"ל צה״ל a\"b", "צה\"ל צה\"ל a b"),
        ("sales.team@example.com v1.2.tar．gz.", "sales sales.team team example example.com com v1.2 tar tar.gz gz"),
        ("H₂O Acme™ 🙂 $5", "h2o acme 5"),
    ])
    func segmentsWords(text: String, expected: String) { #expect(terms(text) == expected) }

    @Test(arguments: [
        ("Ｆｕｌｌ ﬁn Straße ΟΔΌΣ οδός", "full fin strasse οδοσ οδοσ"),
        ("Café Cafe\u{301} Łódź Ærø Việt İI", "cafe cafe lodz aero viet ii"),
        ("ёж мой мои Київ", "еж мой мои київ"),
        ("كَتَبَ שָׁלוֹם", "كتب שלום"),
        ("कुल कल काल", "कुल कल काल"),
        ("か が か\u{3099} ｶﾞ ไ ม่ ⼈", "か が が ガ ไ ม่ 人"),
        ("\u{1112}\u{1161}\u{11AB}", "한"),
    ])
    func foldsCaseAndAccentsButKeepsSpelling(text: String, expected: String) { #expect(bytes(terms(text)) == bytes(expected)) }

    /// The stems follow from the algorithms' descriptions at snowballstem.org.
    @Test(arguments: [
        (TextLanguage.english, "The ponies were running to John’s résumés", "poni run john resum"),
        (.none, "The ponies", "the ponies"),
        (.german, "die Häuser daß dass", "haus"),
        (.french, "l'avion mangée mangee", "avion mang mang"),
        (.spanish, "la información informacion informaciones", "inform inform inform"),
        (.russian, "и книги книга", "книг книг"),
        (.turkish, "KİTAPLAR ve kitaplar", "kitap kitap"),
    ])
    func stemsAndDropsStopWords(language: TextLanguage, text: String, expected: String) {
        #expect(terms(text, language) == expected)
    }

    /// The words of each group, between commas, have one term.
    @Test(arguments: [
        (TextLanguage.french, "université universite universités, sécurité securite, première premiere premiers"),
        (.french, "aimées aimees aimer aimé, envoyé envoyer, vérifiés verifier, maïs mais, sûr sur"),
        (.spanish, "economía economia economías, tecnología tecnologia, comió comio comer comía, té te"),
        (.spanish, "necesario necesaria, canción cancion canciones"),
        (.italian, "qualità qualita, città citta, libero libera, faro fari"),
        (.portuguese, "informação informacao informações, experiência experiencias, nó no"),
        (.catalan, "informació informacio informacions"), (.greek, "προϊόν προιον"), (.russian, "ёлка елки"),
        (.german, "Müller mueller muller, Häuser haeuser Haus, Größe groesse, Bauer Bauern, ändern aendern"),
    ])
    func joinsSpellingsAndInflections(language: TextLanguage, groups: String) {
        for group in groups.split(separator: ",") {
            let found = terms(String(group), language).split(separator: " ")
            #expect(found.count == group.split(separator: " ").count && Set(found).count == 1, "\(group): \(found)")
        }
    }

    @Test(arguments: [TextLanguage.catalan, .dutch, .english, .french, .german, .italian, .portuguese, .spanish])
    func accentsNeverChangeATerm(language: TextLanguage) {
        var generator = SeededGenerator(seed: 31)
        let pieces = [
            "a", "á", "ã", "e", "é", "è", "i", "í", "ï", "o", "ó", "ü", "ç", "ñ", "r", "s", "t", "it", "cion", " ", " ",
        ]
        let text = (0..<3000).map { _ in pieces.randomElement(using: &generator)! }.joined()
        let plain = Dictionary(uniqueKeysWithValues: zip("áãéèíïóüçñ", "aaeeiioucn"))
        for word in text.split(separator: " ") {
            #expect(terms(String(word), language) == terms(String(word.map { plain[$0] ?? $0 }), language), "\(word)")
        }
    }

    @Test func comparesStopWordsWithoutAccents() {
        #expect(terms("où ou été ete", .french) + terms("sí si también tambien", .spanish) + terms("für fuer", .german) == "")
        #expect(terms("får for", .swedish) == "far for")
    }

    @Test func givesUnigramsAndBigramsWithOffsetsAndPositions() {
        let expected: [(String, Range<Int>, Int, TextToken.Kind)] = [
            ("the", 0..<3, 0, .stopWord), ("東", 4..<7, 1, .unigram), ("東京", 4..<10, 1, .bigram), ("京", 7..<10, 2, .unigram),
            ("tower", 10..<16, 3, .word), ("都", 19..<22, 4, .unigram),
        ]
        #expect(
            tokens(bytes("The 東京Towers。都"), .english)
                == expected.map { Token(term: bytes($0), range: $1, position: $2, kind: $3) })
        #expect(terms("น้ำดี 한국") == "น้ น้\u{E4D}า \u{E4D}า \u{E4D}าดี ดี 한 한국 국")
    }

    @Test func givesACompoundAtThePositionOfItsFirstWord() {
        let expected: [(String, Range<Int>, Int, TextToken.Kind)] = [
            ("the", 0..<3, 0, .stopWord), ("the.cats.x", 0..<10, 0, .compound), ("cat", 4..<8, 1, .word), ("x", 9..<10, 2, .word),
            ("y", 11..<12, 3, .word),
        ]
        #expect(
            tokens(bytes("The.cats.x y"), .english) == expected.map { Token(term: bytes($0), range: $1, position: $2, kind: $3) })
    }

    @Test func theFirstVersionKeepsACompoundAsOneWord() {
        var found: [String] = []
        bytes("see invoice.pdf").withUnsafeBytes { text in
            TextAnalyzer(.none, version: .joinsCompounds).forEachToken(in: text) { found.append(string($0.term)) }
        }
        #expect(found == ["see", "invoice.pdf"])
    }

    @Test func invalidUTF8SeparatesWords() {
        let text: [UInt8] = [0x61, 0xFF, 0x62, 0xC0, 0x80, 0x63, 0xED, 0xA0, 0x80, 0x64, 0x00, 0x65, 0xE2, 0x82]
        #expect(tokens(text).map { string($0.term) } == ["a", "b", "c", "d", "e"])
    }

    @Test func cutsHugeWordsAtACharacterBoundary() {
        let long = tokens(bytes(String(repeating: "X", count: 100_000) + "ing"), .english)
        #expect(long == [Token(term: bytes(String(repeating: "x", count: 128)), range: 0..<100_003, position: 0, kind: .word)])
        #expect(terms("a" + String(repeating: "ж", count: 1000)) == "a" + String(repeating: "ж", count: 63))
        #expect(terms("e" + String(repeating: "\u{301}", count: 10_000)) == "e")
        // U+FDFA has the longest compatibility decomposition.
        #expect(terms(String(repeating: "\u{FDFA}", count: 1000)).utf8.count == 128)
    }

    /// The rules look at three characters at most, so all ASCII characters in all contexts of one
    /// character of each class cover the segmentation. Random words cover folding and the cache.
    @Test(arguments: [TextLanguage.none, .english, .french, .turkish])
    func fastPathsEqualTheGeneralPath(language: TextLanguage) {
        var text: [UInt8] = []
        for byte in UInt8(0)..<128 {
            for before in "I1_.,' ".utf8 {
                for after in "a1_ ".utf8 { text += [before, byte, after, 0x20] }
            }
        }
        var generator = SeededGenerator(seed: 29)
        let pieces = [
            "a", "I", "the", "ing", "Nation", "s", "é", "ß", "京", "1", "'", ".", " ", " ", String(repeating: "Q", count: 29),
        ]
        for _ in 0..<5000 { text += pieces.randomElement(using: &generator)!.utf8 }
        #expect(tokens(text, language) == tokens(text, language, isPlain: true))
    }

    @Test func knowsLanguagesByNameAndCode() {
        #expect(
            ["English", "en", "nb", "zh", "none"].map(TextLanguage.init(name:)) == [
                .english, .english, .norwegian, .some(.none), .some(.none),
            ])
        #expect(throws: TextError.self) { try TextLanguage.named("klingon") }
    }

    @Test func fingerprintsTellLanguagesApart() {
        #expect(Set(TextLanguage.allCases.map { TextAnalyzer($0).fingerprint }).count == TextLanguage.allCases.count)
    }
}
