import NexaTransfer
import Testing

/// What the first bytes of a file say about its encoding.
struct EncodingTests {
    @Test func aByteOrderMarkSaysIt() {
        let marks: [([UInt8], TextEncoding)] = [
            ([0xEF, 0xBB, 0xBF], .utf8), ([0xFF, 0xFE], .utf16LittleEndian), ([0xFE, 0xFF], .utf16BigEndian),
            ([0xFF, 0xFE, 0, 0], .utf32LittleEndian), ([0, 0, 0xFE, 0xFF], .utf32BigEndian),
        ]
        for (bytes, encoding) in marks {
            let text: [UInt8] = bytes + [0x61, 0]
            let mark = text.withUnsafeBytes { TextEncoding.mark($0) }
            #expect(mark?.encoding == encoding)
            #expect(mark?.byteCount == bytes.count)
        }
        let unmarked: [UInt8] = [0x61, 0, 0x62, 0]
        let none = unmarked.withUnsafeBytes { TextEncoding.mark($0)?.encoding }
        #expect(none == nil)
    }

    @Test func encodingsHaveTheNamesThatPeopleGiveThem() {
        #expect(TextEncoding(name: "utf-8") == .utf8 && TextEncoding(name: "UTF8") == .utf8)
        #expect(TextEncoding(name: "utf-16") == .utf16LittleEndian && TextEncoding(name: "utf-16be") == .utf16BigEndian)
        for name in ["cp1252", "latin1", "iso-8859-2", "windows-1252", "shift_jis", "gb18030", "koi8-r"] {
            #expect(TextEncoding(name: name) != nil, "\(name)")
        }
        // Shift states, options of iconv, and nothing.
        for name in ["utf-7", "iso-2022-jp", "cp1252//TRANSLIT", "", "klingon", "a b"] {
            #expect(TextEncoding(name: name) == nil, "\(name)")
        }
    }

    @Test func shiftJISKeepsTheBackslash() {
        for name in ["shift_jis", "Shift-JIS", "sjis", "x-sjis", "ms_kanji", "csShiftJIS"] {
            #expect(TextEncoding(name: name)?.name == "CP932", "\(name)")
        }
        for name in ["sjis", "utf-8", "utf-16", "cp1252", "ibm037"] {
            #expect(TextEncoding(name: name)?.replacesBackslash == false, "\(name)")
        }
        for name in ["shift_jisx0213", "johab"] { #expect(TextEncoding(name: name)?.replacesBackslash == true, "\(name)") }
    }

    @Test func filesThatAreNoTextAreNamed() {
        func objection(_ bytes: [UInt8]) -> String? { bytes.withUnsafeBytes(FileKind.objection) }
        #expect(objection([0x50, 0x4B, 0x03, 0x04, 0x14])?.contains("Excel") == true)
        #expect(objection([0x1F, 0x8B, 0x08])?.contains("zcat") == true)
        #expect(objection(Array("%PDF-1.7".utf8))?.contains("PDF") == true)
        #expect(objection(Array("PK,name\n".utf8)) == nil && objection([]) == nil)
    }
}
