import Glibc
import NexaWire

/// Identifies an import, also when it is resumed. The names of its channels and the ids of documents
/// without one are derived from it.
///
///     [48 bits]  milliseconds since 1970 when it began
///     [80 bits]  random
package struct ImportID: Equatable, Sendable {
    package let bytes: [UInt8]
    /// The digits that all derived document ids begin with.
    private let documentIDPrefix: [UInt8]

    package init() {
        var now = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        let milliseconds = UInt64(now.tv_sec) * 1000 + UInt64(now.tv_nsec) / 1_000_000
        let time = (0..<6).map { UInt8(truncatingIfNeeded: milliseconds >> (40 - 8 * UInt64($0))) }
        self.init(bytes: time + (0..<10).map { _ in UInt8.random(in: .min ... .max) })
    }

    /// From 32 hexadecimal digits.
    package init?(text: String) {
        let digits = text.utf8.map { Character(Unicode.Scalar($0)).hexDigitValue }
        guard digits.count == 32, !digits.contains(nil) else { return nil }
        self.init(bytes: stride(from: 0, to: 32, by: 2).map { UInt8(digits[$0]! << 4 | digits[$0 + 1]!) })
    }

    package var text: String {
        bytes.map { byte in String(byte >> 4, radix: 16) + String(byte & 15, radix: 16) }.joined()
    }

    private init(bytes: [UInt8]) {
        func digits(_ range: Range<Int>, count: Int) -> [UInt8] {
            let value = bytes[range].reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
            return (0..<count).reversed().map { Self.digit(of: value, place: $0) }
        }
        self.bytes = bytes
        documentIDPrefix = digits(0..<6, count: 9) + digits(6..<9, count: 5)
    }

    /// Length of a derived document id. These ids sort by the time of the import, then by the number of the record.
    ///
    ///     0........9....14.....21       Crockford base32, lower case, as the ids that a node makes
    ///     [ 45 bits ][24 bits][40 bits]   milliseconds | random | number of the record
    static let documentIDByteCount = 22

    /// Writes the id for the record `number`, as a string, if the record has none.
    package func writeDocumentID(_ number: UInt64, into output: OutputBytes) {
        output.writeStringHeader(Self.documentIDByteCount)
        output.append(documentIDPrefix)
        output.append(count: 8) { room in
            for index in 0..<8 { room[index] = Self.digit(of: number, place: 7 - index) }
        }
    }

    /// `place` 0 is the least significant digit.
    @inline(__always)
    private static func digit(of value: UInt64, place: Int) -> UInt8 {
        let alphabet: StaticString = "0123456789abcdefghjkmnpqrstvwxyz"
        return alphabet.utf8Start[Int(value >> (5 * place) & 31)]
    }
}
