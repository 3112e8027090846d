import COpenSSL

/// Message digests by OpenSSL.
enum Digest {
    static func sha256(_ bytes: UnsafeRawBufferPointer) -> [UInt8] {
        guard let digest = compute(EVP_sha256(), bytes) else { preconditionFailure("OpenSSL has no SHA-256") }
        return digest
    }

    static func sha256(_ bytes: [UInt8]) -> [UInt8] { bytes.withUnsafeBytes { sha256($0) } }

    static func hmacSHA256(_ text: String, key: [UInt8]) -> [UInt8] {
        var digest: [UInt8] = [UInt8](repeating: 0, count: 32)
        guard
            EVP_Q_mac(nil, "HMAC", nil, "SHA256", nil, key, key.count, Array(text.utf8), text.utf8.count, &digest, 32, nil) != nil
        else { preconditionFailure("OpenSSL has no HMAC") }
        return digest
    }

    /// The value of a Content-MD5 header; nil where OpenSSL's configuration forbids MD5.
    static func contentMD5(_ bytes: UnsafeRawBufferPointer) -> String? {
        guard let digest = compute(EVP_md5(), bytes) else { return nil }
        var text: [UInt8] = [UInt8](repeating: 0, count: 25)
        let count: Int32 = EVP_EncodeBlock(&text, digest, Int32(digest.count))
        return String(decoding: text.prefix(Int(count)), as: UTF8.self)
    }

    private static func compute(_ algorithm: OpaquePointer?, _ bytes: UnsafeRawBufferPointer) -> [UInt8]? {
        var digest: [UInt8] = [UInt8](repeating: 0, count: Int(EVP_MAX_MD_SIZE))
        var count: UInt32 = 0
        guard EVP_Digest(bytes.baseAddress, bytes.count, &digest, &count, algorithm, nil) == 1 else { return nil }
        return Array(digest.prefix(Int(count)))
    }
}
