import COpenSSL

/// The 256-bit key of a repository. It encrypts nothing itself: each object has a derived key.
package struct EncryptionKey: Sendable, CustomStringConvertible {
    private static let byteCount: Int = 32

    private let bytes: [UInt8]
    /// The file that it came from, for messages.
    package let description: String

    /// `content` is 64 hexadecimal digits, with any white space around them.
    package init(_ content: [UInt8], path: String) throws(ObjectStores.Misconfiguration) {
        let digits: [UInt8] = Array(Text.trimmed(Text.decode(content)).utf8)
        bytes = stride(from: 0, to: min(digits.count, 2 * Self.byteCount), by: 2).compactMap {
            Text.byte(hex: digits[$0...].prefix(2))
        }
        guard digits.count == 2 * Self.byteCount, bytes.count == Self.byteCount else {
            throw .init("the key file \(path) must contain 64 hexadecimal digits, as `openssl rand -hex 32` prints them")
        }
        description = path
    }

    /// HKDF-SHA256 (RFC 5869).
    func derive(byteCount: Int, salt: ArraySlice<UInt8>, info: String) -> [UInt8] {
        let context: OpaquePointer? = EVP_PKEY_CTX_new_from_name(nil, "HKDF", nil)
        defer { EVP_PKEY_CTX_free(context) }
        let settings: [(String, String)] = [
            ("md", "SHA256"), ("hexkey", Text.hex(bytes)), ("hexsalt", Text.hex(salt)), ("info", info),
        ]
        var output: [UInt8] = [UInt8](repeating: 0, count: byteCount)
        var count: Int = byteCount
        let isDerived: Bool =
            EVP_PKEY_derive_init(context) == 1 && settings.allSatisfy { EVP_PKEY_CTX_ctrl_str(context, $0, $1) == 1 }
            && EVP_PKEY_derive(context, &output, &count) == 1
        precondition(isDerived && count == byteCount, "OpenSSL's HKDF failed")
        return output
    }
}
