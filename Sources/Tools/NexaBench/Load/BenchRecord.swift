/// The document of record number `id`, which is the same for every server, and the positions of its fields in a request.
///
///     {"_id": "user" + 12 digits,                    only in NEXA: there the document contains its key
///      "name": "User " + 9 digits, "email": "user" + 9 digits + "@example.com",
///      "text": letters, only in larger documents (RecordText), "age": 18...90}
///
/// All fields have a fixed width, so that a request is a template in which only digits are replaced. Keys are a permutation of
/// the ids modulo 10^12, so that records created in the order of their ids are spread over all keys.
package struct BenchRecord {
    /// The size of the document in MessagePack without `_id` and `text`.
    package static let byteCount = 58
    static let keyByteCount = 16
    static let keyDigitCount = 12
    static let serialDigitCount = 9
    /// Keys repeat from this id on.
    static let idLimit: UInt64 = 1_000_000_000_000

    /// The 12 digits of the key. The factor is odd and not a multiple of 5, so different ids below 10^12 have different keys.
    static func keyNumber(of id: UInt64) -> UInt64 {
        let product = id.multipliedFullWidth(by: 618_033_988_749)
        return idLimit.dividingFullWidth(product).remainder
    }

    /// The 9 digits in name and email.
    static func serial(of id: UInt64) -> UInt64 { id % 1_000_000_000 }

    static func age(of id: UInt64) -> UInt8 { 18 + UInt8(RandomSource.mix(id &+ 5) % 73) }

    /// Writes `value` with exactly `count` decimal digits.
    static func writeDigits(_ value: UInt64, count: Int, to bytes: UnsafeMutableRawPointer) {
        var rest = value
        var at = count
        while at > 0 {
            at -= 1
            let tenth = rest / 10
            bytes.storeBytes(of: UInt8(truncatingIfNeeded: 48 + rest - tenth * 10), toByteOffset: at, as: UInt8.self)
            rest = tenth
        }
    }

    static func key(of id: UInt64) -> String {
        let digits = String(keyNumber(of: id))
        return "user" + String(repeating: "0", count: keyDigitCount - digits.count) + digits
    }

    static func serialText(of id: UInt64) -> String {
        let digits = String(serial(of: id))
        return String(repeating: "0", count: serialDigitCount - digits.count) + digits
    }
}
