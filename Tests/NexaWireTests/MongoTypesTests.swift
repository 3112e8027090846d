import NexaWire
import Testing

/// MongoDB's Extended JSON, as files have it: examples of its specification, version 2, and the older forms that it lists.
@Suite struct MongoTypesTests {
    private func parse(_ text: String, _ extensions: JSONExtensions = []) throws -> MessagePackValue? {
        let output = OutputBytes()
        try Array("{\"v\":\(text)}".utf8).withUnsafeBytes { try JSONParser.parse($0, into: output, extensions: extensions) }
        return try MessagePackValue(decoding: output.bytes)["v"]
    }

    /// 1970-01-01T00:00:00Z and others, in the forms of MessagePack's timestamps.
    private static let epoch = MessagePackValue.ext(-1, [0, 0, 0, 0])
    private static let february2014 = MessagePackValue.ext(-1, [0x5C, 0xBE, 0xAD, 0x00, 0x52, 0xF8, 0xAF, 0x5F])
    private static let objectID = MessagePackValue.ext(
        97, [0x57, 0xE1, 0x93, 0xD7, 0xA9, 0xCC, 0x81, 0xB4, 0x02, 0x74, 0x98, 0xB5])
    private static let uuid = MessagePackValue.ext(
        96, [0xC8, 0xED, 0xAB, 0xC3, 0xF7, 0x38, 0x4C, 0xA3, 0xB6, 0x8D, 0xAB, 0x92, 0xA9, 0x14, 0x78, 0xA3])
    private static let subtyped = MessagePackValue.ext(100, [0x80, 0x31, 0x32, 0x33])

    static let cases: [(String, MessagePackValue)] = [
        (#"{"$oid":"57E193d7a9cc81b4027498b5"}"#, objectID),
        (#"{"$symbol":"x"}"#, "x"),
        (#"{"$numberInt":"-42"}"#, -42),
        (#"{"$numberLong":"9223372036854775807"}"#, .int(.max)),
        (#"{"$numberLong":42}"#, 42),
        (#"{"$numberDouble":"42.5"}"#, 42.5),
        (#"{"$numberDouble":"1"}"#, .double(1)),
        (#"{"$numberDouble":"-1.0E+2"}"#, .double(-100)),
        (#"{"$numberDouble":"-Infinity"}"#, .double(-.infinity)),
        (#"{"$regularExpression":{"pattern":"a","options":"xi"}}"#, .ext(99, [0x61, 0, 0x69, 0x78])),
        (#"{"$date":{"$numberLong":"0"}}"#, epoch),
        (#"{"$date":0}"#, epoch),
        (#"{"$date":"1970-01-01T00:00:00.000Z"}"#, epoch),
        (#"{"$date":"1969-12-31T19:00:00.000-0500"}"#, epoch),
        (#"{"$date":{"$numberLong":"1392029535389"}}"#, february2014),
        (#"{"$date":"2014-02-10 10:52:15.389+00:00"}"#, february2014),
        (#"{"$date":"2014-02-10T10:52:15.389Z"}"#, february2014),
        (#"{"$date":{"$numberLong":"-1"}}"#, .ext(-1, [0x3B, 0x8B, 0x87, 0xC0, 255, 255, 255, 255, 255, 255, 255, 255])),
        (#"{"$binary":{"base64":"MTIz","subType":"80"}}"#, subtyped),
        (#"{"$binary":{"subType":"0","base64":""}}"#, .binary([])),
        (#"{"$binary":"MTIz","$type":"80"}"#, subtyped),
        (#"{"$type":"00","$binary":"MTIz"}"#, .binary([0x31, 0x32, 0x33])),
        (#"{"$binary":{"base64":"yO2rw/c4TKO2jauSqRR4ow==","subType":"04"}}"#, uuid),
        (#"{"$uuid":"C8EDABC3-f738-4ca3-b68d-ab92a91478a3"}"#, uuid),
        (#"{"$uuid":"c8edabc3f7384ca3b68dab92a91478a3"}"#, uuid),
        (#"{"$binary":{"base64":"AwB//w==","subType":"09"}}"#, [127, -1]),
        (#"{"$undefined":true}"#, nil),
        (#"[{"$numberInt":"1"},{"a":{"$oid":"57e193d7a9cc81b4027498b5"}}]"#, [1, ["a": objectID]]),
        (#"{"$ref":"c","$id":{"$oid":"57e193d7a9cc81b4027498b5"}}"#, ["$ref": "c", "$id": objectID]),
    ]

    @Test(arguments: cases)
    func aTypeBecomesItsValue(_ text: String, _ value: MessagePackValue) throws {
        #expect(try parse(text) == value)
    }

    @Test func notANumberIsOne() throws {
        #expect(try parse(#"{"$numberDouble":"NaN"}"#)?.doubleValue?.isNaN == true)
    }

    @Test(arguments: ["1234.50", "0E-6176", "1.00E+3", "1234567890123456789.12", "1E+6000", "Infinity", "NaN"])
    func aDecimalKeepsItsDigits(_ digits: String) throws {
        let text = #"{"$numberDecimal":"\#(digits)"}"#
        let value = try #require(try parse(text))
        #expect(value.mapValue == nil && JSONText.write(value, style: .compact) == text)
    }

    /// Extensions that no form would bring back: subtypes that are read as bin, a UUID or a vector,
    /// a body without a subtype, and options that are not in order.
    @Test(
        arguments: [
            .ext(100, [0, 1]), .ext(100, [4] + [UInt8](repeating: 7, count: 16)), .ext(100, [9, 3, 0, 1]), .ext(100, []),
            .ext(99, [0x61, 0, 0x78, 0x69]),
        ] as [MessagePackValue])
    func whatNoFormKeepsIsWrittenAsExt(_ value: MessagePackValue) throws {
        let text = JSONText.write(value, style: .compact)
        #expect(text.hasPrefix(#"{"$ext":"#))
        #expect(try parse(text) == value)
    }

    @Test func aSubtypeIsWrittenWithItsData() {
        #expect(JSONText.write(Self.subtyped, style: .compact) == #"{"$binary":{"base64":"MTIz","subType":"80"}}"#)
    }

    /// What MongoDB's types have no counterpart for, and what only looks like one of them.
    @Test(arguments: [
        #"{"$timestamp":{"t":42,"i":1}}"#, #"{"$minKey":1}"#, #"{"$maxKey":1}"#, #"{"$code":"function() {}","$scope":{}}"#,
        #"{"$regex":"^a","$options":"i"}"#, #"{"$type":"string"}"#, #"{"$type":"string","$ne":"a"}"#,
        #"{"a":1,"$oid":"57e193d7a9cc81b4027498b5"}"#,
    ])
    func whatIsNoValueStaysAMap(_ text: String) throws {
        #expect(try parse(text).map { JSONText.write($0).replacing(": ", with: ":").replacing(", ", with: ",") } == text)
    }

    @Test(arguments: [
        (#"{"$numberDecimal":"1.2345678901234567890123456789012345"}"#, "at most 34 digits"),
        (#"{"$numberLong":"9223372036854775808"}"#, "64 bits"), (#"{"$numberLong":"one"}"#, "$numberLong needs"),
        (#"{"$numberDouble":"1e999"}"#, "$numberDouble needs"), (#"{"$date":"yesterday"}"#, "$date needs"),
        (#"{"$binary":{"base64":"?","subType":"00"}}"#, "$binary needs"), (#"{"$binary":{"base64":"MTIz"}}"#, "$binary needs"),
        (#"{"$type":"xx","$binary":"MTIz"}"#, "$binary needs"), (#"{"$oid":"short"}"#, "24 hexadecimal digits"),
        (#"{"$oid":5}"#, "$oid needs"), (#"{"$uuid":"x"}"#, "$uuid needs"), (#"{"$undefined":false}"#, "$undefined needs"),
        (#"{"$symbol":5}"#, "$symbol needs"), (#"{"$numberInt":"1","a":1}"#, "the only key"),
        (#"{"$binary":"MTIz","a":"00"}"#, "the only key"), (#"{"$date":0,"a":1,"b":2}"#, "the only key"),
    ])
    func aMalformedFormIsRefused(_ text: String, _ reason: String) throws {
        let error = #expect(throws: JSONError.self) { try parse(text) }
        // Where the map begins.
        #expect(error?.message.contains(reason) == true && error?.offset == 5)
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
        try JSONParser.parse(output.bytes, into: read)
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
        #expect(try parse(text, .slips) == value)
        if text.first != "\"" || text.contains("\t") { #expect(throws: JSONError.self) { try parse(text) } }
    }

    @Test(arguments: ["[,]", "[1,,2]", "{,}", "nan", "'a'", "{a: 1}", "[1 2]", "1 /* ", "-Inf", "\"a\nb\"", "1 / 2"])
    func whatIsNoJSONStaysNone(_ text: String) {
        #expect(throws: JSONError.self) { try parse(text, .slips) }
    }
}
