import NIOCore
import NexaWire

/// Translates the JSON of a request to MessagePack.
enum RequestJSON {
    /// The literal `[]` costs 750 instructions in another module than the type's.
    private static let noExtensions: JSONExtensions = []
    private static let byteOrderMark: [UInt8] = [0xEF, 0xBB, 0xBF]

    /// Appends a body to `output`. A leading byte order mark, which some Windows editors write, is
    /// ignored (RFC 8259, 8.1).
    static func parse(_ text: ByteBuffer, into output: OutputBytes) throws(Problem) {
        do throws(JSONError) {
            try text.readableBytesSpan.withUnsafeBytes { bytes throws(JSONError) in
                let start = bytes.starts(with: byteOrderMark) ? byteOrderMark.count : 0
                try JSONParser.parse(UnsafeRawBufferPointer(rebasing: bytes[start...]), into: output, extensions: noExtensions)
            }
        } catch {
            throw Problem(error, of: "The body", text.readableBytesView)
        }
    }

    static func parse(_ text: ByteBuffer) throws(Problem) -> [UInt8] {
        let output = OutputBytes(capacity: text.readableBytes + 16)
        try parse(text, into: output)
        return Array(output.bytes)
    }

    static func parse(parameter: (name: String, text: String)) throws(Problem) -> [UInt8] {
        do throws(JSONError) {
            return try JSONParser.parse(parameter.text, extensions: noExtensions)
        } catch {
            throw Problem(error, of: "The parameter '\(parameter.name)'", parameter.text.utf8)
        }
    }
}

extension Problem {
    fileprivate init(_ error: JSONError, of what: String, _ text: some Collection<UInt8>) {
        let rest = String(decoding: text.dropFirst(error.offset ?? text.count).prefix(20), as: UTF8.self)
        let isCall = ["ObjectId(", "UUID(", "NumberDecimal(", "RegExp(", "ISODate("].contains(where: rest.hasPrefix)
        let hint = isCall ? "; this is the notation of the shell: write Extended JSON" : ""
        self.init(
            .badPayload, "\(what) is not valid JSON: \(error)\(hint)",
            details: [.init("line", .int(Int64(error.line))), .init("column", .int(Int64(error.column)))])
    }
}
