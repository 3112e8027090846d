import NexaTransfer
import Testing

/// What the first rows of a delimited file say about it, and what its values mean.
struct DelimitedFileTests {
    private static let comma = UInt8(ascii: ",")
    private static let semicolon = UInt8(ascii: ";")
    private static let tab = UInt8(ascii: "\t")
    private static let bar = UInt8(ascii: "|")

    private func decide(_ text: String, usual: UInt8 = DelimitedFileTests.comma, columnCount: Int? = nil)
        -> DelimiterDetection.Decision
    {
        Array(text.utf8).withUnsafeBytes {
            DelimiterDetection.decide($0, isWhole: true, lineEnd: 10, usual: usual, columnCount: columnCount)
        }
    }

    @Test(arguments: [
        ("name,city\nAnn,Rome\n", comma), ("name;city\nAnn;Rome\n", semicolon), ("name\tcity\nAnn\tRome\n", tab),
        ("name|city\nAnn|Rome\n", bar),
        // Decimal commas, and one in the header.
        ("name;price;n\nA;1,5;2\nB;2,5;3\n", semicolon), ("name;price, EUR;n\nA;1,5;2\nB;2,5;3\n", semicolon),
        // Semicolons in values, in quotes, and in all but the header.
        ("id,tags\n1,a;b\n2,c;d\n", comma), ("id,\"x;y;z\"\n1,\"p;q;r\"\n", comma), ("text,note\na;b,c;d\n", comma),
        // One column.
        ("note\nhello, world\nbye\n", comma), ("Comments; remarks\nyes\nno; maybe\n", comma), ("", comma), ("\n\n", comma),
        // Nothing but a header.
        ("a;b\n", semicolon), ("a,b;c\n", comma),
        // Titles, padded and not, and a row that is too short.
        ("Report;;\n;;\nname;city;age\nAnn;Rome;5\nBob;Oslo;7\n", semicolon),
        ("Report\n\nname;city;age\nAnn;Rome;5\n", semicolon),
        ("name;city;age\nAnn;Rome;5\nBob;Oslo\nEve;Bonn;8\n", semicolon),
    ])
    func theDelimiterIsFound(text: String, delimiter: UInt8) {
        #expect(decide(text) == .sure(delimiter))
    }

    @Test func aDelimiterThatIsNotCertainIsAskedFor() {
        #expect(decide("name;price, EUR\nA;1,5\nB;2,5\n") == .unclear([Self.comma, Self.semicolon]))
        #expect(decide("tags\na;b\nc;d\n") == .column(other: Self.semicolon))
    }

    @Test func columnsThatWereNamedAreCounted() {
        #expect(decide("1,a;b\n2,c;d\n", columnCount: 2) == .sure(Self.comma))
        #expect(decide("1;1,5\n2;7\n3;8\n", columnCount: 2) == .sure(Self.semicolon))
        #expect(decide("a;b\nc;d\n", columnCount: 1) == .sure(Self.comma))
        #expect(decide("a,b\nc,d\n", usual: Self.tab, columnCount: 2) == .sure(Self.comma))
    }

    @Test(
        arguments: [
            ("1234.5", nil, "1234.5"), ("1,5", nil, "1.5"), ("-0,125", nil, "-0.125"), ("1,234.5", nil, "1234.5"),
            ("1.234,5", nil, "1234.5"),
            ("1 234,5", nil, "1234.5"), ("1\u{A0}234\u{A0}567", nil, "1234567"), ("1'234.50", nil, "1234.50"),
            ("1,234,567", nil, "1234567"),
            ("1234,567", nil, "1234.567"), ("1,23457E+12", nil, "1.23457E+12"), (" 7 ", nil, "7"),
            ("1,234", .comma, "1.234"), ("1.234", .comma, "1234"), ("1,234", .point, "1234"), ("1.234", .point, "1.234"),
        ] as [(String, DecimalMark?, String)])
    func numbersOfAllCountriesAreRead(text: String, mark: DecimalMark?, number: String) {
        #expect(LocalNumber(text, mark: mark) == .number(number))
    }

    @Test func aNumberWithTwoMeaningsIsNone() {
        #expect(LocalNumber("1,234", mark: nil) == .ambiguous && LocalNumber("1.234", mark: nil) == .ambiguous)
        for text in ["1,5,7", "12,34,567", "1.5.", ",5", "", "-", "1,5 EUR", "31.12.2026", "1,5e", "--5"] {
            #expect(LocalNumber(text, mark: nil) == .none, "\(text)")
        }
        #expect(LocalNumber("1.5", mark: .comma) == .none && LocalNumber("1,5", mark: .point) == .none)
    }

    @Test(
        arguments: [
            ("31.12.2026", nil, "2026-12-31"), ("1.2.2026", nil, "2026-02-01"), ("12/31/2026", nil, "2026-12-31"),
            ("31/12/2026", nil, "2026-12-31"), ("2026/12/31", nil, "2026-12-31"), ("5/5/2026", nil, "2026-05-05"),
            ("01/02/2024", .dayFirst, "2024-02-01"), ("01/02/2024", .monthFirst, "2024-01-02"),
            ("01-02-2024", .monthFirst, "2024-01-02"),
            ("01.02.2024", .monthFirst, "2024-02-01"),
        ] as [(String, DateOrder?, String)])
    func datesOfAllCountriesAreRead(text: String, order: DateOrder?, day: String) {
        #expect(LocalDate(text, order: order) == .day(day))
    }

    @Test func aDateWithTwoMeaningsIsNone() {
        #expect(LocalDate("01/02/2024", order: nil) == .ambiguous)
        #expect(LocalDate("12/31/2026", order: .dayFirst) == .none && LocalDate("31/12/2026", order: .monthFirst) == .none)
        for text in ["", "31/12/26", "13/13/2026", "2026-12", "1/2/3/4", "a/b/2026", "45322", "31 Jan 2024"] {
            #expect(LocalDate(text, order: nil) == .none, "\(text)")
        }
    }

    @Test func anOptionFindsAColumnInAnotherLetterCase() throws {
        let columns: [String] = ["Größe", "ID", "id"]
        let found: [String] = try ["größe", "ID", "id", "other"].map { try columnName($0, among: columns, option: "--types") }
        #expect(found == ["Größe", "ID", "id", "other"])
        #expect(throws: TransferError.self) { try columnName("Id", among: columns, option: "--types") }
    }

    @Test func linesAreNamedAsAnEditorCountsThem() throws {
        let lines = try #require(LineNumbers("2,104-106"))
        #expect([1, 2, 3, 104, 106, 107].map(lines.contains) == [false, true, false, true, true, false])
        for text in ["", "0", "3-2", "a", "1,", "-3", "1-2-3"] { #expect(LineNumbers(text) == nil, "\(text)") }
        /// The line that an import has read before the list named it.
        func late(_ list: String, _ earlier: String, before end: UInt64) throws -> UInt64? {
            try #require(LineNumbers(list)).firstLine(before: end, notIn: LineNumbers(earlier) ?? LineNumbers())
        }
        #expect(try late("2-5", "2-3", before: 10) == 4 && late("2-5", "2-3", before: 4) == nil)
        #expect(try late("2-5,12", "4-9,1-3", before: 12) == nil && late("7", "", before: 8) == 7)
        let all = "1-\(UInt64.max)"
        #expect(try late(all, all, before: .max) == nil && late(all, "1-8", before: .max) == 9)
    }
}
