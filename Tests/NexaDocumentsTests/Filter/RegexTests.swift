import NexaDocumentModel
import NexaWire
import Testing

/// `$regex` with its options. What every match must begin with is KeyRangeTests' matter.
struct RegexTests {
    func matches(_ pattern: String, _ options: String, _ text: MessagePackValue) throws -> Bool {
        let filter = try FilterCasesTests.compile(["a": ["$options": .string(options), "$regex": .string(pattern)]])
        return MessagePackValue(dictionaryLiteral: ("a", text)).encoded().withUnsafeBytes { filter.matches($0) }
    }

    @Test(
        arguments: [
            ("müller", "", "Herr Müller", false), ("müller", "i", "Herr MÜLLER", true), ("^b", "", "a\nb", false),
            ("^b", "m", "a\nb", true),
            ("a$", "", "a\nb", false), ("a$", "m", "a\nb", true), ("a$", "", "a\n", false), ("a.b", "", "a\nb", false),
            ("a.b", "s", "a\nb", true),
            ("^B.C$", "ims", "a\nb\nc", true), ("^.$", "", "é", true), ("\\d+-\\d+", "", "tel 12-34", true),
            ("(a+)+$", "", "aaaaaaaaaaaaaaaaaaaa!", false),
            ("a b", "x", "ab", true), ("a\\ b", "x", "a b", true), ("a[ ]b # blank", "x", "a b", true),
            ("a # one\nb", "x", "ab", true),
            ("[]# ]+$", "x", "] #", true), ("[^] ]", "x", "] ", false), ("^[[:alpha:] ]+$", "x", "a b", true),
            ("\\# 1", "x", "#1", true),
            ("a\u{0}b", "", "a\u{0}b", true), ("aab", "", "aaab", true), ("aab", "", "abaa", false), ("abc", "", "ab", false),
            ("é", "s", "café", true), ("a-b c", "", "a-b c", true), ("ab", "", String(repeating: "a", count: 300) + "b", true),
        ] as [(String, String, String, Bool)])
    func findsTheText(_ pattern: String, _ options: String, _ text: String, _ expected: Bool) throws {
        #expect(try matches(pattern, options, .string(text)) == expected)
    }

    @Test func looksAtStringsAndAtThoseInAnArray() throws {
        #expect(try matches("1", "", 1) == false)
        #expect(try matches("", "", nil) == false)
        #expect(try matches("1", "", .binary([0x31])) == false)
        #expect(try matches("x", "", ["a", "x"]))
        #expect(try matches("x", "", [["x"]]) == false)
        let opposite = try FilterCasesTests.compile(["a": ["$not": ["$regex": "x"]]])
        #expect([0x80].withUnsafeBytes { opposite.matches($0) })
    }

    @Test(arguments: [
        ("(abc", "missing )"), ("[a-", "missing ]"), ("a**", "**"), ("(?=a)", "(?="), ("(a)\\1", "\\1"), ("a{2000}", "{2000}"),
        ("(\\pL{30}){30}", "too large"),
    ])
    func saysWhatIsWrongWithAPattern(_ pattern: String, _ cause: String) throws {
        for options in ["", "m"] {
            let error = try refusal(["a": ["$regex": .string(pattern), "$options": .string(options)]])
            #expect(error.code == .badFilter)
            #expect(error.message.contains(cause), "\(error.message)")
            #expect(!error.message.contains("(?m)"))
        }
    }
}
