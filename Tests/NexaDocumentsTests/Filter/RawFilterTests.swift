import NexaDocumentModel
import NexaWire
import Testing

struct RawFilterTests {
    @Test(arguments: [2, 3, 4, 16, 31, 32]) func aNestedStringIsFoundAtAnyOffset(length: Int) throws {
        let text = String("abcdefghijklmnopqrstuvwxyz0123456789".prefix(length))
        let condition: MessagePackValue = ["A.B": .string(text)]
        let filter = try condition.encoded().withUnsafeBytes { try CompiledFilter.compile($0) }
        func matches(_ document: MessagePackValue) -> Bool { document.encoded().withUnsafeBytes { filter.matches($0) } }
        for count in 0..<50 {
            let padding = MessagePackValue.string(String(repeating: ".", count: count))
            #expect(matches(["P": padding, "A": ["B": .string(text)]]))
            #expect(matches(["A": [["B": [.string(text)]]], "P": padding]))
            #expect(!matches(["P": padding, "A": ["C": .string(text)]]))
            #expect(!matches(["P": padding, "A": ["B": .string(text.uppercased())]]))
        }
    }
}
