import NexaTestKit
import NexaText
import NexaWire
import Testing

@Suite struct TextQueryTests {
    @Test func parsesClauses() throws {
        let parsed = try query(#"Cats e-mail "the red dogs" -birds -"old fish" Runni* -tmp* cat - *"#)
        #expect(parsed.terms.map { ($0.isRequired ? "+" : "") + string($0.bytes) } == ["cat", "+dog", "e", "mail", "+red"])
        #expect(parsed.excludedTerms == [bytes("bird")])
        #expect(parsed.prefixes.map(\.bytes) == [bytes("runni")])
        #expect(parsed.excludedPrefixes.map(\.bytes) == [bytes("tmp")])
        #expect(parsed.hasPhrases)
        #expect(try !query(#""cats" -"dogs""#).hasPhrases)
        #expect(try query("東京都 京").terms.map { string($0.bytes) } == ["京", "京都", "東京"])
    }

    @Test(arguments: ["", "the of", "-cat", #"-"black cat""#, #""to be""#, "* - \"\" ?!"])
    func matchesNothingWithoutAPositiveTerm(text: String) throws {
        #expect(try query(text).matchesNothing)
        #expect(try !query(text).matches(body: "to be the dog of"))
    }

    @Test(arguments: [
        ("cat dog", "Dogs bark", "birds sing"),
        (#""willing heart""#, "a willing heart", "willing or not, will heart win"),
        (#""will heart""#, "will heart win", "a willing heart"),
        ("cat -dog", "a cat", "a cat and dogs"),
        ("pre-market", "the market", "stock"),
        ("cat -e-mail", "cat mail", "cat e-mail"),
        (#"tea "state of the art""#, "State of the arts", "tea state in an art"),
        ("“black cat”", "black cats", "cat black"),
        (#""black cat"#, "black black cat", "black dog cat"),
        (#"band "the who""#, "The Who, a band", "the band who"),
        (#""the who" cat"#, "a cat saw The Who", "The Who"), (#""the who" cat"#, "The Who and cats", "who is the cat"),
        (#""it" cat"#, "IT cat", "a cat"), (#"cat -"it""#, "a cat", "IT cat"), ("cat -it", "IT cat", "it"),
        ("runni*", "running", "rung"), ("databas*", "databases", "data"), ("database*", "database", "datab"),
        ("happy*", "happy", "hap"), ("organizat*", "organization", "orange"), ("carpe*", "carpets", "car"),
        ("the*", "theory", "the"), ("cat -dog*", "cat", "cat dogma"), ("CAFÉ*", "cafeteria", "cave"),
        ("invoices", "see invoice.pdf", "voice.pdf"), ("invoice.pdf", "see Invoice.PDF.", "invoice and report.pdf"),
        ("3.14", "pi is 3.14", "3 or 14"), ("to.do", "a to.do list", "to do"), ("pdf -invoice", "a.pdf", "invoice.pdf"),
        ("pdf -invoice.pdf", "invoice pdf", "invoice.pdf"), ("pdf -invoice.p*", "invoice pdf", "invoice.pdf"),
        ("invoice.p*", "invoice.png", "invoice paid"), ("pd*", "invoice.pdf", "invoice.png"),
        (#""end of line""#, "end of line.Next one", "end of next.line"), (#""next one""#, "line.Next one", "next.line one"),
        (#""see invoice.pdf now""#, "see invoice.pdf now", "see invoice pdf now"),
        (#""a.team@example.com""#, "to a.team@example.com", "a.team@example.org example.com"),
        ("京", "東京都", "東都"), ("東京", "在東京都", "京東"), (#""東京都""#, "在東京都", "東京 京都"),
        ("東 -東京都", "東京", "東京都"), (#""ภาษา""#, "พูดภาษาไทย", "ษาภา"),
    ])
    func matchesOneTextButNotTheOther(text: String, match: String, other: String) throws {
        #expect(try query(text).matches(body: match))
        #expect(try !query(text).matches(body: other))
    }

    @Test(arguments: [
        (TextLanguage.french, "premiè*", "première"), (.french, "lumiè*", "lumière"), (.french, "lumier*", "lumières"),
        (.spanish, "economí*", "economía"), (.italian, "qualit*", "qualità"), (.german, "muel*", "Müller"),
    ])
    func prefixesIgnoreAccents(language: TextLanguage, text: String, word: String) throws {
        #expect(try query(text, language).matches(body: word))
    }

    /// The index must return every document with `cat`, at any position, for the matcher to verify.
    @Test func aPhraseOfStopWordsDoesNotRestrictPostings() throws {
        let parsed = try query(#""the who" cat"#)
        #expect(parsed.hasPhrases && parsed.terms.map(\.isRequired) == [false] && parsed.terms.map(\.phrasePositions) == [0])
        #expect(try query(#""the who" "black cat""#).terms.map(\.phrasePositions) == [1, 2])
        #expect(try query(#""the who""#, .none).matches(body: "The Who"))
    }

    @Test func refusesAnotherLanguageThanThatOfTheIndex() throws {
        let schema = try query("cat").schema
        try schema.checkQueryLanguage("en")
        try TextSchema.placeholder.checkQueryLanguage("french")
        let error = #expect(throws: TextError.self) { try schema.checkQueryLanguage("none") }
        #expect(error?.message.hasPrefix("'$language' is 'none', but the text index's language is 'english'") == true)
    }

    @Test func matchAllRequiresEveryWordInAnyField() throws {
        let all = try query("the cat dog*", match: .all)
        #expect(all.matches(value: ["title": "cat", "body": "dogma"]))
        #expect(!all.matches(body: "cat"))
        #expect(!all.matches(body: "dogma"))
    }

    @Test func phrasesDoNotSpanFieldsOrElements() throws {
        let phrase = try query(#""black cat""#)
        #expect(!phrase.matches(value: ["title": "black", "body": "cat"]))
        #expect(!phrase.matches(value: ["body": ["black", "cat"]]))
        #expect(phrase.matches(value: ["body": ["dog", "black cat"]]))
    }

    @Test func findsAPhraseOfTheGreatestLength() throws {
        let words = (0..<256).map { "w\($0)" }
        let phrase = try query("\"\(words.joined(separator: " "))\"")
        #expect(phrase.matches(body: words.joined(separator: " ")))
        #expect(!phrase.matches(body: (words[..<128] + ["x"] + words[128...]).joined(separator: " ")))
    }

    @Test(arguments: [
        (String(repeating: " ", count: 8193), "The text query has 8193 bytes; the limit is 8192"),
        ((0...256).map { "w\($0) " }.joined(), "The text query has more than 256 distinct terms"),
        ((0...16).map { "w\($0)* " }.joined(), "The text query has more than 16 prefixes"),
        ("\"" + String(repeating: "x ", count: 257), "The phrases of the text query have more than 256 words"),
        ("cat -e-mai*", "An excluded prefix must be a single word, as in -data*"),
    ])
    func refusesByName(text: String, message: String) {
        #expect(throws: TextError(message)) { try query(text) }
    }

    @Test func agreesWithANaiveMatcher() throws {
        var generator = SeededGenerator(seed: 7)
        func words(_ count: ClosedRange<Int>) -> [String] {
            (0..<Int.random(in: count, using: &generator)).map { _ in ["x", "y", "z", "w"].randomElement(using: &generator)! }
        }
        for round in 0..<500 {
            let (loose, required, excluded) = (words(0...2), round % 3 == 0 ? [] : words(1...3), words(1...3))
            let isAll = round % 2 == 0
            let text =
                "\(loose.joined(separator: " ")) \"\(required.joined(separator: " "))\" -\"\(excluded.joined(separator: " "))\""
            let parsed = try query(text, .none, match: isAll ? .all : .any)
            for _ in 0..<4 {
                let document = words(0...8)
                func has(_ phrase: [String]) -> Bool { document.indices.contains { document[$0...].starts(with: phrase) } }
                let expected =
                    (loose + required).contains(where: document.contains) && (required.isEmpty || has(required))
                    && !has(excluded) && (!isAll || loose.allSatisfy(document.contains))
                #expect(parsed.matches(body: document.joined(separator: " ")) == expected, "\(text) on \(document)")
            }
        }
    }
}
