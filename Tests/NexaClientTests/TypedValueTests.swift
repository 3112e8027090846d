import Foundation
import NexaClient
import Testing

@Suite struct TypedValueTests {
    private struct Order: Codable, Equatable {
        var price: DecimalValue
        var customer: UUIDValue
        var reference: ObjectID
    }

    private let json =
        #"{"customer":"00000000-0000-0000-0000-000000000001","price":"12.50","reference":"0000000000000000000000ff"}"#

    @Test func valuesAreExtensionsInDocumentsAndStringsInJSON() throws {
        let order = try JSONDecoder().decode(Order.self, from: Data(json.utf8))
        let document = try Document(encoding: order)
        let zeros = [UInt8](repeating: 0, count: 11)
        #expect(document["price"] == .ext(98, Array("d128".utf8) + [0xE2, 4, 0] + zeros + [0x3C, 0x30]))
        #expect(document["customer"] == .ext(96, zeros + [0, 0, 0, 0, 1]))
        #expect(document["reference"] == .ext(97, zeros + [0xFF]))
        #expect(try document.decode(Order.self) == order)
        #expect(document["price"]?.decimalValue?.decimal == Decimal(string: "12.5"))
        #expect(DocumentValue.regex("^a", options: "mi") == .ext(99, Array("^a\0im".utf8)))
        let encoder = JSONEncoder()
        encoder.outputFormatting = .sortedKeys
        #expect(String(decoding: try encoder.encode(order), as: UTF8.self) == json)
    }

    private struct Native: Codable, Equatable {
        var price: Decimal
        var customer: UUID
        var link: URL
    }

    private let native = Native(
        price: Decimal(string: "12.5")!, customer: UUID(uuidString: "00000000-0000-0000-0000-000000000001")!,
        link: URL(string: "https://example.com/a")!)

    @Test func foundationValuesAreStoredAsTheirTypes() throws {
        let document = try Document(encoding: native)
        let zeros = [UInt8](repeating: 0, count: 13)
        #expect(document["price"] == .ext(98, Array("d128".utf8) + [125] + zeros + [0x3E, 0x30]))
        #expect(document["customer"] == .ext(96, zeros + [0, 0, 1]))
        #expect(document["link"] == "https://example.com/a")
        #expect(try document.decode(Native.self) == native)
    }

    @Test func theCodableFormsOfFoundationValuesAreRead() throws {
        let price: DocumentValue = [
            "exponent": -1, "length": 1, "isNegative": false, "isCompact": true, "mantissa": [125, 0, 0, 0, 0, 0, 0, 0],
        ]
        let document: Document = [
            "price": price, "customer": "00000000-0000-0000-0000-000000000001", "link": ["relative": "https://example.com/a"],
        ]
        #expect(try document.decode(Native.self) == native)
    }

    @Test func aFoundationDecimalIsNeverRounded() throws {
        var long: Native = native
        long.price = try #require(Decimal(string: String(repeating: "1", count: 35)))
        let error = #expect(throws: NexaError.self) { try Document(encoding: long) }
        #expect(error?.message.contains("price") == true)
        var document = try Document(encoding: native)
        document["price"] = .decimal(try #require(DecimalValue("1E+200")))
        #expect(throws: NexaError.self) { try document.decode(Native.self) }
    }

    @Test(arguments: [
        ("0.000001", "0.000001"), ("1e-7", "1E-7"), ("-0", "-0"), ("+.5", "0.5"), ("1200e-2", "12.00"), ("0e9999", "0E+6111"),
        ("1E6112", "1.0E+6112"), ("10E-6177", "1E-6176"), ("-inf", "-Infinity"), ("1E6145", nil), ("1E-6177", nil), ("", nil),
        (".", nil), ("1e", nil), ("1.2.3", nil), (" 1", nil), ("1e99999999999", nil), (String(repeating: "1", count: 35), nil),
    ])
    func aDecimalIsExactOrRefused(text: String, expected: String?) {
        #expect(DecimalValue(text)?.description == expected)
    }
}
