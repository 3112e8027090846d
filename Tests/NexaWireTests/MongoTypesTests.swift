import NexaWire
import Testing

/// MongoDB's Extended JSON, as files have it: examples of its specification, version 2, and the older forms that it lists.
@Suite struct MongoTypesTests {
    private func parse(_ text: String, _ extensions: JSONExtensions = .mongoTypes) throws -> MessagePackValue? {
        let output = OutputBytes()
        try Array("{\"v\":\(text)}".utf8).withUnsafeBytes { _ = try JSONParser.parse($0, into: output, extensions: extensions) }
        return try MessagePackValue(decoding: output.bytes)["v"]
    }

    /// 1970-01-01T00:00:00Z and others, in the forms of MessagePack's timestamps.
    private static let epoch = MessagePackValue.ext(-1, [0, 0, 0, 0])
    private static let february2014 = MessagePackValue.ext(-1, [0x5C, 0xBE, 0xAD, 0x00, 0x52, 0xF8, 0xAF, 0x5F])

    static let cases: [(String, MessagePackValue)] = [
        (#"{"$oid":"57E193d7a9cc81b4027498b5"}"#, "57e193d7a9cc81b4027498b5"),
        (#"{"$symbol":"x"}"#, "x"),
        (#"{"$numberInt":"-42"}"#, -42),
        (#"{"$numberLong":"9223372036854775807"}"#, .int(.max)),
        (#"{"$numberLong":42}"#, 42),
        (#"{"$numberDouble":"42.5"}"#, 42.5),
        (#"{"$numberDouble":"1"}"#, .double(1)),
        (#"{"$numberDouble":"-1.0E+2"}"#, .double(-100)),
        (#"{"$numberDouble":"-Infinity"}"#, .double(-.infinity)),
        (#"{"$numberDecimal":"1234.50"}"#, 1234.5),
        (#"{"$numberDecimal":"0E-6176"}"#, .double(0)),
        (#"{"$numberDecimal":"0.05"}"#, 0.05),
        (#"{"$numberDecimal":"1.00E+3"}"#, .double(1000)),
        (#"{"$numberDecimal":"Infinity"}"#, .double(.infinity)),
        (#"{"$date":{"$numberLong":"0"}}"#, epoch),
        (#"{"$date":0}"#, epoch),
        (#"{"$date":"1970-01-01T00:00:00.000Z"}"#, epoch),
        (#"{"$date":"1969-12-31T19:00:00.000-0500"}"#, epoch),
        (#"{"$date":{"$numberLong":"1392029535389"}}"#, february2014),
        (#"{"$date":"2014-02-10 10:52:15.389+00:00"}"#, february2014),
        (#"{"$date":"2014-02-10T10:52:15.389Z"}"#, february2014),
        (#"{"$date":{"$numberLong":"-1"}}"#, .ext(-1, [0x3B, 0x8B, 0x87, 0xC0, 255, 255, 255, 255, 255, 255, 255, 255])),
        (#"{"$binary":{"base64":"MTIz","subType":"80"}}"#, .binary([0x31, 0x32, 0x33])),
        (#"{"$binary":{"subType":"0","base64":""}}"#, .binary([])),
        (#"{"$binary":"MTIz","$type":"80"}"#, .binary([0x31, 0x32, 0x33])),
        (#"{"$type":"00","$binary":"MTIz"}"#, .binary([0x31, 0x32, 0x33])),
        (#"{"$binary":{"base64":"yO2rw/c4TKO2jauSqRR4ow==","subType":"04"}}"#, "c8edabc3-f738-4ca3-b68d-ab92a91478a3"),
        (#"{"$uuid":"C8EDABC3-f738-4ca3-b68d-ab92a91478a3"}"#, "c8edabc3-f738-4ca3-b68d-ab92a91478a3"),
        (#"{"$uuid":"c8edabc3f7384ca3b68dab92a91478a3"}"#, "c8edabc3-f738-4ca3-b68d-ab92a91478a3"),
        (#"{"$undefined":true}"#, nil),
        (#"[{"$numberInt":"1"},{"a":{"$oid":"57e193d7a9cc81b4027498b5"}}]"#, [1, ["a": "57e193d7a9cc81b4027498b5"]]),
        (#"{"$ref":"c","$id":{"$oid":"57e193d7a9cc81b4027498b1"}}"#, ["$ref": "c", "$id": "57e193d7a9cc81b4027498b1"]),
    ]

    @Test(arguments: cases)
    func aTypeBecomesItsValue(_ text: String, _ value: MessagePackValue) throws {
        #expect(try parse(text) == value)
    }

    @Test func notANumberIsOne() throws {
        for text in [#"{"$numberDouble":"NaN"}"#, #"{"$numberDecimal":"NaN"}"#] {
            #expect(try parse(text)?.doubleValue?.isNaN == true)
        }
    }

    /// What MongoDB's types have no counterpart for, and what only looks like one of them.
    @Test(arguments: [
        #"{"$timestamp":{"t":42,"i":1}}"#, #"{"$regularExpression":{"pattern":"foo*","options":"ix"}}"#, #"{"$minKey":1}"#,
        #"{"$maxKey":1}"#, #"{"$code":"function() {}","$scope":{}}"#, #"{"$regex":"^a","$options":"i"}"#, #"{"$oid":"short"}"#,
        #"{"$oid":5}"#, #"{"$numberInt":"1","a":1}"#, #"{"$numberLong":"one"}"#, #"{"$uuid":"x"}"#, #"{"$undefined":false}"#,
        #"{"$type":"string"}"#, #"{"$binary":{"base64":"MTIz"}}"#, #"{"$binary":"MTIz","a":"00"}"#, #"{"$symbol":5}"#,
        #"{"a":1,"$oid":"57e193d7a9cc81b4027498b5"}"#,
    ])
    func whatIsNoValueStaysAMap(_ text: String) throws {
        #expect(try parse(text).map { JSONText.write($0).replacing(": ", with: ":").replacing(", ", with: ",") } == text)
    }

    @Test(arguments: [
        (#"{"$numberDecimal":"1234567890123456789.12"}"#, "the decimal 1234567890123456789.12 is not exact as a double"),
        (#"{"$numberDecimal":"1E+6000"}"#, "is not exact as a double"),
        (#"{"$numberLong":"9223372036854775808"}"#, "exceeds 64 bits"),
        (#"{"$date":"yesterday"}"#, "$date is not"), (#"{"$binary":{"base64":"?","subType":"00"}}"#, "$binary is not base64"),
    ])
    func whatNoValueHoldsIsRefused(_ text: String, _ reason: String) throws {
        let error = #expect(throws: JSONError.self) { try parse(text) }
        // Where the map begins.
        #expect(error?.message.contains(reason) == true && error?.offset == 5)
    }

    @Test func documentsOfTheGatewayKeepThemAsMaps() throws {
        #expect(try parse(#"{"$oid":"57e193d7a9cc81b4027498b5"}"#, []) == ["$oid": "57e193d7a9cc81b4027498b5"])
        #expect(try parse(#"{"$numberInt":"1"}"#, []) == ["$numberInt": "1"])
    }

    @Test func aMarkedMapIsNoType() throws {
        let maps: [MessagePackValue] = [
            ["$oid": "57e193d7a9cc81b4027498b5"], ["$date": "2014-02-10T10:52:15Z"], ["$double": "NaN"], ["$binary": "MTIz"],
            ["$type": "00", "$binary": "MTIz"], ["$ext": ["type": 1, "data": ""]], ["$numberLong": "1"],
        ]
        let value: MessagePackValue = ["v": .array(maps + [.binary([1]), .double(.infinity), Self.epoch])]
        let output = OutputBytes()
        try value.encoded().withUnsafeBytes { try JSONText.write($0, into: output, style: .file) }
        let text = String(decoding: output.bytes, as: UTF8.self)
        #expect(text.hasPrefix(#"{"v": [{"\u0024oid": "57e193d7a9cc81b4027498b5"}, {"\u0024date": "#))
        let read = OutputBytes()
        try JSONParser.parse(output.bytes, into: read, extensions: .mongoTypes)
        #expect(try MessagePackValue(decoding: read.bytes) == value)
    }

    // MARK: Slips

    @Test(
        arguments: [
            ("[1, 2,]", [1, 2]), ("{\"a\": 1,}", ["a": 1]), ("[1, // one\n 2 /* two */, # three\n 3]", [1, 2, 3]),
            ("\"a\tb\"", "a\tb"),
            ("[Infinity, -Infinity]", .array([.double(.infinity), .double(-.infinity)])), ("/* \" */ 5", 5),
            ("\"http://a#b\"", "http://a#b"),
        ] as [(String, MessagePackValue)])
    func whatHasOneMeaningIsReadWhereSlipsAreForgiven(_ text: String, _ value: MessagePackValue) throws {
        #expect(try parse(text, [.mongoTypes, .slips]) == value)
        if text.first != "\"" || text.contains("\t") { #expect(throws: JSONError.self) { try parse(text) } }
    }

    @Test(arguments: ["[,]", "[1,,2]", "{,}", "nan", "'a'", "{a: 1}", "[1 2]", "1 /* ", "-Inf", "\"a\nb\"", "1 / 2"])
    func whatIsNoJSONStaysNone(_ text: String) {
        #expect(throws: JSONError.self) { try parse(text, [.mongoTypes, .slips]) }
    }
}
