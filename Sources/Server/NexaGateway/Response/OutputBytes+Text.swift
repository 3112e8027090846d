/// Appends the text of HTTP messages without allocating.

import HTTPTypes
import NexaWire

extension OutputBytes {
    @inline(__always)
    func append(text: StaticString) { append(UnsafeRawBufferPointer(start: text.utf8Start, count: text.utf8CodeUnitCount)) }

    func append(string: consuming String) { string.withUTF8 { append(UnsafeRawBufferPointer($0)) } }

    func appendHexadecimal(_ number: UInt64) {
        let digits: StaticString = "0123456789abcdef"
        var shift: Int = (63 - (number | 1).leadingZeroBitCount) & ~3
        while shift >= 0 {
            appendU8(digits.utf8Start[Int(truncatingIfNeeded: number &>> UInt64(shift)) & 15])
            shift -= 4
        }
    }

    /// Header lines, each of which begins with the end of the one before. `HTTPFields` has replaced
    /// the line breaks in values.
    func append(_ fields: HTTPFields) {
        for field in fields {
            append(text: "\r\n")
            append(string: field.name.rawName)
            append(text: ": ")
            append(string: field.value)
        }
    }
}
